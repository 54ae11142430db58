package partition

import (
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// queuedLane holds the requests that one connection sent to this partition together. They are evaluated
// in order, and done is called once, when all have an outcome.
type queuedLane struct {
	reqs []*command.Request
	done func()
	next int    // index of the first request that isn't evaluated
	open int    // number of requests that are evaluated but not answered
	last *batch // newest batch on which one of their answers depends
	// resume is the point at which the next request continues, if it works in pages.
	resume []byte
	// waiting: an evaluated request is answered only when a quorum confirms that this replica still
	// leads.
	waiting bool
	failed  bool // a request ended Elsewhere, so all later ones must, too
	alone   bool // the next request changes nothing: run it when all before it are answered
	// uncounted: mailbox.requests doesn't include this lane's requests.
	uncounted bool
	blocked   bool // the newest evaluated request waits for its keys, see wait
	// wait belongs to the request that blocked last.
	wait *wait
	// blockers: some requests may block. ends says how a request ends that was unblocked before it
	// was run.
	blockers bool
	ends     map[*command.Request]command.UnblockHow
	// waits is the request that waits for room in flight, since that time (write_window.go).
	waits *command.Request
	since time.Time
	// ahead is what was read for the next request (write_read_ahead.go).
	ahead *command.Elements
	// aheadPanicked is the request for which that read has panicked, or nil.
	aheadPanicked *command.Request

	reads *laneReads // nil until rows are loaded for it (preload_lane.go)
	task  *task      // set if the lane's only request isn't a client's command

	ticketed     ticketed
	traced       traced
	cursors      laneCursors
	awaitsEvents bool // see errOldEvents
	// arrived is when a client's lane was submitted. It is zero for a task.
	arrived time.Time
}

// finished reports whether every request has its outcome.
func (l *queuedLane) finished() bool { return l.open == 0 && l.next == len(l.reqs) }

// fail ends every request that wasn't evaluated as Elsewhere.
func (l *queuedLane) fail(leader uint64) {
	l.failed = true
	for ; l.next < len(l.reqs); l.next++ {
		if req := l.reqs[l.next]; l.hasBlocked(req) {
			unblockedByForce(req)
		} else {
			elsewhere(req, leader)
		}
	}
}

// hasBlocked reports whether a request has waited for its keys. When the leadership ends, such a
// request gets an error instead of the outcome Elsewhere, because its timeout is already running.
func (l *queuedLane) hasBlocked(req *command.Request) bool { return l.wait != nil && l.wait.req == req }

// abandoned reports whether the lane ends before its next request, because the client has left. A request that has
// begun has to finish. The front end sends the others again if later ones have run in other partitions.
func (l *queuedLane) abandoned(req *command.Request) bool {
	return req.Abandoned() && l.resume == nil && l.ahead == nil && !l.hasBlocked(req)
}

// elsewhere ends a request that this replica can't finish.
func elsewhere(req *command.Request, leader uint64) {
	if req.Paged {
		req.Interrupt()
		return
	}
	req.Discard(command.Elsewhere)
	req.Leader = leader
}

// postpone makes an evaluated request the next one of its lane again.
func (l *queuedLane) postpone(req *command.Request) {
	req.Discard(command.Pending)
	l.next--
	l.open--
}

// refuse answers a request with an error text.
func (l *queuedLane) refuse(req *command.Request, text string) {
	req.Result = command.Result{}
	req.Reply.Error(text)
	l.resolve(req, command.Answered)
}

// resolve sets the outcome of an evaluated request, and counts it as answered.
func (l *queuedLane) resolve(req *command.Request, outcome command.Outcome) {
	if req.Outcome = outcome; outcome == command.Answered {
		req.AdmitPages()
	}
	l.open--
}
