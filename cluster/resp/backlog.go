package resp

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A backlog's chunks double in size, so that a client that sends nothing costs next to nothing.
	firstChunk, lastChunk = 512, 64 << 10
	// stallGrace is how long a write may block before the backlog reads.
	stallGrace = 5 * time.Millisecond
	// eagerBacklog is the size from which a backlog grows only if a write blocks for a whole tick. The client of
	// such a backlog has taken replies before, so it reads while it sends, and TCP can slow it down.
	eagerBacklog = 1 << 20
)

// Values of backlog.state.
const (
	backlogOff     = iota // only the connection's goroutine may read from the client
	backlogAllowed        // that goroutine may be stalled, and anybody may start the reader
	backlogReading        // the reader was started, and has to be awaited
)

var errEvicted = errors.New("the client's unanswered commands exceed the memory for clients")

// backlog reads from a client while the connection's goroutine can't, and keeps the bytes for the query buffer.
//
// Many clients send a whole pipeline before they read. If nobody read while a reply is stuck, both sides would
// wait for each other. During a blocking command, reading shows whether the client is still there.
type backlog struct {
	srv      *Server
	nc       net.Conn
	from     io.Reader // nc, or its records if it has checksums
	session  *session
	state    atomic.Int32
	grace    *time.Timer
	timed    bool          // grace is running
	done     chan struct{} // gets an element when the reader has stopped
	gone     chan struct{} // closed when the reader has seen the end of the stream
	ended    bool          // gone is closed
	size     atomic.Int64  // bytes that the budget pays for; changed under mu
	progress atomic.Int64  // tick at which the reader last completed a writeChunk of bytes
	evicted  atomic.Bool   // bytes were dropped, so none that follow may be parsed
	mu       struct {
		sync.Mutex
		chunks [][]byte
		taken  int // bytes of the first chunk
	}
}

func (b *backlog) init(s *Server, nc net.Conn, who *session) {
	b.srv, b.nc, b.from, b.session = s, nc, nc, who
	b.done, b.gone = make(chan struct{}, 1), make(chan struct{})
}

// allow is called before the connection's goroutine may stall. If it returns true, stop has to follow. A timer
// starts the reader if the stall is likely; otherwise Server.sweep does, and short rounds pay for no timer.
// A client that has yet to log in gets no backlog.
func (b *backlog) allow(likely bool) bool {
	if b.session.strict || !b.state.CompareAndSwap(backlogOff, backlogAllowed) {
		return false
	}
	if likely && b.size.Load() < eagerBacklog {
		b.startSoon()
	}
	return true
}

// startSoon starts the reader after stallGrace, unless stop comes first.
func (b *backlog) startSoon() {
	if b.timed = true; b.grace == nil {
		b.grace = time.AfterFunc(stallGrace, b.start)
	} else {
		b.grace.Reset(stallGrace)
	}
}

// start starts the reader if allow was called. Any goroutine may call it.
func (b *backlog) start() {
	if b.state.CompareAndSwap(backlogAllowed, backlogReading) {
		go b.fill(b.makeRoom)
	}
}

// watch starts the reader for a blocking command; stop has to follow. That command doesn't wait for its own
// client, so the reader just ends when the backlog is large.
func (b *backlog) watch() {
	b.state.Store(backlogReading)
	go b.fill(func() bool { return b.size.Load() < int64(b.srv.opt.MaxQuery) && !b.overBudget() })
}

// stop gives reading back to the connection's goroutine.
func (b *backlog) stop() {
	if b.timed {
		b.timed = false
		b.grace.Stop()
	}
	if b.state.Swap(backlogOff) != backlogReading {
		return
	}
	b.nc.SetReadDeadline(longAgo)
	<-b.done
	// Clearing the deadline can't hide a Close, which sets one too: Close sets stopping before
	// that, and serve checks stopping before it reads.
	b.nc.SetReadDeadline(time.Time{})
}

// fill reads chunks until the stream ends, stop is called, or hasRoom returns false after a chunk.
func (b *backlog) fill(hasRoom func() bool) {
	defer func() { b.done <- struct{}{} }()
	received := 0
	for size := firstChunk; !b.ended; size = min(2*size, lastChunk) {
		chunk := make([]byte, size)
		n, err := io.ReadFull(b.from, chunk)
		b.add(chunk[:n])
		if received += n; received >= writeChunk {
			received = 0
			b.progress.Store(b.srv.tick.Load())
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			b.ended = true
			close(b.gone)
		}
		if err != nil || !hasRoom() {
			return
		}
	}
}

func (b *backlog) add(chunk []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(chunk) > 0 && !b.evicted.Load() {
		b.mu.chunks = append(b.mu.chunks, chunk)
		b.resizeLocked(int64(cap(chunk)))
	}
}

func (b *backlog) resizeLocked(by int64) {
	b.size.Add(by)
	b.srv.budget.add(by)
}

// overBudget reports whether the backlog reaches into the last quarter of the budget, which is left to commands
// and replies.
func (b *backlog) overBudget() bool {
	return b.size.Load() >= lastChunk && b.srv.budget.used.Load() > b.srv.budget.most()/4*3
}

// makeRoom disconnects the clients with the largest backlogs while this one is over the budget. It returns false
// if this client was among them.
func (b *backlog) makeRoom() bool {
	for b.overBudget() {
		largest := b
		for _, c := range b.srv.connections() {
			if other := &c.in.backlog; other.size.Load() > largest.size.Load() {
				largest = other
			}
		}
		if held := largest.discard(); held > 0 {
			b.srv.budget.refuse()
			b.srv.noteDropped(largest.nc, errEvicted)
			largest.nc.Close()
		}
	}
	return !b.evicted.Load()
}

// discard drops the bytes for good, and returns their size. Any goroutine may call it.
func (b *backlog) discard() (held int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if held = b.size.Load(); held > 0 {
		b.evicted.Store(true) // before the size is 0: see Read
		b.mu.chunks = nil
		b.resizeLocked(-held)
	}
	return held
}

// Read reads the client's next bytes: those of the backlog, or else from the connection.
func (b *backlog) Read(p []byte) (n int, err error) {
	if b.size.Load() == 0 && !b.evicted.Load() {
		return b.from.Read(p)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.evicted.Load() {
		return 0, errEvicted
	}
	for n < len(p) && len(b.mu.chunks) > 0 {
		first := b.mu.chunks[0]
		copied := copy(p[n:], first[b.mu.taken:])
		n += copied
		if b.mu.taken += copied; b.mu.taken == len(first) {
			b.mu.chunks[0] = nil
			b.mu.chunks, b.mu.taken = b.mu.chunks[1:], 0
			b.resizeLocked(-int64(cap(first)))
		}
	}
	if len(b.mu.chunks) == 0 {
		b.mu.chunks = nil
	}
	return n, nil
}
