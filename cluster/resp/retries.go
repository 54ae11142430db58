package resp

import (
	"time"

	pauses "github.com/zankv/zankv/cdc/base/wait"
)

// leaderBackoff is copied by each search for a leader.
var leaderBackoff = pauses.Backoff{First: 2 * time.Millisecond, Longest: 250 * time.Millisecond}

// retries times the attempts to find a leader for lanes that none has answered.
type retries struct {
	srv      *Server
	backoff  pauses.Backoff
	deadline time.Time       // zero before the first attempt
	elected  <-chan struct{} // closed if a new leader was found since before the last attempt
	hurried  bool            // only the attempts without a pause are made
	last     bool            // the server closes, and the deadline allows for that
	news     bool            // a new leader was found during a pause
	extended bool            // the deadline allows for a second election
	paused   bool            // an attempt has waited for a leader
}

// longHold returns the time from which the next attempt counts as held.
func (r *retries) longHold() time.Duration {
	if r.paused {
		return longWait
	}
	return longRound
}

// next waits until it is time to send a lane again. started says whether the last attempt reached a
// node. False means that it is too late.
func (r *retries) next(l *lane, started bool) bool {
	now, elected := r.srv.now(), r.elected
	r.elected = r.srv.news.after(partitionName{l.ns.Name, l.partition})
	if r.deadline.IsZero() {
		r.deadline = now.Add(r.srv.opt.RetryFor)
		if started { // try again at once: the attempt may have brought news of the leader
			return true
		}
	}
	if limit := now.Add(lastCommand); !r.last && r.srv.stopping.Load() {
		r.last = true
		if limit.Before(r.deadline) {
			r.deadline = limit
		}
	}
	if !now.Before(r.deadline) && !r.last && !r.extended && r.srv.contact.mayElect(l.ns, l.partition, r.news) {
		r.deadline, r.extended = r.deadline.Add(r.srv.opt.RetryFor), true
	}
	if r.hurried || !now.Before(r.deadline) || r.srv.grown(l.ns) != nil || r.srv.contact.stillLost(l.ns, l.partition) {
		return false
	}
	r.paused = true
	t := time.NewTimer(r.backoff.Next())
	defer t.Stop()
	select {
	case <-t.C:
	case <-elected: // it will serve in a moment
		r.backoff.Reset()
		r.news = true
	}
	return true
}
