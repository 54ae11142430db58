package multiraft

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/tracker"
)

// handover is a transfer of the leadership that somebody waits for.
type handover struct {
	to, term uint64
	done     func(error)
}

// HandOver asks another replica to lead instead of this one. The replica must have a vote and the entries
// that were committed a tick ago. Proposals made after HandOver returns are dropped until it is decided who
// leads. outcome waits for that, and returns nil if the other replica leads.
func (g *Group) HandOver(to uint64) (outcome func(context.Context) error) {
	answer := make(chan error, 1)
	g.node.do(nil, func() {
		if g.removed {
			answer <- ErrNotLeader
			return
		}
		g.node.include(g)
		if err := g.mayLead(to); err != nil || g.known.Leader == to {
			answer <- err
			return
		}
		g.handing = &handover{to: to, term: g.known.Term, done: func(err error) { answer <- err }}
		g.askToLead(to)
	})
	return func(ctx context.Context) error {
		select {
		case err := <-answer:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-g.node.stopped:
			return ErrStopped
		}
	}
}

// Resign hands the leadership to the voter that is best prepared, and waits for the outcome. It returns
// an error if this replica doesn't lead, or no other can.
func (g *Group) Resign(ctx context.Context) error {
	var to uint64
	if err := g.node.wait(func() error { to = g.successor(raft.None); return nil }); err != nil {
		return err
	}
	return g.HandOver(to)(ctx)
}

// mayLead returns an error if the leadership can't be handed over to a replica.
func (g *Group) mayLead(to uint64) error {
	if g.known.Leader == to && to != 0 {
		return nil
	}
	if !g.known.Leading {
		return ErrNotLeader
	}
	if !g.votes(to) {
		return fmt.Errorf("%w: replica %d has no vote", ErrInvalid, to)
	}
	if g.passedOver(to) {
		return fmt.Errorf("%w: the node of replica %d must not lead (%v)", ErrNotNow, to, g.unfitOf(to))
	}
	if g.handing != nil || g.raft.BasicStatus().LeadTransferee != raft.None {
		return fmt.Errorf("%w: the leadership is being handed over already", ErrNotNow)
	}
	match := uint64(0)
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == to && !lacksState(&p) {
			match = p.Match
		}
	})
	if match < g.changes.commits[1] {
		return fmt.Errorf("%w: replica %d lacks %d entries", ErrNotNow, to, g.changes.commits[1]-match)
	}
	return nil
}

// askToLead asks a replica to take over. The lease has to end before that (lease.go).
func (g *Group) askToLead(to uint64) {
	g.lease.block(to)
	g.raft.TransferLeader(to)
}

// noteHandover answers the caller of HandOver when the outcome is known.
func (g *Group) noteHandover(now Leadership, transferee uint64) {
	switch h := g.handing; {
	case h == nil:
	case now.Leader == h.to:
		g.endHandover(nil)
	case now.Leading && now.Term == h.term && transferee != h.to:
		g.endHandover(fmt.Errorf("%w: replica %d didn't take over in time", ErrNotNow, h.to))
	case now.Term > h.term && now.Leader != raft.None:
		g.endHandover(fmt.Errorf("%w: replica %d leads instead", ErrNotNow, now.Leader))
	}
}

func (g *Group) endHandover(err error) {
	if g.handing != nil {
		g.handing.done(err)
		g.handing = nil
	}
}

// successor returns the voter that is best prepared to lead instead of this replica, or 0. It
// doesn't return the replica except.
func (g *Group) successor(except uint64) (best uint64) {
	most := uint64(0)
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != g.cfg.Replica && id != except && g.votes(id) && !g.lease.pending[id] && g.answers(id) &&
			!g.passedOver(id) && !lacksState(&p) && p.Match > most {
			best, most = id, p.Match
		}
	})
	return best
}

// leaveOffice ends the leadership of a replica that was removed while it led. That happens if an
// earlier leader had proposed the removal. Raft 3.5 lets such a replica lead on, and nobody replaces
// it, because it still sends heartbeats. Its state machine was told at once that it doesn't lead
// (noteLeadership): raft would even confirm reads without asking anybody if one other voter is left.
// A successor is asked to take over. If it doesn't, the replica steps down.
func (g *Group) leaveOffice() {
	if g.member.Load() || g.raft.BasicStatus().RaftState != raft.StateLeader || g.lease.blocked {
		return
	}
	if next := g.successor(0); next != 0 && len(g.lease.pending) == 0 {
		g.askToLead(next)
		return
	}
	g.moveToTerm(g.raft.BasicStatus().Term + 1)
}
