package resp

import (
	"runtime"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// Limits of what may wait for a client in pushes. They are those of Redis for subscribers.
const (
	mostPushed  = 32 << 20         // more cuts the client off at once,
	manyPushed  = 8 << 20          // more than this does
	patientFor  = 60 * time.Second // after this time
	keptPushed  = 64 << 10         // the largest buffer that is kept for reuse
	firstPushed = 512
)

// pushes writes what other goroutines send to a client: lines of MONITOR and published messages.
//
// The connection's goroutine holds turn during a round, so pushes never come between a command and
// its reply. While it waits for the client, the goroutine of run may write. A client that is too slow
// is cut off. So nobody ever waits for it.
type pushes struct {
	c *conn
	// turn is full while a goroutine may write to the connection. That lasts as long as a round or a
	// client takes, and a goroutine that waits for a mutex would stop the virtual clock of a test.
	turn       chan struct{}
	inRound    bool // the connection's goroutine holds turn
	wake, stop chan struct{}
	done       chan struct{}
	mu         struct {
		sync.Mutex
		first   []byte // goes before all replies that aren't written yet
		buf     []byte
		spare   []byte
		writing int       // bytes that were taken and aren't written yet
		since   time.Time // since when more than manyPushed wait
		cut     bool
	}
}

// flush writes all ready replies of a round.
func (c *conn) flush() {
	if c.subs.unsettled {
		c.subs.unsettled = false
		c.srv.channels.Settle()
	}
	if c.out.putFirst != nil {
		c.putInvalidations()
		c.repeatInvalidations()
	}
	c.out.flush()
}

// rest lets others write to the client, until the next call of resume.
func (c *conn) rest() {
	if p := c.adoptPushes(true); p != nil && p.inRound {
		p.inRound = false
		<-p.turn
	}
}

func (c *conn) resume() {
	if p := c.adoptPushes(false); p != nil && !p.inRound {
		p.takeTurn()
		p.inRound = true
	}
}

// takeTurn waits until run has written its pushes. The client may take them only after it has sent a pipeline.
func (p *pushes) takeTurn() {
	select {
	case p.turn <- struct{}{}:
		return
	default:
	}
	if backlog := &p.c.in.backlog; backlog.allow(false) {
		defer backlog.stop()
		backlog.startSoon()
	}
	p.turn <- struct{}{}
}

// deliverPushes adds what waits to the output, if no reply is pending.
func (c *conn) deliverPushes() {
	if c.pushes != nil && len(c.replies.queue) == 0 {
		c.putPushes()
	}
}

// putPushes adds what waits to the output. Call it only between two replies.
func (c *conn) putPushes() {
	if b := c.pushes.take(); len(b) > 0 {
		c.out.add(b)
		c.pushes.wrote(len(b))
		c.pushes.giveBack(b)
	}
}

// run writes while the connection's goroutine waits for the client.
func (p *pushes) run() {
	defer close(p.done)
	for {
		select {
		case <-p.wake:
		case <-p.stop:
			return
		}
		// Let the publishers go on first, so that one write takes several messages.
		runtime.Gosched()
		p.turn <- struct{}{}
		p.write(p.takeFirst())
		for b := p.take(); len(b) > 0; b = p.take() {
			p.write(b)
			p.giveBack(b)
		}
		<-p.turn
	}
}

// write writes b in chunks, so that add sees whether the client takes any.
func (p *pushes) write(b []byte) {
	for len(b) > 0 {
		chunk := b[:min(len(b), writeChunk)]
		n, _ := p.c.out.nc.Write(chunk) // after an error the connection's goroutine can't read either
		p.c.srv.stats.netOut.Add(uint64(n))
		p.wrote(len(chunk))
		b = b[len(chunk):]
	}
}

// add queues a push. If more than most bytes wait, or too many for too long, it cuts the client off.
func (p *pushes) add(b []byte, most int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(b, most)
}

// addEncoded is add for a push that depends on the client's state. encode runs under the lock. So
// if the client changes its state and then takes the queue, no push for the former state follows.
func (p *pushes) addEncoded(encode func() []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(encode(), mostPushed)
}

func (p *pushes) addLocked(b []byte, most int) {
	if !p.admits(len(b), most) || !p.makeRoom(len(b)) {
		p.cutOff()
		return
	}
	p.mu.buf = append(p.mu.buf, b...)
	p.poke()
}

// addFirst is add for what must reach the client before any further reply.
func (p *pushes) addFirst(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.admits(len(b), mostPushed) || !p.c.srv.budget.reserve(int64(len(b))) {
		p.cutOff()
		return
	}
	p.mu.first = append(p.mu.first, b...)
	p.poke()
}

// takeFirst returns what addFirst has queued. The caller passes its length to wrote.
func (p *pushes) takeFirst() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.mu.first
	p.mu.first = nil
	p.mu.writing += len(b)
	p.c.srv.budget.reserve(-int64(len(b)))
	return b
}

func (p *pushes) poke() { wakeup.Send(p.wake) }

// admits reports whether n more bytes may wait. The caller holds the lock.
func (p *pushes) admits(n, most int) bool {
	waiting := len(p.mu.first) + len(p.mu.buf) + p.mu.writing + n
	return !p.mu.cut && waiting <= most && !p.isSlow(waiting)
}

// cutOff disconnects a client whose pushes find no room. The caller holds the lock.
func (p *pushes) cutOff() {
	if p.disconnectLocked() {
		p.c.srv.stats.dropped.Add(1)
	}
}

// disconnect closes the connection. No later push reaches the client.
func (p *pushes) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnectLocked()
}

func (p *pushes) disconnectLocked() (first bool) {
	if first = !p.mu.cut; first {
		p.mu.cut = true
		p.c.nc.Close()
	}
	return first
}

// isSlow reports whether too many bytes have been waiting for too long. The caller holds the lock.
func (p *pushes) isSlow(waiting int) bool {
	if waiting <= manyPushed {
		p.mu.since = time.Time{}
		return false
	}
	now := p.c.srv.now()
	if p.mu.since.IsZero() {
		p.mu.since = now
	}
	return now.Sub(p.mu.since) > patientFor
}

// makeRoom makes room for n more bytes in buf. It returns false if the node's budget is exhausted.
// The caller holds the lock.
func (p *pushes) makeRoom(n int) bool {
	need := len(p.mu.buf) + n
	if len(p.mu.buf) == 0 && cap(p.mu.spare) > cap(p.mu.buf) {
		p.mu.buf, p.mu.spare = p.mu.spare, p.mu.buf
	}
	if need <= cap(p.mu.buf) {
		return true
	}
	size := max(need, 2*cap(p.mu.buf), firstPushed)
	if !p.c.srv.budget.reserve(int64(size - cap(p.mu.buf))) {
		return false
	}
	grown := make([]byte, len(p.mu.buf), size)
	copy(grown, p.mu.buf)
	p.mu.buf = grown
	return true
}

// take returns what waits. The caller passes it to wrote and giveBack.
func (p *pushes) take() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.mu.buf
	if len(b) > 0 {
		p.mu.buf, p.mu.spare = p.mu.spare, nil
		p.mu.writing += len(b)
	}
	return b
}

func (p *pushes) wrote(n int) {
	p.mu.Lock()
	p.mu.writing -= n
	p.mu.Unlock()
}

// giveBack returns the memory that take has handed out.
func (p *pushes) giveBack(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.spare == nil && cap(b) <= keptPushed && !p.c.srv.pressed() {
		p.mu.spare = b[:0]
		return
	}
	p.c.srv.budget.reserve(-int64(cap(b)))
}

// freeSpare frees the empty buffers. Any goroutine may call it.
func (p *pushes) freeSpare() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.buf) == 0 && !p.mu.cut {
		p.c.srv.budget.reserve(-int64(cap(p.mu.buf) + cap(p.mu.spare)))
		p.mu.buf, p.mu.spare = nil, nil
	}
}

// end stops the pushes of a closed connection. What is added after that is dropped.
func (p *pushes) end() {
	p.c.rest()
	close(p.stop)
	<-p.done
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.cut = true
	p.c.srv.budget.reserve(-int64(len(p.mu.first) + cap(p.mu.buf) + cap(p.mu.spare)))
}
