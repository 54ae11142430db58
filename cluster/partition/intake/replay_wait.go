package intake

import (
	"bytes"
	"errors"
	"math"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// dependencyWait records that a change waits for an earlier change of another cluster.
type dependencyWait struct {
	since time.Time
	upTo  int64  // time of the missing change
	key   []byte // its key
}

// reached returns the time up to which a cluster's changes of the current key are here. If they
// don't come directly, relays bring them in order. Then, or if the wait for the cluster has lasted
// long enough, that is the maximum time, so that nothing waits for it.
func (p *replaying) reached(n event.ClusterNumber) int64 {
	r := p.r
	cluster := r.clusters.names.ID(n)
	switch waited := r.patience[cluster]; {
	case waited.since.IsZero():
	case r.reachedFor(cluster, waited.key) >= waited.upTo:
		delete(r.patience, cluster)
	case r.opts.Clock().Sub(waited.since).Abs() >= r.opts.Replication.Patience:
		return math.MaxInt64
	}
	return r.reachedFor(cluster, p.key)
}

// reachedFor returns the time of the cluster's sender that has a key. It returns the maximum time
// if that sender has no checkpoint here.
func (r *Receiver) reachedFor(cluster string, key []byte) int64 {
	for _, held := range r.senders {
		if held.id.Cluster == cluster && !held.at.Reached.Position.IsZero() && held.has(key) {
			return held.at.Time
		}
	}
	return math.MaxInt64
}

// reachedOf returns the minimum time of a cluster's senders that share keys with this partition.
func (r *Receiver) reachedOf(cluster string) int64 {
	least := int64(math.MaxInt64)
	for _, held := range r.senders {
		if held.id.Cluster == cluster && r.shares(held.id, &held.at) {
			least = min(least, held.at.Time)
		}
	}
	return least
}

// sends reports whether a cluster's own changes come through senders of its own that have a
// checkpoint here.
func (r *Receiver) sends(cluster string) bool {
	sends, known := r.sending[cluster]
	if known {
		return sends
	}
	for _, held := range r.senders {
		sends = sends || held.id.Cluster == cluster && !held.at.Reached.Position.IsZero() && r.shares(held.id, &held.at)
	}
	if r.sending == nil {
		r.sending = make(map[string]bool)
	}
	r.sending[cluster] = sends
	return sends
}

// wait refuses a range because a decision needs a change that isn't here, and starts to measure the
// wait.
func (r *Receiver) wait(at *store.Sender, d *conflict.Decision, key []byte) error {
	for i := range d.Outcomes {
		o := &d.Outcomes[i]
		if o.Action != conflict.Wait {
			continue
		}
		cluster := r.clusters.names.ID(o.Prev.Cluster)
		if _, waits := r.patience[cluster]; !waits {
			if r.patience == nil {
				r.patience = make(map[string]dependencyWait)
			}
			r.patience[cluster] = dependencyWait{since: r.opts.Clock(), upTo: o.Prev.Time, key: bytes.Clone(key)}
		}
		return refusal(RefusedWaits, at, "it builds upon a change that %s made at %d, of which the changes are here up to %d", cluster, o.Prev.Time, r.reachedFor(cluster, key))
	}
	return nil
}

// partialList is a list that lacks parts, and since when a sender's change has waited for them.
type partialList struct {
	version event.Version
	count   uint64
	since   time.Time
}

// awaitsParts reports whether the decided change has to wait for the rest of its list, which a full
// sync brings in another way. The wait ends if no part comes for Patience.
func (p *replaying) awaitsParts() bool {
	r, o := p.r, &p.d.Outcomes[0]
	if o.Action != conflict.Diverge || o.Reason != conflict.NotPrev || o.Register != conflict.RegisterKey ||
		o.Prev != o.Stored || !p.st.Exists || !p.st.Diverged.IsZero() {
		return false
	}
	id, now := source{p.source.Cluster, p.source.Partition}, r.opts.Clock()
	if was := r.partial[id]; was.version != o.Stored || was.count != p.st.Count {
		r.partial[id] = partialList{o.Stored, p.st.Count, now}
	}
	return now.Sub(r.partial[id].since).Abs() < r.opts.Replication.Patience
}

// waits reports whether an error is the refusal of wait.
func waits(err error) bool {
	refused, ok := errors.AsType[*ReplayError](err)
	return ok && refused.Refusal == RefusedWaits
}
