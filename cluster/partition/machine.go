package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/intake"
)

// This file implements multiraft.StateMachine. The raft loop calls these methods, so they must not
// wait.

func batchProposal(b *batch, term, generation uint64) multiraft.Proposal {
	return multiraft.Proposal{Term: term, Generation: generation, Owner: b}
}

// TakeProposal implements multiraft.StateMachine.
func (r *Replica) TakeProposal() *multiraft.Proposal {
	r.offer.Lock()
	var b *batch
	switch {
	case len(r.offer.closed) > 0:
		b = r.offer.closed[0]
		r.offer.closed = r.offer.closed[1:]
	case r.offer.open != nil:
		b = r.offer.open
		r.offer.open = nil
	}
	r.offer.Unlock()
	if b == nil {
		return nil
	}
	b.proposal.Data = event.Append(make([]byte, 0, b.Bytes+mutationOverhead), &b.ev)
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
	was := r.leadership
	r.leadership = l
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
	was := r.lead
	r.lead = newLeader()
	r.failLanes(was.waiting)
	r.failBlocked(&was.blocked)
	r.failLanes(was.resumed)
}

// dropOpen drops the open batch, unless the raft loop has already taken it.
func (r *Replica) dropOpen() {
	r.takeBackOffer()
	if b := r.lead.open; b != nil {
		r.lead.open = nil
		r.flights.add(b) // because settle subtracts it
		r.dropBatch(b)
	}
}

// startServing begins to evaluate and read as leader. It waits until an entry of the leader's own
// term is applied, because then all entries that earlier leaders committed are applied, too. It
// also waits until the partition's history has an id.
func (r *Replica) startServing() {
	l := r.leadership
	if !l.Leading || r.serving.Load() == l.Term {
		return
	}
	state := r.store.State()
	if state.Applied.Term != l.Term {
		return
	}
	r.term = l.Term
	r.clock.Observe(state.Clock)
	r.clock.Wall(state.Wall)
	r.clusters = intake.NumberClusters(r.opts.Cluster, state.Clusters)
	if state.History == 0 {
		r.beginHistory(state)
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
	if err := r.peers.Begin(r.clusters); err != nil {
		return err
	}
	return r.readRole()
}

func (r *Replica) servingNow() bool { return r.serving.Load() != 0 }

// handleDropped drops a batch that the raft loop refused. It drops the open batch as well, because
// that must not overtake the refused one.
func (r *Replica) handleDropped(p *multiraft.Proposal) {
	r.dropOpen()
	r.flights.generation = max(r.flights.generation, p.Generation+1)
	r.dropBatch(p.Owner.(*batch))
}

// confirmReads asks a quorum whether this replica still leads, once for all reads that wait for the
// answer.
func (r *Replica) confirmReads() {
	if len(r.unconfirmed) == 0 {
		return
	}
	r.confirms++
	number := r.confirms
	r.confirming[number] = r.unconfirmed
	r.unconfirmed = nil
	r.group.ReadIndex(r.term, func(ok bool) {
		r.box.call(func() { r.confirmed(number, ok) })
	})
}

// confirmed answers the reads that waited for a quorum. If ok, this replica still led in the same
// term, so the state that they read held every write acknowledged before.
func (r *Replica) confirmed(number uint64, ok bool) {
	answers := r.confirming[number]
	delete(r.confirming, number)
	r.lead.retry = true
	for _, a := range answers {
		a.lane.waiting = false
		outcome := command.Answered
		if !ok {
			a.lane.failed = true
			if a.lane.hasBlocked(a.req) {
				unblockedByForce(a.req)
			} else {
				elsewhere(a.req, r.leadership.Leader)
				outcome = command.Elsewhere
			}
		}
		r.resolve(a, outcome)
		if a.lane.failed {
			a.lane.fail(r.leadership.Leader)
		}
		r.finishLane(a.lane)
	}
}
