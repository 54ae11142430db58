package resp

import (
	"sync"
	"sync/atomic"
	"time"
)

// While a node stands still or is cut off, its clients time out, and their commands wait in sockets. If the process was
// frozen, the kernel has the clients' closes too. If the machine was paused or unplugged, TCP delivers a command first,
// perhaps a minute later, and the close only after it. So after a long absence no older connection may write.
const (
	// pulseEvery is the time between two readings of the clock. A longer gap is a standstill.
	pulseEvery = 200 * time.Millisecond
	// longStandstill is more than a busy machine delays a process.
	longStandstill = 3 * time.Second
	// silenceNoticed is how long other nodes must count as silent, which they do 2 to 4 s after a cut. A node that has
	// stood still finds its pings unanswered for a moment.
	silenceNoticed = 600 * time.Millisecond
	// healNoticed is the longest time from the end of a cut until the other nodes answer again.
	healNoticed = 3 * time.Second
)

// absence notices that this node has stood still or is cut off. Any goroutine may call back and justBack, and read
// the atomic fields.
type absence struct {
	srv   *Server
	awake atomic.Pointer[time.Time] // the last reading of the clock; nil unless run runs
	mu    sync.Mutex                // held to change awake and staleBefore
	// backUntil ends the time after a start or a standstill in which sockets may hold old commands. The connections
	// from before staleBefore are stale. Both are uptimes.
	backUntil, staleBefore atomic.Int64
	// cutOff means that the absence lasts. Stale connections stay open meanwhile, and get the usual errors.
	cutOff      atomic.Bool
	stood       atomic.Int64 // a long standstill that has yet to be logged
	silentSince time.Time    // it belongs to Server.Run
}

// run reads the clock until the server closes. It has a goroutine of its own, so that no other work delays it.
func (a *absence) run() {
	a.awake.Store(new(a.srv.now()))
	defer a.awake.Store(nil)
	for a.srv.pause(pulseEvery) {
		a.pulse()
	}
}

// gap compares both clocks. The monotonic one stops while a machine is suspended, and the wall clock may be set back.
func gap(before, now time.Time) time.Duration {
	return max(now.Sub(before), time.Duration(now.UnixNano()-before.UnixNano()))
}

// back notes that the node begins to read sockets in which commands may have waited.
func (a *absence) back(now time.Time) { a.backUntil.Store(int64(a.srv.uptime(now) + longRound)) }

// justBack reports whether the node has come back within the last second. It looks for a standstill itself, because a
// connection's goroutine may run before that of run.
func (a *absence) justBack(now time.Time) bool {
	if awake := a.awake.Load(); awake != nil && gap(*awake, now) >= longRound {
		a.pulse()
	}
	return int64(a.srv.uptime(now)) < a.backUntil.Load()
}

// pulse stores a standstill's times first, so a caller of justBack sees either them or the old reading.
func (a *absence) pulse() {
	a.mu.Lock()
	defer a.mu.Unlock()
	s, awake := a.srv, a.awake.Load()
	if awake == nil {
		return
	}
	now := s.now()
	stood := gap(*awake, now)
	if stood >= longRound {
		a.back(now)
	}
	// Without other nodes, a client can't have written anywhere else.
	if stood >= longStandstill && len(s.backend.Nodes()) > 1 {
		a.staleBefore.Store(int64(s.uptime(now)))
		a.stood.Store(int64(stood))
	}
	a.awake.CompareAndSwap(awake, &now)
}

// sample is called with each tick.
func (a *absence) sample(now time.Time) {
	s := a.srv
	if stood := time.Duration(a.stood.Swap(0)); stood != 0 {
		s.opt.Logger.Warn("the node has stood still, and closes its clients' connections", "duration", stood)
	}
	switch outvoted := a.outvoted(); {
	case !outvoted && a.cutOff.Load():
		a.raiseStale(now.Add(-healNoticed)) // before cutOff is cleared, which lets stale connections be closed
		a.cutOff.Store(false)
		s.opt.Logger.Warn("the node was cut off, and closes its clients' older connections")
		fallthrough
	case !outvoted:
		a.silentSince = time.Time{}
	case a.silentSince.IsZero():
		a.silentSince = now
	case now.Sub(a.silentSince) >= silenceNoticed && !a.cutOff.Swap(true):
		a.raiseStale(now)
	}
}

func (a *absence) raiseStale(before time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.staleBefore.Store(max(a.staleBefore.Load(), int64(a.srv.uptime(before))))
}

// outvoted reports whether at least half of the nodes are silent. A node doesn't count if it refuses connections, or if
// its registration has ended: it is down itself.
func (a *absence) outvoted() bool {
	s := a.srv
	silent := s.channels.Silent()
	if len(silent) == 0 || s.opt.CutOffAfter == 0 {
		return false
	}
	down, balance := s.channels.Unreachable(), -1 // this node answers
	for _, n := range s.backend.Nodes() {
		switch {
		case n.ID == s.opt.NodeID || s.opt.Absent != nil && s.opt.Absent(n.ID):
		case silent[n.ID]:
			balance++
		case !down[n.ID]:
			balance--
		}
	}
	return balance >= 0
}
