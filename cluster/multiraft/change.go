package multiraft

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"
	"go.etcd.io/etcd/raft/v3/tracker"
)

// ChangeKind is what a Change does.
type ChangeKind int

// The kinds of changes.
const (
	AddLearner ChangeKind = iota + 1 // adds a replica without a vote
	AddVoter                         // gives a learner a vote, or adds a replica with a vote
	Remove                           // removes a voter or a learner
)

// Change is one change of a group's configuration.
type Change struct {
	Kind    ChangeKind
	Replica uint64
	// Term and Conf are the leader's term and Conf.Index that the change was decided for. In any
	// other term or configuration it is refused. So a delayed request changes nothing.
	Term, Conf uint64
}

// Reasons for refusing a change of the configuration or of the leader.
var (
	ErrNotLeader = errors.New("this replica doesn't lead")
	ErrOutdated  = errors.New("the change was decided for another term or configuration")
	ErrNotNow    = errors.New("this isn't possible at the moment")
	ErrInvalid   = errors.New("this is never possible")
)

// changes are the changes of the configuration that a leader is making.
type changes struct {
	proposed bool // the leader has proposed a configuration entry and hasn't applied it yet
	// need is the index of an entry that this leader appended after it had applied the configuration.
	// A change is done when a quorum of the new configuration has that entry (members.go).
	need    uint64
	commits [2]uint64 // the commit index at the last tick and at the one before
	waiting []waitingChange
}

type waitingChange struct {
	Change
	done func(Conf, error)
}

// begin is called when the term or the role changes. last is the last index in the log.
func (c *changes) begin(last uint64) {
	for _, w := range c.waiting {
		w.done(Conf{}, fmt.Errorf("%w; the outcome of the change is unknown", ErrNotLeader))
	}
	*c = changes{need: last + 1, commits: [2]uint64{last, last}}
}

// busy reports whether a change is under way.
func (c *changes) busy() bool { return c.proposed || len(c.waiting) > 0 }

func (c *changes) tick(commit uint64) { c.commits[0], c.commits[1] = commit, c.commits[0] }

// Change changes the configuration. It returns the new one when the change is committed, applied
// here, and the new configuration can do without a removed replica. If the change already holds, it
// isn't proposed again. After an error of ctx, or if the leadership was lost, the change may still
// take place.
func (g *Group) Change(ctx context.Context, c Change) (Conf, error) {
	type answer struct {
		conf Conf
		err  error
	}
	answers := make(chan answer, 1)
	g.node.do(nil, func() {
		w := waitingChange{c, func(conf Conf, err error) { answers <- answer{conf, err} }}
		if g.removed || !g.known.Leading {
			w.done(Conf{}, ErrNotLeader)
			return
		}
		g.node.include(g)
		if !g.holds(&c) {
			if err := g.proposeChange(&c); err != nil {
				w.done(Conf{}, err)
				return
			}
		} else if g.log.LastIndex() < g.changes.need {
			g.sealChange()
		}
		g.changes.waiting = append(g.changes.waiting, w)
		g.maybeChanged()
	})
	select {
	case a := <-answers:
		return a.conf, a.err
	case <-ctx.Done():
		return Conf{}, ctx.Err()
	case <-g.node.stopped:
		return Conf{}, ErrStopped
	}
}

// holds reports whether the configuration is as the change wants it.
func (g *Group) holds(c *Change) bool {
	switch c.Kind {
	case AddLearner:
		return g.belongs(c.Replica) && !g.votes(c.Replica)
	case AddVoter:
		return g.votes(c.Replica)
	}
	return !g.belongs(c.Replica)
}

func (g *Group) proposeChange(c *Change) error {
	if err := g.allows(c); err != nil {
		return err
	}
	kinds := map[ChangeKind]raftpb.ConfChangeType{
		AddLearner: raftpb.ConfChangeAddLearnerNode, AddVoter: raftpb.ConfChangeAddNode, Remove: raftpb.ConfChangeRemoveNode,
	}
	var err error
	g.sendingTo(everyone, func() { err = g.raft.ProposeConfChange(raftpb.ConfChange{Type: kinds[c.Kind], NodeID: c.Replica}) })
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotNow, err)
	}
	g.changes.proposed = true
	return nil
}

// allows returns an error if the change can't be proposed. Raft would turn a configuration entry
// into an empty one if an earlier one may be unapplied. There is none once the leader has applied an
// entry of its own term, apart from those that it has proposed itself.
func (g *Group) allows(c *Change) error {
	status := g.raft.BasicStatus()
	applied, _ := g.log.Term(status.Applied)
	switch gone := g.members.gone; {
	case c.Term != status.Term || c.Conf != g.members.index:
		return fmt.Errorf("%w: term %d, index %d; it is term %d, index %d", ErrOutdated, c.Term, c.Conf, status.Term, g.members.index)
	case c.Replica == 0 || c.Kind < AddLearner || c.Kind > Remove:
		return fmt.Errorf("%w: change %d of replica %d", ErrInvalid, c.Kind, c.Replica)
	case c.Kind != Remove && gone[c.Replica]:
		return fmt.Errorf("%w: replica %d was removed, and ids aren't used again", ErrInvalid, c.Replica)
	case c.Kind == AddLearner && g.votes(c.Replica):
		return fmt.Errorf("%w: replica %d has a vote; remove it, and add a new one", ErrInvalid, c.Replica)
	case c.Kind == Remove && g.votes(c.Replica) && len(g.voters.IDs()) == 1:
		return fmt.Errorf("%w: replica %d is the last voter", ErrInvalid, c.Replica)
	case g.changes.proposed || applied != status.Term:
		return fmt.Errorf("%w: an earlier change may be under way", ErrNotNow)
	case status.LeadTransferee != raft.None:
		return fmt.Errorf("%w: the leadership is being handed over", ErrNotNow)
	case c.Kind == Remove && (c.Replica == g.cfg.Replica || g.lease.pending[c.Replica]):
		return g.makeWay(c.Replica)
	case c.Kind != AddLearner && !g.quorumAfter(c):
		return fmt.Errorf("%w: after it, too few voters would answer and have all entries", ErrNotNow)
	}
	return nil
}

// makeWay prepares the removal of the leader itself, or of a replica that was asked to take over and
// may still do so. The latter can't be removed in this term: it would never answer another
// heartbeat, and the leader would have no lease until the term ends (lease.go). In both cases
// another voter has to lead first.
func (g *Group) makeWay(replica uint64) error {
	next := g.successor(replica)
	if next == 0 {
		return fmt.Errorf("%w: another replica has to lead before replica %d is removed, and none can", ErrNotNow, replica)
	}
	g.askToLead(next)
	return fmt.Errorf("%w: replica %d has to lead before replica %d is removed, and was asked to", ErrNotNow, next, replica)
}

// quorumAfter reports whether a quorum of the configuration after the change answers and has caught
// up. Otherwise the change would stop all writes.
func (g *Group) quorumAfter(c *Change) bool {
	voters := quorum.JointConfig{maps.Clone(g.voters[0])}
	if c.Kind == AddVoter {
		voters[0][c.Replica] = struct{}{}
	} else {
		delete(voters[0], c.Replica)
	}
	votes := map[uint64]bool{}
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == g.cfg.Replica || p.Match >= g.changes.commits[1] && g.answers(id) && !lacksState(&p) {
			votes[id] = true
		}
	})
	return voters.VoteResult(votes) == quorum.VoteWon
}

// noteChange is called when a configuration entry was applied.
func (g *Group) noteChange() {
	g.changes.proposed = false
	if g.known.Leading {
		g.sealChange()
		g.maybeChanged()
	}
}

// sealChange appends an empty entry after a change. Raft drops it during a transfer of the
// leadership; then any later entry does as well.
func (g *Group) sealChange() {
	g.changes.need = g.log.LastIndex() + 1
	g.sendingTo(everyone, func() { _ = g.raft.Propose(nil) })
}

// maybeChanged answers those who wait for a change, if it is done.
func (g *Group) maybeChanged() {
	c := &g.changes
	if len(c.waiting) == 0 || c.proposed {
		return
	}
	votes := map[uint64]bool{}
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Match >= c.need {
			votes[id] = true
		}
	})
	if g.voters.VoteResult(votes) != quorum.VoteWon {
		return
	}
	for _, w := range c.waiting {
		if g.holds(&w.Change) {
			w.done(g.conf(), nil)
		} else {
			w.done(Conf{}, ErrOutdated)
		}
	}
	c.waiting = nil
}
