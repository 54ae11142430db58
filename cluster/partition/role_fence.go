package partition

import (
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// While a node stands still, or a partition has no quorum, an operator may fail over to another cluster. A write
// that the leader takes afterwards has a later version than that cluster's writes, and overwrites them. So the
// leader consults a Fence before it evaluates clients' writes.
//
// It does so for each lane, and again when it has read the time of a new batch. A stall that begins after that
// leaves the writes with the batch's time, like any others that a dying primary hasn't replicated.

// Fence knows whether another cluster may have become the primary. Only the replica's goroutine calls it, and
// its methods must not block.
type Fence interface {
	// State returns what becomes of clients' writes at this moment. It ceases to be FenceHolds after a bounded
	// time, and Replica.NoteFence follows.
	State() FenceState
	// QuorumRegained says that the partition had no quorum for a while.
	QuorumRegained()
}

// FenceState says what becomes of clients' writes.
type FenceState uint8

// The states of a Fence. FenceRefuses gives the error of a closed partition.
const (
	FenceOpen FenceState = iota
	FenceHolds
	FenceRefuses
)

type noFence struct{}

func (noFence) State() FenceState { return FenceOpen }
func (noFence) QuorumRegained()   {}

// NoteFence tells the replica that the state of Options.Fence may have changed.
func (r *Replica) NoteFence() { r.box.poke() }

// needsOpen reports whether a client's request may write. XREAD has the flag Write only because it may wait.
func needsOpen(req *command.Request, flags command.Flags) bool {
	return flags&command.Write != 0 && req.Spec.Flags&command.ReadOnly == 0
}

// closedToClients reports whether clients' writes are refused, as of the last readFence.
func (ld *leader) closedToClients() bool { return ld.role.SyncerOnly || ld.fence == FenceRefuses }

// refusesAsClosed reports whether a client's request is refused without an evaluation.
func (ld *leader) refusesAsClosed(req *command.Request, flags command.Flags) bool {
	return ld.closedToClients() && needsOpen(req, flags) && !req.RunsWhenClosed()
}

// readFence updates ld.fence. When a hold ends, the waiting lanes get their turn before any later write: until
// evaluateLanes retries them, their keys stay reserved.
func (ld *leader) readFence() {
	was := ld.fence
	if ld.fence = FenceOpen; !ld.role.SyncerOnly { // a closed partition refuses at once
		ld.fence = ld.opts.Fence.State()
	}
	if was == FenceHolds && ld.fence != FenceHolds {
		ld.retry = true
		ld.box.poke()
	}
}

// openFenced returns the open batch. If that is new, it reads the fence after the batch's time.
func (ld *leader) openFenced() *batch {
	if ld.proposer.open == nil {
		defer ld.readFence()
	}
	return ld.evaluator.openBatch()
}

// passesFence reads the fence, and reports whether a blocked command may be served.
func (ld *leader) passesFence(req *command.Request) bool {
	if !needsOpen(req, demands(req)) {
		return true
	}
	ld.readFence()
	return ld.fence == FenceOpen
}

// expireFenced comes before entries are applied. Otherwise a write that was in flight during a long stall could be
// acknowledged before the housekeeping sees that it is overdue, and after another cluster gave the same answer.
func (r *Replica) expireFenced() {
	if r.flights.count == 0 {
		return
	}
	if r.lead.readFence(); r.lead.fence != FenceOpen {
		r.expireWaits()
	}
}

// outageAfter is how long a replica must lack a leader, or a leader its lease, until the quorum counts as lost.
// Either begins about an election timeout after the last contact. An election or a hand-over takes less.
const outageAfter = 500 * time.Millisecond

// outage tells a lost quorum from a change of leaders.
type outage struct {
	since time.Time // when the replica first lacked contact; zero while it has contact
	long  bool      // it still lacked contact outageAfter later
}

// ends takes note of whether the replica has contact with a quorum, and reports whether that ends an outage.
func (o *outage) ends(contact bool) (ended bool) {
	switch {
	case contact:
		ended, *o = o.long, outage{}
	case o.since.IsZero():
		o.since = time.Now()
	default:
		o.long = time.Since(o.since) >= outageAfter
	}
	return ended
}

// hasContact reports whether the replica knows of a quorum.
func (r *Replica) hasContact() bool {
	l := &r.leadership
	return l.Leader != 0 && (!l.Leading || r.group.LeaseValid(l.Term))
}

// noteContact tells the fence when the quorum is back. Followers do so too, because they may lead next.
func (r *Replica) noteContact(contact bool) {
	if r.outage.ends(contact) {
		r.opts.Fence.QuorumRegained()
	}
	r.lacksQuorum.Store(r.outage.long)
}

// LacksQuorum reports whether the replica has been without a quorum for longer than an election takes. Any
// goroutine may call it.
func (r *Replica) LacksQuorum() bool { return r.lacksQuorum.Load() }
