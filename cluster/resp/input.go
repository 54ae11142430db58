package resp

import (
	"errors"
	"math"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"unsafe"
)

const (
	firstBuffer = 4 << 10  // initial size of a connection's query buffer
	keptBuffer  = 64 << 10 // the largest query buffer that a connection keeps between rounds
	keepArgs    = 4096     // the longest list of arguments that is kept between rounds
)

// busy is the value of input.idle during a round; it is later than any tick.
const busy = math.MaxInt64

// input reads from the client and splits the bytes into commands.
type input struct {
	srv    *Server
	nc     net.Conn
	meter  *meter
	buf    []byte // query buffer: the unprocessed bytes are buf[:len(buf)]
	parser parser
	argv   [][]byte     // arguments of the round's commands
	ended  bool         // the client has disconnected
	filled bool         // the last read filled the buffer, so there may be more to read
	calm   int          // rounds since the query buffer was last half full
	mem    atomic.Int64 // bytes reserved from the node's budget
	idle   atomic.Int64 // tick at which waiting for the client began; busy during a round
}

func (in *input) init(s *Server, nc net.Conn, m *meter) {
	in.srv, in.nc, in.meter = s, nc, m
	in.buf = make([]byte, 0, firstBuffer)
	in.parser = newParser(s.opt.MaxBulk, s.opt.MaxQuery)
	in.idle.Store(s.tick.Load())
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

// read reads once. It returns false if the connection has to end, unless the server closes.
func (in *input) read() bool {
	in.idle.Store(in.srv.tick.Load())
	// Let other runnable goroutines go first. By the time this one continues, the client may have
	// sent its next command, and the read needn't park. Without other work this costs next to
	// nothing.
	runtime.Gosched()
	n, err := in.nc.Read(in.buf[len(in.buf):cap(in.buf)])
	in.idle.Store(busy)
	if n <= 0 {
		in.ended = !errors.Is(err, os.ErrDeadlineExceeded)
		return false
	}
	in.buf = in.buf[:len(in.buf)+n]
	in.filled = len(in.buf) == cap(in.buf)
	in.meter.counts.in += uint64(n)
	return true
}

// leastArg is the length of an empty argument: $0, and two line ends.
const leastArg = len("$0\r\n\r\n")

// grow grows a full query buffer to the size that the current argument and those after it need at least,
// but never to more than twice the bytes received so far. So a length that was merely declared costs nothing.
func (in *input) grow() error {
	if len(in.buf) < cap(in.buf) {
		if !in.charge(cap(in.buf)) { // the list of arguments may have grown
			return errBuffersAreFull
		}
		return nil
	}
	size := 2 * cap(in.buf)
	if in.parser.left > 0 {
		size = min(size, max(in.parser.need()+(in.parser.left-1)*leastArg, cap(in.buf)+firstBuffer))
	}
	if size > in.parser.maxQuery+keptBuffer {
		return errQueryTooBig
	}
	if !in.charge(size) {
		return errBuffersAreFull
	}
	grown := make([]byte, len(in.buf), size)
	copy(grown, in.buf)
	in.buf = grown
	return nil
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
	// A connection may stay idle for minutes. A few with the largest buffers would hold much of the budget.
	costly := int64(cap(in.buf)) > in.srv.budget.limit/32
	if cap(in.buf) > keptBuffer && len(in.buf) == 0 && (costly || in.calm >= 64 || in.srv.pressed()) {
		in.buf = make([]byte, 0, firstBuffer)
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
	if !in.srv.budget.reserve(want - had) {
		return false
	}
	in.mem.Store(want)
	return true
}
