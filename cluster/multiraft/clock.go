package multiraft

import (
	"encoding/binary"
	"math/rand/v2"
	"time"
)

// clock is a Node's monotonic time. It is immutable, so any goroutine may read it.
//
// A heartbeat's send time travels in its context, which followers echo. That time means nothing on
// another clock. So the context also holds the clock's incarnation, and answers to an earlier Node
// don't count, even if that one ran in the same process.
type clock struct {
	zero        time.Time
	incarnation uint64
}

// newClock returns a clock that starts at 1, because the time 0 stands for "never".
func newClock() clock {
	return clock{zero: time.Now().Add(-time.Nanosecond), incarnation: rand.Uint64()}
}

// now returns the time in nanoseconds.
func (c clock) now() int64 { return int64(time.Since(c.zero)) }

// timeOf converts a result of now.
func (c clock) timeOf(at int64) time.Time { return c.zero.Add(time.Duration(at)) }

const contextLen = 24

// heartbeatContext returns the context of a heartbeat that is sent now: incarnation, send time and a
// number that makes it unique.
func (c clock) heartbeatContext(number uint64) []byte {
	context := make([]byte, contextLen)
	binary.LittleEndian.PutUint64(context, c.incarnation)
	binary.LittleEndian.PutUint64(context[8:], uint64(c.now()))
	binary.LittleEndian.PutUint64(context[16:], number)
	return context
}

// sentAt returns the send time in a context, or false if another clock created the context.
func (c clock) sentAt(context []byte) (int64, bool) {
	if len(context) != contextLen || binary.LittleEndian.Uint64(context) != c.incarnation {
		return 0, false
	}
	return int64(binary.LittleEndian.Uint64(context[8:])), true
}
