package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
)

// This file implements multiraft.StateMachine. The raft loop calls these methods, so they must not
// wait.

// TakeProposal implements multiraft.StateMachine.
func (r *Replica) TakeProposal() *multiraft.Proposal {
	if r.Retired() { // an evaluation may have gone on after a read that failed
		return nil
	}
	b := r.proposer.take()
	if b == nil {
		return nil
	}
	logged := event.Append(make([]byte, 0, b.logBytes()+mutationOverhead), &b.ev)
	b.proposal.Data = event.AppendReceipts(logged, b.receipts.data)
	return &b.proposal
}

// Assigned implements multiraft.StateMachine.
func (r *Replica) Assigned(p *multiraft.Proposal, index uint64) {
	r.box.Lock()
	r.box.assigned = append(r.box.assigned, assignment{batch: p.Owner.(*batch), index: index})
	r.box.Unlock()
}

// Dropped implements multiraft.StateMachine.
func (r *Replica) Dropped(p *multiraft.Proposal) {
	r.box.Lock()
	r.box.dropped = append(r.box.dropped, p)
	r.box.Unlock()
	r.box.poke()
}

// Committed implements multiraft.StateMachine.
func (r *Replica) Committed(c multiraft.Committed) {
	size := int64(0)
	for i := range c.Entries {
		size += entrySize(&c.Entries[i])
	}
	r.backlog.Add(size)
	r.box.Lock()
	r.box.committed = append(r.box.committed, c)
	r.box.Unlock()
	r.box.poke()
}

// Backlog implements multiraft.StateMachine.
func (r *Replica) Backlog() int64 { return r.backlog.Load() }

// LeadershipChanged implements multiraft.StateMachine.
func (r *Replica) LeadershipChanged(l multiraft.Leadership) {
	r.box.Lock()
	r.box.leadership = append(r.box.leadership, l)
	r.box.Unlock()
	r.box.poke()
}

// noteLeadership handles the raft loop's notice of a change of leadership.
func (r *Replica) noteLeadership(l multiraft.Leadership) {
	r.noteContact(r.hasContact()) // an outage has lasted until this notice
	r.noteContact(l.Leader != 0)  // a new leader may serve before it has a lease
	was := r.leadership
	r.leadership, r.replies.leader = l, l.Leader
	r.returning.lead(&l)
	if was.Leading && (!l.Leading || l.Term != was.Term) {
		r.stopServing()
	}
	r.published.Store(&l)
	if r.opts.OnLeadership != nil && (was.Leader != l.Leader || was.Term != l.Term) {
		r.opts.OnLeadership(l)
	}
}

// stopServing drops or fails everything that depends on being the leader.
func (r *Replica) stopServing() {
	r.serving.Store(0)
	r.dropOpen()
	r.evaluator.memo = newMemo()
	r.evaluator.watched.forget()
	r.lead.resign()
}

// dropOpen drops the open batch, unless the raft loop has already taken it.
func (r *Replica) dropOpen() {
	if b := r.proposer.withdrawOpen(); b != nil {
		r.settle(b, command.Elsewhere)
	}
}

// startServing begins to evaluate and read as leader. It waits until an entry of the leader's own
// term is applied, because then all entries that earlier leaders committed are applied, too. It
// also waits until the node has compared its clock, until the partition's history has an id, and
// while the partition is sealed.
func (r *Replica) startServing() {
	l := r.leadership
	if !l.Leading || r.serving.Load() == l.Term || r.Retired() {
		return
	}
	state := r.store.State()
	if state.Applied.Term != l.Term || r.awaitsClock() {
		return
	}
	r.proposer.beginTerm(l.Term, &state)
	if state.History == 0 {
		r.lead.beginHistory(state)
		return
	}
	if state.Seal != 0 {
		r.unseal(state.Seal)
		return
	}
	if err := r.readSettings(); err != nil {
		r.opts.Fatal(err)
		return
	}
	r.setCaching(true)
	r.serving.Store(l.Term)
}

// readSettings reads the partition's own rows that affect how commands are evaluated.
func (r *Replica) readSettings() error {
	if err := r.peers.Begin(r.proposer.clusters); err != nil {
		return err
	}
	last, err := r.store.SetBack()
	if err != nil {
		return err
	}
	r.repair.last.Store(&last)
	return r.lead.readRole()
}

// handleDropped drops a batch that the raft loop refused. It drops the open batch as well, because
// that must not overtake the refused one.
func (r *Replica) handleDropped(p *multiraft.Proposal) {
	r.dropOpen()
	r.flights.generation = max(r.flights.generation, p.Generation+1)
	r.settle(p.Owner.(*batch), command.Elsewhere)
}
