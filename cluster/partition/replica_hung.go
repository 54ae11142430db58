package partition

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// When the node's disk hangs, the raft loop or the replica's goroutine may stand still for any time, and
// neither tells the replica that it was deposed. So the node tells it (DiskHangs), and the replica sends
// its clients away. That only answers requests: Unknown for those in a batch that may be proposed, and
// Elsewhere for those that changed nothing. The batches stay in flight, and the leadership stays as it
// is. So it does no harm if the node is wrong, and after the thaw the log settles everything as usual.

const hungText = "BUSY the disk of this partition's leader doesn't answer, and no other replica has taken over; " +
	"nothing was changed, try again later"

// refusal says why a mailbox takes no lanes while the disk hangs.
type refusal uint8

const (
	refuseNone     refusal = iota
	refuseStuck            // requests get hungText
	refuseReplaced         // requests end Elsewhere
)

// storeCalls shows other goroutines whether the store is being waited for.
type storeCalls struct {
	writes   atomic.Uint64 // odd during a write
	written  atomic.Int64  // bytes of the last write
	flushing atomic.Int32
	flushes  atomic.Uint64 // that have ended

	// While the replica's goroutine is in a write, it uses nothing but the store. Another goroutine that
	// holds standIn and finds writes odd may use the rest of the replica: the write doesn't end without
	// standIn.
	standIn sync.Mutex
}

// hang is a replica's part in a hang of the disk. The caller of DiskHangs owns it.
type hang struct {
	refusal   refusal
	applied   uint64
	since     time.Time // requests or entries have waited since then, and applied hasn't changed
	dismissed atomic.Bool
}

// write writes the pending rows. The replica's goroutine calls it.
func (a *applier) write() error {
	c := &a.calls
	c.written.Store(int64(a.apply.Len()))
	c.writes.Add(1)
	err := a.apply.Commit()
	c.standIn.Lock()
	c.writes.Add(1)
	c.standIn.Unlock()
	return err
}

// StoreCalls returns a number for the write to the store that is under way, and one for its flushes. A
// number is 0 if there is no such call, and changes when the call ends. bytes is the size of the write. StoreCalls
// never waits.
func (a *applier) StoreCalls() (write, flush uint64, bytes int64) {
	if n := a.calls.writes.Load(); n%2 == 1 {
		write, bytes = n, a.calls.written.Load()
	}
	if a.calls.flushing.Load() > 0 {
		flush = a.calls.flushes.Load() + 1
	}
	return write, flush, bytes
}

// DiskHangs is called several times a second while the node's disk hangs, and DiskWorks after that, by
// one goroutine. replaced says that another node leads the partition. Then the clients are sent there at
// once. Otherwise they are refused after the replica has been stuck for ProposalTimeout. Neither call
// waits for the disk.
func (r *Replica) DiskHangs(replaced bool) {
	h, applied := &r.hang, r.Applied()
	if h.since.IsZero() || applied != h.applied || h.refusal == refuseNone && r.box.idle() && r.Backlog() == 0 {
		h.applied, h.since = applied, time.Now()
	}
	switch {
	case replaced:
		r.refuse(refuseReplaced)
	case time.Since(h.since) >= r.opts.ProposalTimeout:
		r.refuse(refuseStuck)
	default:
		r.refuse(refuseNone)
	}
}

// DiskWorks makes the replica take requests again.
func (r *Replica) DiskWorks() {
	r.hang.since = time.Time{}
	r.refuse(refuseNone)
}

func (r *Replica) refuse(why refusal) {
	h := &r.hang
	if was := h.refusal; why != was {
		h.refusal = why
		for _, l := range r.box.refuse(why) { // the replica's goroutine hasn't seen these
			l.fail(0)
			l.reads.release()
			r.box.answered(len(l.reqs))
			l.done()
		}
		if was == refuseNone && !r.Late() {
			h.dismissed.Store(false)
			r.box.call(r.dismiss)
		}
	}
	if why == refuseNone || h.dismissed.Load() {
		return
	}
	r.calls.standIn.Lock()
	defer r.calls.standIn.Unlock()
	if r.calls.writes.Load()%2 == 1 {
		r.dismiss()
	}
}

// dismiss answers all requests that the replica's goroutine has got, unless the refusal has ended. That
// goroutine calls it, or its stand-in.
func (r *Replica) dismiss() {
	if !r.box.refuses() {
		return
	}
	r.hang.dismissed.Store(true)
	r.replies.failLanes(r.arrived)
	r.arrived = nil
	r.dropOpen()
	r.lead.dismiss()
	for _, at := range r.flights.keys {
		r.replies.resolveAnswers(at.batch, command.Unknown)
	}
	for _, b := range r.flights.batches {
		r.replies.resolveAnswers(b, command.Unknown)
	}
	for _, s := range r.flights.settled {
		r.replies.resolveAnswers(s.batch, command.Unknown)
	}
	for number := range r.replies.confirming {
		r.replies.confirmed(number, false)
	}
}

// dismiss ends the requests that wait, as resign does, and keeps the rest of the tenure.
func (ld *leader) dismiss() {
	was := ld.tenure
	ld.resign()
	ld.role, ld.roleless, ld.home, ld.settled, ld.initial = was.role, was.roleless, was.home, was.settled, was.initial
}

// refuse sets why addLane refuses lanes. If it does, refuse returns those that are queued.
func (m *mailbox) refuse(why refusal) (queued []*queuedLane) {
	m.Lock()
	defer m.Unlock()
	if m.refusal = why; why != refuseNone {
		queued, m.lanes = m.lanes, nil
	}
	return queued
}

func (m *mailbox) refuses() bool {
	m.Lock()
	defer m.Unlock()
	return m.refusal != refuseNone
}

// idle reports whether all requests are answered or blocked.
func (m *mailbox) idle() bool {
	m.Lock()
	defer m.Unlock()
	return m.requests == 0
}
