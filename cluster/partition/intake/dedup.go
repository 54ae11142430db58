package intake

import (
	"bytes"
	"hash/maphash"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// This file recognizes a change that has already come in another way: through another relay, or in
// a snapshot. If its key was written since, such a copy would look like a conflict.

func fromFullSync(m *event.Mutation) bool { return m.Command == conflict.TakeoverCommand }

// decideOnce decides a mutation and writes the result.
func (c *rangeCall) decideOnce(p *replaying, at *store.Sender, m *event.Mutation) error {
	r := c.r
	p.env.Unseen = m.Origin != nil && m.Version.Time <= p.env.Watermark && c.unseen(m)
	for again := true; again; again = p.d.Again {
		if err := p.decideMutation(m); err != nil {
			return err
		}
		if p.d.Action == conflict.Wait {
			return r.wait(at, &p.d, m.Key)
		}
		if p.awaitsParts() {
			return refusal(RefusedWaits, at, "it changes key %q, whose full sync isn't done", clipKey(m.Key))
		}
		c.noteLateChange(p, m)
		if err := p.write(m); err != nil {
			return err
		}
	}
	if m.Origin != nil && r.severalWays() {
		p.taken = append(p.taken, r.recent.hash(m.Key, m.Version))
	}
	return nil
}

// unseen reports whether the watermark couldn't wait for a relayed mutation, because its origin
// wasn't known here yet. A full sync would take it, too.
func (c *rangeCall) unseen(m *event.Mutation) bool {
	return c.rng.Origins != nil && m.Version.Time > c.r.opts.Clock().Add(-c.r.opts.Replication.TombstoneTTL).UnixNano()
}

// has reports whether a version of the current key was here before this sender brought it.
func (p *replaying) has(v event.Version) bool {
	return p.r.cameBefore(store.SenderID{Cluster: p.source.Cluster}, p.key, v)
}

// gapOf returns the time between the histories of a cluster that was rebuilt.
func (r *Receiver) gapOf(n event.ClusterNumber) (gap event.Gap) {
	if n == r.clusters.Self {
		return event.Gap{Before: r.core.Store().State().Born}
	}
	cluster := r.clusters.names.ID(n)
	for _, held := range r.senders {
		if held.id.Cluster == cluster {
			gap = gap.Join(held.at.Gap)
		}
		for i := range held.at.Relay.Origins {
			if o := &held.at.Relay.Origins[i]; o.Cluster == cluster {
				gap = gap.Join(o.Gap)
			}
		}
	}
	return gap
}

// cameBefore reports whether a version of a key was made here, or has come from another cluster
// than the sender's.
func (r *Receiver) cameBefore(id store.SenderID, key []byte, v event.Version) bool {
	if v.Cluster == r.clusters.Self {
		return v.Time >= r.core.Store().State().Born
	}
	if from, ok := r.recent.from(key, v); ok && from != id.Cluster {
		return true
	}
	cluster := r.clusters.names.ID(v.Cluster)
	for _, held := range r.senders {
		if held.id.Cluster != id.Cluster && r.brought(held, key, cluster, v.Time) {
			return true
		}
	}
	return slices.ContainsFunc(r.forgotten, func(o store.Origin) bool { return o.Cluster == cluster && o.Has(v.Time) })
}

// brought reports whether a sender has brought the change that a cluster made to a key at a time.
func (r *Receiver) brought(held *knownSender, key []byte, cluster string, time int64) bool {
	at := &held.at
	if !held.has(key) {
		return false
	}
	region, inRegion := at.RegionOf(key)
	if sync := at.Sync; sync != nil && !inRegion && syncedKey(sync, key) &&
		time <= sync.Watermarks[cluster] && !sync.Gaps[cluster].Has(time) {
		return true
	}
	if cluster != held.id.Cluster {
		return r.relayed(at, cluster, time)
	}
	return (time <= at.Time || inRegion && time <= region.Time) && !at.Gap.Has(time)
}

// relayed reports whether a third cluster's changes up to a time have come through a sender.
func (r *Receiver) relayed(at *store.Sender, cluster string, time int64) bool {
	return slices.ContainsFunc(at.Relay.Origins, func(o store.Origin) bool {
		return o.Cluster == cluster && o.Has(time) && (!o.Gone || !r.sends(cluster))
	})
}

// syncedKey reports whether a full sync has come to a key.
func syncedKey(sync *store.FullSync, key []byte) bool {
	if len(sync.Through) > 0 && bytes.Compare(key, sync.Through) <= 0 {
		return true
	}
	if len(sync.Within) == 0 {
		return false
	}
	within, err := parseWithin(sync.Within)
	return err == nil && bytes.Equal(within.key, key)
}

// severalWays reports whether more than one cluster has senders here.
func (r *Receiver) severalWays() bool { return len(r.senderCounts) > 1 }

const (
	// A generation of recentChanges ends at this size or age.
	recentSize = 1 << 14
	recentAge  = 2 * time.Minute
)

// recentChanges remembers the last relayed changes, and the cluster that brought each. It bridges
// the seconds until that cluster's list of origins covers them.
type recentChanges struct {
	seed     maphash.Seed
	new, old map[uint64]string
	since    time.Time // when new began
}

func (c *recentChanges) hash(key []byte, v event.Version) uint64 {
	return maphash.Bytes(c.seed, key) ^ maphash.Comparable(c.seed, v)
}

func (c *recentChanges) from(key []byte, v event.Version) (cluster string, ok bool) {
	h := c.hash(key, v)
	if cluster, ok = c.old[h]; !ok {
		cluster, ok = c.new[h]
	}
	return cluster, ok
}

func (c *recentChanges) add(hashes []uint64, cluster string) {
	for _, h := range hashes {
		if len(c.new) >= recentSize {
			c.old, c.new = c.new, nil
		}
		if c.new == nil {
			c.new = make(map[uint64]string)
		}
		if _, known := c.new[h]; !known {
			c.new[h] = cluster
		}
	}
}

// age ends the current generation if it is old.
func (c *recentChanges) age(now time.Time) {
	if now.Sub(c.since) >= recentAge {
		c.old, c.new, c.since = c.new, nil, now
	}
}

// had reports whether a version in a snapshot's row of the current key was here before, as far as
// third clusters show it.
func (c *chunkCall) had(v event.Version) bool {
	r, stored := c.r, c.st.Version
	if v.Cluster == r.clusters.Self || v.Cluster == 0 {
		return false
	}
	cluster := r.clusters.names.ID(v.Cluster)
	if stored.Cluster == v.Cluster && v.Time <= stored.Time && c.head().Version.Time < stored.Time &&
		v.Time >= r.gapOf(v.Cluster).Before {
		return true // a cluster's changes of one key come in order
	}
	return r.relayed(&r.senders[c.rowKey].at, cluster, v.Time) || r.cameBefore(c.chunk.Sender, c.at.key, v)
}

// follows reports whether the sender's cluster has a stored version or will get it from its writer,
// although it takes no changes from here directly.
func (c *chunkCall) follows(v event.Version) bool {
	r, sync := c.r, c.r.senders[c.rowKey].at.Sync
	cluster := r.clusters.names.ID(v.Cluster)
	if sync.Watermarks[cluster] == 0 || sync.Gaps[cluster].Has(v.Time) {
		return false
	}
	if v.Cluster == r.clusters.Self {
		return c.relays
	}
	return slices.ContainsFunc(c.origins, func(o store.Origin) bool { return o.Cluster == cluster && !o.Gone })
}
