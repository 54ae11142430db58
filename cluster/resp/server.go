package resp

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/resp/cursors"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

const tickEvery = 200 * time.Millisecond

// longAgo is a deadline that interrupts a read or a write.
var longAgo = time.Unix(1, 0)

// Time limits for each client of a closing server.
const (
	lastWrite   = time.Second            // for taking up to writeChunk of a reply
	lastCommand = time.Second            // for sending the rest of a command
	lastWord    = 100 * time.Millisecond // for noticing that the connection ends
)

// Server is the front end of one node. New makes it, Serve accepts connections, Run does the
// background work.
type Server struct {
	opt       Options
	backend   Backend
	forwarder *forwarder
	stats     stats
	budget    budget
	lasting   atomic.Int64     // see keep
	reserve   func(int64) bool // the method budget.reserve, bound once
	cursors   *cursors.Table
	tenants   tenants
	loans     loans
	saves     saves
	scanJobs  atomic.Int64 // running scans of tables
	runID     string
	settings  settings
	slowFrom  atomic.Int64 // ns; longer commands are passed to slow
	slowlog   slowlog
	denials   denials
	latency   latency
	monitors  monitors
	paused    pause
	holds     Holds
	spanning  Spanning
	hooked    atomic.Uint32 // see hooks
	rates     rates
	peak      peak
	outages   outages
	contact   Contact
	absence   absence
	news      leaderNotifier
	channels  *pubsub.Broker
	tracked   tracked
	started   time.Time

	largeSearches chan struct{} // has an element for each: see index_search.go

	userChanges atomic.Uint64 // counts the changes of users
	laneUsers   laneUsers

	tick       atomic.Int64 // number of tickEvery intervals, counted by Run
	stopping   atomic.Bool
	stop       chan struct{}
	serving    context.Context // ends when stop is closed
	endServing context.CancelFunc
	lastID     atomic.Uint64
	group      sync.WaitGroup // the connections' goroutines

	turnedAway atomic.Int32 // goroutines of turnAway; each ends within a second

	mu struct {
		sync.Mutex
		conns     map[uint64]*conn
		listeners map[net.Listener]struct{}
		ports     map[PortKind]int
	}
}

// New returns a server without listeners. It fails if a required option is missing.
func New(opt Options) (*Server, error) {
	if opt.Backend == nil {
		return nil, errors.New("resp: options: no backend")
	}
	opt = opt.withDefaults()
	s := &Server{opt: opt, backend: opt.Backend, stop: make(chan struct{}), runID: randomHex(20)}
	s.started, s.largeSearches = s.now(), make(chan struct{}, max(1, opt.SearchBytes/largeAnswers))
	s.serving, s.endServing = context.WithCancel(context.Background())
	s.saves.last = s.started
	s.reserve = s.budget.reserve
	s.budget.limit, s.budget.guard = opt.MemoryBudget, opt.Memory
	s.stats.init()
	s.settings.init(&opt)
	s.applySettings()
	s.paused.changed, s.holds.srv, s.contact.srv = make(chan struct{}), s, s
	s.absence.srv = s
	s.cursors = cursors.New(opt.NodeID, s.tableBytes())
	s.tracked.most = s.tableBytes()
	s.tenants.srv, s.tenants.mu.byName = s, make(map[string]*tenant)
	s.mu.conns = make(map[uint64]*conn)
	s.mu.listeners = make(map[net.Listener]struct{})
	s.mu.ports = make(map[PortKind]int)
	s.tick.Store(1)
	s.forwarder = newForwarder(s)
	s.channels = pubsub.New(pubsub.Options{
		Node: opt.NodeID, Logger: opt.Logger, QueueBytes: s.tableBytes(),
		Dial: func(addr string) (*grpc.ClientConn, error) { return direct.GRPC(addr, s.forwarder.dialOptions()...) },
	})
	return s, nil
}

func randomHex(n int) string {
	b := make([]byte, n)
	rand.Read(b) // never fails: crypto/rand would end the process
	return hex.EncodeToString(b)
}

func (s *Server) now() time.Time { return time.Now() }

// uptime converts a time to the monotonic clock of sinceStart.
func (s *Server) uptime(t time.Time) time.Duration { return t.Sub(s.started) + 1 }

// Serve accepts connections until the listener fails or the server closes. Closing the server
// closes the listener, and Serve returns nil. namespace is the one that a NamespacePort or
// ClusterPort is bound to. Serve may be called concurrently for several listeners.
func (s *Server) Serve(ln net.Listener, kind PortKind, namespace string) error {
	if (kind == SharedPort) != (namespace == "") {
		return fmt.Errorf("resp: serve %s: %s port with namespace %q: only the shared port has none", ln.Addr(), kind, namespace)
	}
	if !s.listen(ln, kind) {
		return ln.Close()
	}
	defer s.unlisten(ln)
	s.absence.back(s.now()) // the port has been open while the node started
	for {
		nc, err := ln.Accept()
		switch {
		case s.stopping.Load():
			if err == nil {
				nc.Close()
			}
			return nil
		case err == nil:
			s.accept(nc, kind, namespace)
		case isTemporary(err):
			// Usually the process is out of file descriptors. Wait for connections to close.
			s.opt.Logger.Warn("accepting a connection failed", "address", ln.Addr().String(), "error", err)
			s.pause(100 * time.Millisecond)
		default:
			return fmt.Errorf("resp: accept on %s: %w", ln.Addr(), err)
		}
	}
}

func isTemporary(err error) bool {
	var ne interface{ Temporary() bool }
	return errors.As(err, &ne) && ne.Temporary()
}

func (s *Server) listen(ln net.Listener, kind PortKind) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Load() {
		return false
	}
	s.mu.listeners[ln] = struct{}{}
	if addr, ok := ln.Addr().(*net.TCPAddr); ok {
		s.mu.ports[kind] = addr.Port
	}
	return true
}

func (s *Server) unlisten(ln net.Listener) {
	s.mu.Lock()
	delete(s.mu.listeners, ln)
	s.mu.Unlock()
	ln.Close()
}

// accept starts a connection's goroutine, or rejects the connection.
func (s *Server) accept(nc net.Conn, kind PortKind, namespace string) {
	c := newConn(s, nc, kind, namespace)
	anonymous := c.session.needsLoginOn(namespace)
	s.mu.Lock()
	if stops := s.stopping.Load(); stops || !s.tenants.enter(&c.session, namespace, anonymous) {
		s.mu.Unlock()
		s.turnAway(nc, !stops)
		return
	}
	c.session.id = s.lastID.Add(1)
	s.mu.conns[c.session.id] = c
	s.stats.accepted.Add(1)
	s.group.Go(c.run)
	s.mu.Unlock()
}

// mostTurnedAway bounds the connections that wait for the news that the server is full.
const mostTurnedAway = 16

func (s *Server) turnAway(nc net.Conn, full bool) {
	if !full {
		nc.Close()
		return
	}
	tell := func(within time.Duration) {
		nc.SetDeadline(s.now().Add(within))
		nc.Write([]byte("-" + tooManyClients + "\r\n"))
		nc.Close()
	}
	if _, waits := nc.(*secure.Conn); !waits {
		tell(100 * time.Millisecond)
		return
	}
	// The answer has to wait for the client's first byte or its handshake. Accept must not.
	if s.turnedAway.Add(1) > mostTurnedAway {
		s.turnedAway.Add(-1)
		nc.Close()
		return
	}
	go func() {
		defer s.turnedAway.Add(-1)
		tell(time.Second)
	}()
}

func (s *Server) forget(c *conn) {
	s.mu.Lock()
	delete(s.mu.conns, c.session.id)
	s.tenants.leave(&c.session)
	s.mu.Unlock()
}

// Run closes connections that are idle or don't take their replies, and gives up forwarded requests
// whose answer is overdue. When ctx ends, it closes the server and returns.
func (s *Server) Run(ctx context.Context) error {
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(s.auditTracked)
	others.Go(s.absence.run)
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return s.Close()
		case <-s.stop:
			return nil
		case <-t.C:
			tick := s.tick.Add(1)
			s.contact.sample(tick)
			s.absence.sample(s.now())
			if left := s.sweep(tick); left {
				s.forwarder.cancelLeft()
			}
			s.rates.sample(s)
			s.peak.sample()
			s.outages.sample(s)
			s.forwarder.expire(s.now())
		}
	}
}

// sweep closes idle and stuck connections, and those of subscribers that may no longer be. It also starts
// the backlogs of stalled connections, and lets idle ones free their buffers. It reports whether it has found a client
// that has left.
func (s *Server) sweep(tick int64) (left bool) {
	now := s.now()
	idle := s.settings.idleTimeout.Load() / int64(tickEvery)
	stuck := max(int64(s.opt.OutputTimeout/tickEvery), 1)
	hangs := s.opt.DiskHangs != nil && s.opt.DiskHangs()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.mu.conns {
		c.revoke()
		left = c.sweepPresence(now) || left
		if p := c.reach.Load(); p != nil && tick%restAfter == 0 {
			p.freeSpare()
		}
		if c.subs.any() && c.misled() {
			c.dismiss()
		}
		since := c.out.writing.Load()
		switch {
		case hangs && c.waitsForDisk(tick), s.contact.strands(c):
			c.nc.Close()
		case (c.subs.any() || c.tracking.broadcasts() || c.copying.Load()) && c.excluded():
			c.nc.Close()
		case since > 0 && tick-max(since, c.in.backlog.progress.Load()) > stuck:
			s.stats.stuck.Add(1)
			s.tenants.noteRefusal(&c.session, unreadReplies)
			c.nc.SetDeadline(longAgo)
		case since > 0 && tick-since > 1:
			c.in.backlog.start()
		case since == 0 && idle > 0 && !c.listens() && tick-c.in.idle.Load() > idle:
			s.stats.idle.Add(1)
			c.nc.SetReadDeadline(longAgo)
		default:
			c.in.maybeWakeLocked(tick)
		}
	}
	return left
}

// pause waits for d. It returns false if the server closes meanwhile.
func (s *Server) pause(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-s.stop:
		return false
	}
}

// Close stops accepting, lets every connection answer the commands that it has received, and returns
// when all connections are closed. A command that gets no answer wasn't run. The same holds for the
// commands that other nodes forward here. The executors must keep answering until then. Close may
// be called more than once, also at the same time.
func (s *Server) Close() error {
	s.mu.Lock()
	if !s.stopping.Swap(true) {
		s.endServing()
		close(s.stop)
	}
	for ln := range s.mu.listeners {
		ln.Close()
	}
	for _, c := range s.mu.conns {
		c.nc.SetReadDeadline(longAgo)
		c.nc.SetWriteDeadline(s.now().Add(lastWrite))
	}
	s.mu.Unlock()
	s.await()
	s.forwarder.close()
	s.channels.Close()
	return nil
}

// await waits for the connections. Run may have ended, so await itself gives up forwarded requests
// that are overdue.
func (s *Server) await() {
	done := make(chan struct{})
	go func() {
		s.group.Wait()
		close(done)
	}()
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		select {
		case <-done:
			return
		case <-t.C:
			s.forwarder.expire(s.now())
		}
	}
}
