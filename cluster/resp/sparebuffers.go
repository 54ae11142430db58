package resp

import (
	"time"
	"unsafe"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/command"
)

const (
	// restAfter is the number of ticks after which an idle connection frees its buffers.
	restAfter = int64(2 * time.Second / tickEvery)
	// connBytes is the memory of a connection that the budget doesn't pay for: its structures, its goroutine, the
	// first query buffer and freeSpare.
	connBytes = 16 << 10
	freeSpare = 2 << 10
	// tlsBytes is the extra memory of a TLS connection that has received records of full size. crypto/tls never
	// frees its record buffer.
	tlsBytes = 48 << 10
	// argBytes is the size of an element in a list of arguments.
	argBytes = int(unsafe.Sizeof([]byte(nil)))
)

// spare accounts for the buffers that a connection keeps between rounds, so that the next round allocates
// nothing. Those of all connections get a quarter of the budget.
type spare struct {
	query  int64 // bytes of the query buffer, which input pays for
	others int64 // bytes of everything else
}

// keep is called between two rounds. It frees the buffers if they have grown beyond what is left for them.
func (s *spare) keep(c *conn) {
	c.replies.immed.Reply.Buf, c.replies.immed.Args = nil, nil // their buffers may have been replaced
	others := cap(c.out.buf) + (cap(c.in.argv)+min(cap(c.in.parser.args), keepArgs))*argBytes + c.replies.pooled
	now := spare{query: s.query, others: int64(max(others-freeSpare, 0))}
	if len(c.in.buf) == 0 { // otherwise a command needs it
		now.query = c.in.mem.Load()
	}
	if now == *s {
		return
	}
	b := &c.srv.budget
	if s.set(b, now) > 0 && (b.spare.Load() > b.most()/4 || b.used.Load() > b.most()) {
		s.free(c)
	}
}

func (s *spare) set(b *budget, to spare) (grown int64) {
	grown = to.query + to.others - s.query - s.others
	b.spare.Add(grown)
	b.add(to.others - s.others)
	*s = to
	return grown
}

// free drops all that the connection keeps for later rounds. Small lists go too, because their unused elements
// point into large buffers.
func (s *spare) free(c *conn) {
	c.in.free()
	c.out.buf = nil
	c.replies.queue, c.replies.calls, c.replies.pooled, c.replies.immed = nil, nil, 0, command.Request{}
	c.lanes.all, c.lanes.index = nil, nil
	c.round.partOf, c.router.positions = nil, nil
	if len(c.tracking.reads) == 0 {
		c.tracking.reads = nil
	}
	s.set(&c.srv.budget, spare{})
}

// fixedBytes estimates the connection's memory outside the budget. Any goroutine may call it.
func (c *conn) fixedBytes() int64 {
	n := int64(connBytes)
	if nc, ok := c.nc.(*secure.Conn); ok && secure.PeerOf(nc.LocalAddr()).TLS {
		n += tlsBytes
	}
	if c.session.checksums.Load() {
		n += checkedBuffer
	}
	return n
}

// ConnectionBytes estimates the memory that connections take beside Options.MemoryBudget, and its limit.
func (s *Server) ConnectionBytes() (used, limit int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	each := int64(connBytes)
	for _, c := range s.mu.conns {
		n := c.fixedBytes()
		used, each = used+n, max(each, n)
	}
	return used, each * s.settings.maxClients.Load()
}

// clientBytes returns all memory that connections hold.
func (s *Server) clientBytes() int64 {
	fixed, _ := s.ConnectionBytes()
	return fixed + s.budget.used.Load()
}
