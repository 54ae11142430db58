package resp

import (
	"errors"
	"math"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"
)

const (
	firstBuffer = 4 << 10   // initial size of a connection's query buffer
	keptBuffer  = 128 << 10 // the largest query buffer that a connection keeps for small commands
	keepArgs    = 4096      // the longest list of arguments that is kept between rounds
)

// busy is the value of input.idle during a round; it is later than any tick.
const busy = math.MaxInt64

// input reads from the client and splits the bytes into commands.
type input struct {
	srv     *Server
	nc      net.Conn
	meter   *meter
	buf     []byte // query buffer: the unprocessed bytes are buf[:len(buf)]
	parser  parser
	backlog backlog
	argv    [][]byte     // arguments of the round's commands
	ended   bool         // the client has disconnected
	filled  bool         // the last read filled the buffer, so there may be more to read
	hurried int64        // tick up to which the client counts as sending a pipeline, because it filled the buffer
	calm    int          // rounds since the query buffer was last half full
	mem     atomic.Int64 // bytes reserved from the node's budget
	idle    atomic.Int64 // tick at which waiting for the client began; busy during a round
	warm    atomic.Bool  // the client has sent something since the connection last rested
	since   int64        // the last value of idle that isn't busy
	woken   bool         // the last read was interrupted, so that the connection can rest
}

func (in *input) init(s *Server, nc net.Conn, who *session, m *meter) {
	in.backlog.init(s, nc, who)
	in.srv, in.nc, in.meter = s, nc, m
	in.buf = make([]byte, 0, firstBuffer)
	in.parser = newParser(s.opt.MaxBulk, s.opt.MaxQuery)
	in.since = s.tick.Load()
	in.idle.Store(in.since)
}

// next returns the next command in the buffer. Its arguments are a part of argv. whole is false if
// more bytes are needed. A client that isn't authenticated may send only short commands.
func (in *input) next(strict bool) (args [][]byte, whole bool, err error) {
	if whole, err = in.parser.next(in.buf, strict); err != nil || !whole {
		return nil, false, err
	}
	n, from := in.parser.count(), len(in.argv)
	for i := range n {
		in.argv = append(in.argv, in.parser.arg(in.buf, i))
	}
	return in.argv[from : from+n : from+n], true, nil
}

// makeRoom makes room in the query buffer. No argument of an earlier round may be in use.
func (in *input) makeRoom() error {
	if from := in.parser.keep(); from > 0 {
		n := copy(in.buf, in.buf[from:])
		in.buf = in.buf[:n]
		in.parser.moved(from)
	}
	in.shrink()
	return in.grow()
}

// read reads once. It returns false if the connection has to end, unless the server closes or woken is set.
func (in *input) read() bool {
	if !in.woken {
		in.since = in.srv.tick.Load()
	}
	in.idle.Store(in.since)
	// Let other runnable goroutines go first. By the time this one continues, the client may have
	// sent its next command, and the read needn't park. Without other work this costs next to
	// nothing.
	runtime.Gosched()
	n, err := in.backlog.Read(in.buf[len(in.buf):cap(in.buf)])
	if in.woken = in.idle.Swap(busy) == busy; in.woken {
		in.srv.mu.Lock() // maybeWakeLocked has set its deadline by then
		in.nc.SetReadDeadline(time.Time{})
		in.srv.mu.Unlock()
	}
	if n <= 0 {
		in.ended = !errors.Is(err, os.ErrDeadlineExceeded)
		in.woken = in.woken && !in.ended
		return false
	}
	if in.woken = false; !in.warm.Load() {
		in.warm.Store(true)
	}
	in.buf = in.buf[:len(in.buf)+n]
	if in.filled = len(in.buf) == cap(in.buf); in.filled {
		in.hurried = in.srv.tick.Load() + 1
	}
	in.meter.counts.in += uint64(n)
	return true
}

// pipelines reports whether the client may be in the middle of a pipeline. The last read alone doesn't tell: it is
// short whenever the server has caught up with the client.
func (in *input) pipelines() bool { return in.filled || in.srv.tick.Load() <= in.hurried }

// maybeWakeLocked interrupts a read that has waited for restAfter, once. It leaves out the first read, because
// a TLS handshake doesn't survive that. The caller holds Server.mu.
func (in *input) maybeWakeLocked(tick int64) {
	if since := in.idle.Load(); tick-since > restAfter && in.warm.Load() && in.idle.CompareAndSwap(since, busy) {
		in.warm.Store(false)
		in.nc.SetReadDeadline(longAgo)
	}
}

// leastArg is the length of an empty argument: $0, and two line ends.
const leastArg = len("$0\r\n\r\n")

// grow grows a full query buffer to the size that the current argument and those after it need at least,
// but never to more than twice the bytes received so far. So a length that was merely declared costs nothing.
//
// A pipeline that has filled the buffer doubles it too, up to keptBuffer, so that more writes share a commit.
func (in *input) grow() error {
	size := cap(in.buf)
	switch {
	case len(in.buf) == size && in.parser.left > 0:
		// With one byte left, a single command isn't taken for a pipeline.
		size = min(2*size, max(in.parser.need()+(in.parser.left-1)*leastArg+1, size+firstBuffer))
	case len(in.buf) == size:
		size *= 2
	case in.filled && size < keptBuffer && !in.backlog.session.strict && in.roomToBatch():
		size = min(2*size, keptBuffer)
	}
	if size > in.parser.maxQuery+maxInline && len(in.buf) == cap(in.buf) {
		return errQueryTooBig
	}
	if !in.charge(size) { // the list of arguments may have grown, too
		return errBuffersAreFull
	}
	in.resize(size)
	return nil
}

// roomToBatch reports whether the query buffer may be larger than its commands need.
func (in *input) roomToBatch() bool {
	return !in.srv.pressed() && in.srv.budget.most() >= 4*keptBuffer
}

func (in *input) resize(size int) {
	if size != cap(in.buf) {
		in.buf = append(make([]byte, 0, size), in.buf...)
		clear(in.argv[:cap(in.argv)]) // they would keep the old buffer alive
	}
}

// free keeps only the memory that an incomplete command needs. makeRoom must come before.
func (in *input) free() {
	in.argv = nil
	if in.parser.left == 0 {
		in.parser.args = nil
	}
	in.parser.args = append([]span(nil), in.parser.args...)
	in.resize(min(cap(in.buf), max(firstBuffer, 2*len(in.buf))))
	in.charge(cap(in.buf)) // less never fails
}

// shrink frees big buffers once they are empty.
func (in *input) shrink() {
	if cap(in.argv) > keepArgs {
		in.argv = nil
	}
	if cap(in.parser.args) > keepArgs && in.parser.left == 0 {
		in.parser.args = nil
	}
	switch {
	case len(in.buf) > keptBuffer/2:
		in.calm = 0
	case len(in.buf) == 0:
		in.calm++
	}
	// A few connections with the largest buffers would hold much of the budget.
	costly := int64(cap(in.buf)) > in.srv.budget.limit/32
	if cap(in.buf) > keptBuffer && len(in.buf) == 0 && (costly || in.calm >= 64 || in.srv.pressed()) {
		in.resize(firstBuffer)
	}
}

// charge reserves a query buffer of size bytes, and the current command's list of arguments, from
// the node's budget.
func (in *input) charge(size int) bool {
	const argSize = int(unsafe.Sizeof(span{}) + unsafe.Sizeof([]byte(nil)))
	want := int64(size - firstBuffer)
	if n := cap(in.parser.args); n > keepArgs {
		want += int64(n * argSize)
	}
	had := in.mem.Load()
	if want == had {
		return true
	}
	// The rest of the budget is for clients that have logged in. A login fits into the first buffer.
	if who := in.backlog.session; want > had && who.strict && in.srv.pressed() {
		who.tenant.refusals.add(noLogin)
		return false
	}
	if !in.srv.budget.reserve(want - had) {
		return false
	}
	in.mem.Store(want)
	return true
}
