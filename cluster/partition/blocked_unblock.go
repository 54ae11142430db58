package partition

import "github.com/zankv/zankv/cluster/command"

// unblock is one call of Unblock.
type unblock struct {
	req *command.Request
	how command.UnblockHow
}

// Unblock ends a request's wait for its keys. If the request hasn't been evaluated yet, it won't
// wait. A request that was already served stays served. Any goroutine may call Unblock, even after
// the request was answered. The answer arrives as usual.
//
// UnblockGone answers the request with an error. All later requests of the same Submit end
// Elsewhere, and the caller should not forward them.
func (r *Replica) Unblock(req *command.Request, how command.UnblockHow) {
	r.box.Lock()
	if !r.box.closed {
		r.box.unblocks = append(r.box.unblocks, unblock{req, how})
	}
	r.box.Unlock()
	r.box.poke()
}

// expect records the lane of each request that may block.
func (rs *replies) expect(l *queuedLane) {
	for _, req := range l.reqs {
		if req.Spec.Flags&command.Blocking != 0 {
			l.blockers = true
			rs.blockers[req] = l
		}
	}
}

func (rs *replies) forgetBlockers(l *queuedLane) {
	if l.blockers {
		for _, req := range l.reqs {
			delete(rs.blockers, req)
		}
	}
}

// unblockAll executes calls of Unblock. All requests submitted before the calls are known by then.
func (ld *leader) unblockAll(calls []unblock) {
	for _, u := range calls {
		l := ld.replies.blockers[u.req]
		switch {
		case l == nil: // already answered
		case l.blocked && l.wait.req == u.req:
			ld.unblockNow(l.wait, u.how)
		case l.blocked && u.how == command.UnblockGone: // an earlier request of the lane is blocked
			ld.unblockNow(l.wait, u.how)
		default:
			ld.unblockLater(l, u)
		}
	}
	if len(calls) > 0 {
		ld.evaluateLanes(nil)
	}
}

func (ld *leader) unblockNow(w *wait, how command.UnblockHow) {
	if how == command.UnblockTimeout {
		ld.endWait(w)
		return
	}
	ld.again(w)
	w.lane.end(w.req, how)
	ld.resumed = append(ld.resumed, w.lane)
}

// unblockLater records the call until the request's turn comes.
func (ld *leader) unblockLater(l *queuedLane, u unblock) {
	l.end(u.req, u.how)
	ld.retry = true
}

func (l *queuedLane) end(req *command.Request, how command.UnblockHow) {
	if l.ends == nil {
		l.ends = map[*command.Request]command.UnblockHow{}
	}
	l.ends[req] = how
}

// endUnrun ends an unblocked request without running it. It returns false if the request has to be
// run.
func (l *queuedLane) endUnrun(req *command.Request) bool {
	how := l.ends[req]
	if how != command.UnblockError && how != command.UnblockGone {
		return false
	}
	l.next++
	l.open++
	l.refuse(req, command.ErrUnblocked)
	if how == command.UnblockGone {
		l.fail(0)
	}
	return true
}
