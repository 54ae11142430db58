package intake

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// translate replaces the sender's cluster numbers in the range's versions by this partition's.
func (c *rangeCall) translate() {
	r := c.r
	// A range is evaluated several times. Translating it twice would give its versions to other
	// clusters.
	if c.term != nil {
		return
	}
	c.term = r.term
	for i := range c.rng.Slices {
		ms := c.rng.Slices[i].Event.Mutations
		for j := range ms {
			conflict.Translate(&ms[j], c.rng.Names, &r.clusters.names)
		}
	}
}

// decide decides the mutations that aren't in, up to the end of the range or the limits of a turn.
// If the event is full, full is true, and end is the last savepoint between two groups. If the
// first group alone is too large, end is between two mutations.
func (c *rangeCall) decide(p *replaying, at *store.Sender, start savepoint) (end savepoint, full bool, err error) {
	groups, decided := start, 0
	for i := range c.rng.Slices {
		s := &c.rng.Slices[i]
		p.at(s.Position)
		last := -1 // index of the last decided mutation
		for j := range s.Event.Mutations {
			m := &s.Event.Mutations[j]
			before := store.MutationPosition{Position: s.Position, Done: s.number(j)}
			// An earlier call or turn has written this one. A list's push would otherwise be made
			// twice.
			if before.Compare(at.Reached) < 0 {
				p.replayed.Skipped += c.first()
				continue
			}
			step := p.savepoint(before, decided)
			// A turn ends between two groups, so that no reader sees half a transaction.
			if last < 0 || s.Event.Mutations[last].Group != m.Group {
				if groups = step; decided >= c.turn || decided > 0 && c.needsLoad() {
					return groups, false, nil
				}
			}
			if err := c.decideMutation(p, at, s, m); waits(err) && groups.decided > 0 {
				// The change that it waits for may in turn wait for one of those before it.
				c.r.rollbackTo(p.b, &groups)
				groups.time = s.Event.Time - 1
				return groups, false, nil
			} else if err != nil {
				return start, false, err
			}
			if p.b.Bytes > c.r.opts.MaxEventBytes {
				if groups.decided > 0 {
					step = groups
				}
				return step, true, nil
			}
			decided++
			last = j
		}
	}
	return p.savepoint(c.rng.To, decided), false, nil
}

// first returns 1 until this call has written a part of the range, and 0 after that. So mutations
// that the call wrote itself don't count as skipped.
func (c *rangeCall) first() uint64 {
	if c.again {
		return 0
	}
	return 1
}

// decideMutation decides one mutation, or skips it if it must not be written here.
func (c *rangeCall) decideMutation(p *replaying, at *store.Sender, s *Slice, m *event.Mutation) error {
	switch {
	case m.Op == event.OpRange:
		return refusal(RefusedNeedsSync, at, "%s removed a range of keys at %s, which isn't told key by key: its namespace didn't keep tombstones then", c.rng.Sender, s.Position)
	case m.Expires():
		p.replayed.Skipped++
		return nil
	}
	if g, ok := at.RegionOf(m.Key); ok && s.Position.Compare(g.Base) <= 0 || m.Origin != nil && c.otherWay(at, s, m) {
		p.replayed.Skipped++
		return nil
	}
	return c.decideOnce(p, at, m)
}

// recovered reports whether a mutation is a write from an earlier history of the sender's cluster,
// which the cluster got back from a third one and which may never have arrived here. Only this
// sender sends it, because all others regard it as the sender's own.
func (r *Receiver) recovered(id store.SenderID, at *store.Sender, m *event.Mutation) bool {
	return at.Gap.Has(m.Version.Time) && r.clusters.names.ID(m.Version.Cluster) == id.Cluster
}

// cut handles an event that is too large. If it had the event to itself, the range keeps the part
// that fits. Otherwise it is evaluated again: in the next batch, or without lost content. A
// mutation that is too large even then is refused. cut returns Written if a part is to be written.
func (c *rangeCall) cut(b *Batch, start, end *savepoint) (Ending, error) {
	r := c.r
	if start.mutations+start.own == 0 && end.decided > 0 {
		r.rollbackTo(b, end)
		r.replaying.replayed, r.replaying.counted = end.replayed, end.counted
		return Written, nil
	}
	r.rollbackTo(b, start)
	switch {
	case start.mutations+start.own > 0:
		return Apart, nil
	case !c.brief:
		c.brief = true
		return Again, nil
	}
	return 0, refusal(RefusedState, &r.senders[c.rowKey].at,
		"the mutation after %s needs an event larger than max_event_bytes, %d: raise that", start.reached, r.opts.MaxEventBytes)
}

// move adds the sender's new checkpoint to the batch that holds the decided changes.
func (c *rangeCall) move(b *Batch, at *store.Sender, end *savepoint) {
	r := c.r
	to := asOfHistory(at, c.rng.Life, event.Gap{})
	to.Reached, to.Time = end.reached, max(to.Time, end.time)
	to.Relay.Skips = r.sources.open(to.Relay.Skips)
	for _, skip := range r.sources.open(c.skips) {
		to.Relay.Skips = addSkip(to.Relay.Skips, skip)
	}
	wall := r.senders[c.rowKey].wall
	if to.Reached == c.rng.To {
		if c.rng.Origins != nil {
			wall = c.rng.Origins.Wall
		}
		to.Time = max(to.Time, c.rng.Time)
		r.retraction.hear(c.rng.Sender, c.rng.Origins)
		r.learnOrigins(c.rng.Sender, &to.Relay, c.rng.Origins)
	}
	r.recent.add(r.replaying.taken[:end.taken], c.rng.Sender.Cluster)
	past := true
	for i := range to.Regions {
		past = past && (store.MutationPosition{Position: to.Regions[i].Base, Done: store.AllDone}).Compare(to.Reached) <= 0
	}
	if past {
		to.Regions = nil
	}
	r.clusters.assignAll(b, r.core.Store().State().Clusters)
	known := &knownSender{id: c.rng.Sender, at: to, wall: wall}
	r.SyncRecords().advance(b, known, false)
	r.moveRow(b, move{rowKey: c.rowKey, to: known, counted: end.counted}, store.SenderChange(c.rng.Sender, &to))
	c.done, c.again = end.replayed, true
	c.done.Sender = to
}

// rollbackTo reverts the batch to a savepoint.
func (r *Receiver) rollbackTo(b *Batch, m *savepoint) {
	b.cut(m.own)
	r.core.Rollback(m.mutations)
}
