package resp

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

const (
	flushAt    = 64 << 10  // bytes of ready replies that cause a write
	writeChunk = 256 << 10 // a client has to take or send this much within Options.OutputTimeout
	mayStall   = 8 << 10   // bytes of replies that are worth a timer: see backlog.allow
)

// output writes the ready replies to the client.
type output struct {
	srv     *Server
	nc      net.Conn
	in      *input
	meter   *meter
	buf     []byte       // replies that are ready but not written
	written int64        // bytes that were passed to write
	broken  error        // the write error that ended the connection
	writing atomic.Int64 // tick at which the current write began; 0 if there is none
	stalled atomic.Int64 // tick at which the last write ended that had to wait for the client
	// reading counts the reads that wait for the client to take a part. Each keeps its replica from closing.
	reading atomic.Int32
	// account pays for the replies of a round while they are built, wait and are written.
	account command.Account
	// putFirst writes the names of changed keys before the replies that aren't written yet. It is nil if the
	// client keeps no cache (tracking.go). It may be called only between two replies.
	putFirst  func()
	spillFunc func([]byte) error // the method spill, bound once
	spilled   bool               // a part of the current reply has been written
}

func (o *output) init(s *Server, nc net.Conn, in *input, m *meter) {
	o.srv, o.nc, o.in, o.meter = s, nc, in, m
	o.spillFunc = o.spill
	s.openAccount(&o.account)
}

// offset returns the number of bytes that the client has got, or gets with the next flush.
func (o *output) offset() int64 { return o.written + int64(len(o.buf)) }

// flush writes the ready replies.
func (o *output) flush() {
	o.write(o.buf)
	o.buf = o.buf[:0]
}

// write writes b after a flush, in chunks, so that the server can see whether the client takes
// any.
func (o *output) write(b []byte) {
	o.written += int64(len(b))
	if unpaid := o.unpaid(int64(len(b))); unpaid > 0 { // a slow client may keep it in memory for long
		if !o.srv.budget.reserve(unpaid) {
			o.drop(errBuffersAreFull)
			return
		}
		defer o.srv.budget.reserve(-unpaid)
	}
	if len(b) > 0 && o.in.backlog.allow(o.in.pipelines() || len(b) >= mayStall) {
		defer o.in.backlog.stop()
	}
	for len(b) > 0 && o.broken == nil {
		chunk := b[:min(len(b), writeChunk)]
		o.writing.Store(o.srv.tick.Load())
		if o.srv.stopping.Load() { // nobody sweeps any more
			o.nc.SetWriteDeadline(o.srv.now().Add(lastWrite))
		}
		n, err := o.nc.Write(chunk)
		o.meter.counts.out += uint64(n)
		if err != nil {
			o.broken = err
		}
		if tick := o.srv.tick.Load(); o.writing.Load() != tick {
			o.stalled.Store(tick)
		}
		b = b[len(chunk):]
	}
	o.writing.Store(0)
}

// unpaid returns how much of n bytes of replies the budget has to pay for directly. Replies that the front end
// puts together, and those to writes on other nodes, can't be refused, and so bypass the account.
func (o *output) unpaid(n int64) int64 {
	if n <= writeChunk {
		return 0
	}
	return n - o.account.Used()
}

// settle clears the account when a round's replies are written, except for a short rest.
func (o *output) settle() {
	if cap(o.buf) > writeChunk {
		o.buf = bytes.Clone(o.buf)
	}
	o.account.Clear()
}

// drop disconnects a client whose replies exceed the memory budget. The client doesn't learn the
// outcome of its commands.
func (o *output) drop(err error) {
	if errors.Is(err, errBuffersAreFull) && o.broken == nil {
		o.srv.noteDropped(o.nc, err)
	} else {
		o.srv.stats.dropped.Add(1)
	}
	o.broken = err
}

// shrink frees a big buffer once it is empty.
func (o *output) shrink() {
	if cap(o.buf) > 2*flushAt {
		o.buf = nil
	}
}

// add appends b to the output. If b is long, it is written directly, without a copy.
func (o *output) add(b []byte) {
	if len(b) > flushAt {
		o.flush()
		o.write(b)
		return
	}
	o.buf = append(o.buf, b...)
	if len(o.buf) >= flushAt {
		o.flush()
	}
}

// spill writes a part of the current reply to the client, after the replies that are ready.
func (o *output) spill(part []byte) error {
	o.reading.Add(1)
	defer o.reading.Add(-1)
	if !o.spilled && o.putFirst != nil {
		o.putFirst()
	}
	o.spilled = true
	o.flush()
	o.write(part)
	return o.broken
}
