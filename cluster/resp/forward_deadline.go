package resp

import (
	"time"

	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// A lane may wait in a socket between two nodes until its client has left or has got UNKNOWN, and no cancel can overtake
// it. So a lane with writes names the latest time for its arrival, by the receiver's clock. A late lane is refused, and
// the sender sends it again if its client is still there.
const (
	// slowestLine is the rate in bytes a second at which a frame may travel, beyond longRound.
	slowestLine = 1 << 20
	// mostDelays bounds how often a lane gets twice the time, and a new RetryFor. So an overloaded node still gets it.
	mostDelays = 5
	// offsetAge is how long the best reading of the other node's clock is preferred to newer ones.
	offsetAge = 10 * time.Second
)

// deadlines sets the latest times of one stream's lanes. All its times are uptimes.
type deadlines struct {
	// offset is at most how far the other node's uptime is ahead. An answer's delay only makes deadlines earlier.
	offset  time.Duration
	read    time.Duration // when offset was set; 0 if the node doesn't tell its uptime
	lastEnd time.Duration // when the last frame has surely been sent
}

// note takes the uptime in ms that has come with an answer at now.
func (d *deadlines) note(uptime uint64, now time.Duration) {
	offset := time.Duration(uptime)*time.Millisecond - now
	if uptime != 0 && (d.read == 0 || offset > d.offset || now-d.read > offsetAge) {
		d.offset, d.read = offset, now
	}
}

// forFrame returns when a frame of size bytes, which leaves at now, has surely been sent.
func (d *deadlines) forFrame(size int, now time.Duration) time.Duration {
	takes := time.Duration(size) * time.Second / slowestLine
	end := max(now, d.lastEnd) + takes
	d.lastEnd = now + takes
	return end
}

// stamp gives a lane its deadline. sent is the result of forFrame. The client is checked after now was read, so a
// standstill at any moment makes the lane late.
func (d *deadlines) stamp(fl *forwardedLane, now time.Time, sent time.Duration) {
	l := fl.lane
	if d.read == 0 || l.client == nil || !l.writes() {
		return
	}
	if (l.client.check(now, longRound) || l.client.stale()) && l.calls[0].Sender != nil {
		fl.wire.Latest = 1
		return
	}
	fl.wire.Latest = uptimeOnWire(sent + d.offset + longRound<<l.delays)
}

// uptimeOnWire returns milliseconds, but at least 2. So 0 can mean none, and 1 is always past.
func uptimeOnWire(d time.Duration) uint64 { return uint64(max(d.Milliseconds(), 2)) }

// isLate reports whether a lane has arrived after its deadline.
func isLate(l *forwardpb.Lane, s *Server) bool {
	return l.Latest != 0 && uptimeOnWire(s.uptime(s.now())) > l.Latest
}
