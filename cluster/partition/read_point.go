package partition

import (
	"context"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// Replicas that don't lead answer reads, too. They ask the leader for a read point, reach it, and read
// their own state (Read). Such reads are linearizable together with the leader's:
//
//   - A write that was acknowledged before the question was applied by the leader, so the point's index
//     covers it. The same is true of all that earlier reads at the leader have found.
//   - Earlier reads at other replicas found nothing that the leader hadn't applied, because followers
//     learn of a commit after that (cluster/multiraft/announce.go).
//   - A later leader begins to serve after it has applied all that was committed before.
//
// A read may find more than the point's index covers. Then it takes its turn after those writes, which
// were made while it was running.

// leaseTerm returns the term in which this replica leads with a valid lease, or 0. Its state then has
// every write that was acknowledged before the call.
func (w *wiring) leaseTerm() uint64 {
	term := w.serving.Load()
	if term == 0 || w.settings.Load().ReadQuorum || !w.group.LeaseValid(term) {
		return 0
	}
	return term
}

// ReadPoint returns a point for reads that have arrived before the call. It returns false if this
// replica doesn't lead with a valid lease.
func (r *Replica) ReadPoint() (p command.ReadPoint, ok bool) {
	if p.Term = r.leaseTerm(); p.Term == 0 {
		return p, false
	}
	state, ok := r.State()
	p.Index, p.Now = r.readable.Load(), max(r.Now().UnixMilli(), state.Wall)
	p.History = uint64(state.History)
	return p, ok
}

const (
	// reachTime is how long a read waits for its point. That is much longer than a follower needs, and
	// short for a client.
	reachTime = 50 * time.Millisecond
	// reachEntries is the number of missing entries above which waiting is pointless.
	reachEntries = 4096
)

// Reach waits until this replica has applied the point's index. It returns false if that takes too
// long, or if the replica doesn't follow the leader that gave the point. The term matters when an
// operator has given up the group's quorum: then old replicas may hold entries that never were.
// Two groups that were founded for one partition can have equal terms, so the histories must agree too.
// An earlier release names none.
func (r *Replica) Reach(p command.ReadPoint) bool {
	if !r.reachPosition(p) {
		return false
	}
	if p.History == 0 || p.History == r.history.Load() {
		return true
	}
	state, ok := r.State() // opens a late store
	return ok && uint64(state.History) == p.History
}

func (r *Replica) reachPosition(p command.ReadPoint) bool {
	l := r.published.Load()
	if r.logOnly || l.Leader == 0 || l.Term != p.Term {
		return false
	}
	applied := r.Applied()
	if applied >= p.Index {
		return true
	}
	if p.Index-applied > reachEntries || applied < r.missed.Load() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), reachTime)
	defer cancel()
	if r.WaitApplied(ctx, p.Index-1) != nil {
		r.missed.Store(p.Index)
		return false
	}
	return true
}
