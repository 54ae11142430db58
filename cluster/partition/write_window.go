package partition

import (
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// A batch is settled when the replicas have written all batches before it. If clients send large
// values faster than that, each of them waits longer than the last one, and finally longer than
// ProposalTimeout. Nobody is answered then, although the disks work all the time.
//
// So the bytes in flight are bounded to what was settled in a second. Large writes beyond that
// wait before they are evaluated, and are refused after a while: nothing was changed, and the
// client knows it. Small writes don't wait for them.
const (
	leastWindow = 4 << 20
	firstWindow = 16 << 20 // before anything was measured
	// largeWrite is the size from which a request counts as large.
	largeWrite = 64 << 10
)

const tooMuchText = "BUSY more is written to this partition than its disks take; nothing was changed, try again later"

// flightWindow bounds the bytes in flight.
type flightWindow struct {
	size    int
	most    int       // the bound of size, and of small writes too
	settled int       // bytes since the last measurement
	short   bool      // a write had to wait for room since then
	at      time.Time // of the last measurement
}

// measure adapts the window to the bytes settled since the last call. It shrinks only if writes
// had to wait: otherwise clients didn't send more.
func (w *flightWindow) measure(now time.Time) {
	if elapsed := now.Sub(w.at); !w.at.IsZero() && elapsed > 0 {
		second := int(float64(w.settled) / elapsed.Seconds())
		if second < w.size {
			second = (second + w.size) / 2 // a single slow moment says little
		}
		if second > w.size || w.short {
			w.size = min(max(second, leastWindow), w.most)
		}
	}
	w.settled, w.short, w.at = 0, false, now
}

// full reports whether new writes have to wait. Large ones wait earlier.
func (f *flights) full(large bool) bool {
	if large && f.count > 0 && f.bytes >= f.window.size {
		f.window.short = true
		return true
	}
	return f.count >= flightBatches || f.bytes >= f.window.most
}

func isLarge(req *command.Request) bool { return size(req) >= largeWrite }

// refusesBusy refuses a lane's next request if it is a large write that has waited for room for
// too long.
func (ld *leader) refusesBusy(l *queuedLane, req *command.Request) bool {
	if l.task != nil || demands(req)&command.Write == 0 || l.hasBlocked(req) || !ld.flights.full(true) || !isLarge(req) {
		return false
	}
	now := time.Now()
	if l.waits != req {
		l.waits, l.since = req, now
	}
	if now.Sub(l.since) < ld.opts.ProposalTimeout/2 {
		return false
	}
	l.next++
	l.open++
	l.refuse(req, tooMuchText)
	return true
}

// refuseOverdue looks at the waiting lanes again, so that those are refused that have waited for
// too long.
func (ld *leader) refuseOverdue() {
	if len(ld.waiting) > 0 && ld.flights.full(true) {
		ld.retry = true
		ld.box.poke()
	}
}
