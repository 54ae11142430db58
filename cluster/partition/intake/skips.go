package intake

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// This file skips relayed changes that their origin sends here itself, and keeps a record of them
// until they have arrived.

// Missing describes changes that a sender has and this partition lacks, because it waits for them
// to come from their origin.
type Missing struct {
	Cluster string // the origin
	// Latest is the time of the last of them (ns). The origin's changes are here up to Have.
	Latest, Have int64
}

// source names a sender as a mutation's origin does. A cluster has senders of one namespace only.
type source struct {
	cluster   string
	partition uint32
}

// sources indexes senders.
type sources map[source]*knownSender

func sourceOf(id store.SenderID) source { return source{id.Cluster, id.Partition} }

// otherWay reports whether a relayed mutation doesn't need this sender: it was made here, or its
// origin is a sender with a checkpoint here. If it hasn't come from there yet, otherWay notes that.
func (c *rangeCall) otherWay(at *store.Sender, s *Slice, m *event.Mutation) bool {
	r := c.r
	if m.Origin.Cluster == r.clusters.Self {
		return true
	}
	origin := source{r.clusters.names.ID(m.Origin.Cluster), m.Origin.Partition}
	direct := r.senderOfKey(origin, m.Key)
	if direct == nil || direct.at.Reached.Position.IsZero() || origin.cluster == c.rng.Sender.Cluster ||
		r.recovered(c.rng.Sender, at, m) {
		return false
	}
	skip := store.Skip{Cluster: origin.cluster, Partition: direct.id.Partition, Time: m.Version.Time}
	if skip.Synced = fromFullSync(m); skip.Synced {
		if direct.at.Reached.Compare(store.MutationPosition{Position: m.Origin.Position, Done: store.AllDone}) >= 0 {
			return true
		}
		skip.Time = c.syncedUntil(direct, s, m)
	}
	if direct.at.Gap.Has(skip.Time) {
		return false // the origin lost it when it was rebuilt
	}
	if skip.Time > direct.at.Time {
		c.skips = addSkip(c.skips, skip)
	}
	return true
}

// syncedUntil returns the time up to which the origin's changes must arrive, so that a row of its full sync to a relay
// is here. That is the row's own time if the origin made all that is new in it. Otherwise only the relay's clock is
// known to be past the snapshot's, and a failover before the origin's next heartbeat counts the row as missing.
func (c *rangeCall) syncedUntil(direct *knownSender, s *Slice, m *event.Mutation) (until int64) {
	for _, v := range [...]event.Version{m.Version, m.KeyVersion, m.Floor, m.ExpiryVersion} {
		switch {
		case v.Cluster == m.Origin.Cluster && !direct.at.Gap.Has(v.Time):
			until = max(until, v.Time)
		case v.Cluster != 0 && !c.r.cameBefore(store.SenderID{}, m.Key, v):
			return max(m.Version.Time, s.Event.Time)
		}
	}
	return until
}

// noteLateChange makes the sender need a full sync if a mutation builds on a key that has expired only here. The
// watermark can't wait for an origin that it doesn't know, nor beyond TombstoneTTL. If that origin has prolonged a key,
// the relay's log has the new expiry, but not the rest of the key.
func (c *rangeCall) noteLateChange(p *replaying, m *event.Mutation) {
	if conflict.EndedTooEarly(&p.env, &p.st, m, c.r.sinking.highestCutoff) {
		// Synced stops the origin's time here, so that no snapshot claims to know the change.
		c.skips = addSkip(c.skips, store.Skip{
			Cluster: c.r.clusters.names.ID(m.Origin.Cluster), Partition: m.Origin.Partition, Time: newest(m), Synced: true,
		})
	}
}

// addSkip merges a skip into a list that has at most one for each sender.
func addSkip(skips []store.Skip, skip store.Skip) []store.Skip {
	for i := range skips {
		if s := &skips[i]; s.Partition == skip.Partition && s.Cluster == skip.Cluster {
			s.Time, s.Synced = max(s.Time, skip.Time), s.Synced || skip.Synced
			return skips
		}
	}
	return append(skips, skip)
}

// open returns a new list of those skips whose changes haven't arrived.
func (all sources) open(skips []store.Skip) (open []store.Skip) {
	for _, s := range skips {
		direct := all[source{s.Cluster, s.Partition}]
		if direct == nil || direct.at.Time < s.Time || direct.at.Gap.Has(s.Time) {
			open = append(open, s)
		}
	}
	return open
}

// lost returns the reason for a full sync if a sender's skipped changes won't come from their
// origin any more, and otherwise "".
func (all sources) lost(at *store.Sender) string {
	for _, s := range at.Relay.Skips {
		direct := all[source{s.Cluster, s.Partition}]
		if direct == nil || direct.at.Reached.Position.IsZero() || direct.at.Gap.Has(s.Time) {
			return fmt.Sprintf("it has changes of %s that are missing here, and that cluster was forgotten or "+
				"rebuilt, or has extended keys that had expired here", s.Cluster)
		}
	}
	return ""
}

// missing sums up a sender's open skips by cluster.
func (all sources) missing(at *store.Sender, origins []store.Origin) (missing []Missing) {
	for _, s := range all.open(at.Relay.Skips) {
		have := int64(0)
		if direct := all[source{s.Cluster, s.Partition}]; direct != nil {
			have = direct.at.Time
			if direct.at.Gap.Has(s.Time) {
				have = direct.at.Gap.After
			}
		} else if i := slices.IndexFunc(origins, func(o store.Origin) bool { return o.Cluster == s.Cluster }); i >= 0 {
			have = min(origins[i].Time, s.Time-1)
		}
		i := slices.IndexFunc(missing, func(m Missing) bool { return m.Cluster == s.Cluster })
		if i < 0 {
			i, missing = len(missing), append(missing, Missing{Cluster: s.Cluster, Have: have})
		}
		missing[i].Latest, missing[i].Have = max(missing[i].Latest, s.Time), min(missing[i].Have, have)
	}
	return missing
}

// assumeSkips completes the skips of senders whose checkpoint an earlier release has moved. It may
// have skipped any change of another cluster's sender, up to the time of the checkpoint.
func (r *Receiver) assumeSkips(all sources) {
	for _, held := range all {
		if held.at.Relay.Checked == held.at.Time || !r.shares(held.id, &held.at) {
			continue
		}
		var skips []store.Skip
		for _, other := range all {
			if other.id.Cluster != held.id.Cluster && !other.at.Reached.Position.IsZero() &&
				other.at.Time < held.at.Time && r.shares(other.id, &other.at) {
				skip := store.Skip{Cluster: other.id.Cluster, Partition: other.id.Partition, Time: held.at.Time}
				skips = append(skips, skip)
			}
		}
		for _, skip := range held.at.Relay.Skips {
			skips = addSkip(skips, skip)
		}
		held.at.Relay.Skips = skips
	}
}

// closeSkips writes the rows of senders that have skips of a sender that is about to be forgotten.
// Afterwards nothing would show which of the changes have arrived. The batch must be a barrier.
func (r *Receiver) closeSkips(b *Batch, id store.SenderID) {
	concerned := func(s store.Skip) bool { return source{s.Cluster, s.Partition} == sourceOf(id) }
	for rowKey, held := range r.senders {
		if slices.ContainsFunc(held.at.Relay.Skips, concerned) {
			to := *held
			to.at.Relay.Skips = r.sources.open(held.at.Relay.Skips)
			r.moveRow(b, move{rowKey: rowKey, to: &to}, store.SenderChange(to.id, &to.at))
		}
	}
}
