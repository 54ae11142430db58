package partition

import (
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Submit evaluates requests in order, and calls done when all have an outcome. It calls done from
// another goroutine, or, if the replica can't accept the requests, before it returns.
func (r *Replica) Submit(reqs []*command.Request, done func()) {
	if readsIndex(reqs) {
		go func() { // ends before done is called
			r.readIndex(reqs[0])
			done()
		}()
		return
	}
	if !r.opts.Disk.Tight() {
		r.admit(reqs, done)
		return
	}
	r.opts.Disk.AdmitWrites(writtenBytes(reqs), func(end func()) {
		r.admit(reqs, func() {
			end()
			done()
		})
	})
}

// writtenBytes returns the size of the requests that write. It is 0 if one may block: CLIENT UNBLOCK must find that in
// the replica.
func writtenBytes(reqs []*command.Request) (bytes int) {
	for _, req := range reqs {
		if flags := demands(req); flags&command.Blocking != 0 {
			return 0
		} else if flags&command.Write != 0 {
			bytes += size(req)
		}
	}
	return bytes
}

// admit submits a lane when there is memory for its large writes.
func (r *Replica) admit(reqs []*command.Request, done func()) {
	bytes, large := largeBytes(reqs), r.opts.LargeWrites
	if bytes == 0 || large == nil {
		r.submit(reqs, done)
		return
	}
	large.memory.Refresh()
	n := min(bytes, largeWrites)
	leave := func() {
		large.room.Release(n)
		done()
	}
	if large.memory.HasRoom(writeCopies*bytes) && large.room.TryAcquire(n) {
		r.submit(reqs, leave)
		return
	}
	go func() { // ends before done is called
		if refusal := large.await(n, writeCopies*bytes, r.opts.ProposalTimeout/2); refusal != "" {
			refuseLane(reqs, refusal)
			done()
			return
		}
		r.submit(reqs, leave)
	}()
}

// submit hands a lane to the replica's goroutine.
func (r *Replica) submit(reqs []*command.Request, done func()) {
	l := &queuedLane{reqs: reqs, done: done, arrived: time.Now(), reads: r.fetchLane(reqs)}
	if len(reqs) > 0 {
		l.ticketed.ticket = reqs[0].Ticket
	}
	added, problem := r.box.addLane(l)
	if added {
		return
	}
	if l.reads.release(); problem == "" {
		l.fail(0)
	} else {
		refuseLane(l.reqs, problem)
	}
	l.done()
}

// refuseLane answers all requests of a lane with an error text.
func refuseLane(reqs []*command.Request, text string) {
	for _, req := range reqs {
		req.Reply.Error(text)
		req.Outcome = command.Answered
	}
}

const busyText = "BUSY too many commands are waiting for this partition; nothing was changed, try again later"
