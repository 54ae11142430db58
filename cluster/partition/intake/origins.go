package intake

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/store"
)

// This file keeps track of how far the changes of third clusters have come through each sender.

// Origins lists the clusters whose changes a partition takes, directly or through relays.
type Origins struct {
	// Time is the partition's hybrid clock when the list was made (ns). In a range, 0 means that the
	// writer has no list yet.
	Time int64
	// Wall is the partition's time for expiry then (ms), or 0 if it is unknown.
	Wall int64
	Of   []store.Origin
}

// learnOrigins updates a sender's origins from the list of a range that is in completely. listed is
// nil if an earlier release sent the range.
func (r *Receiver) learnOrigins(id store.SenderID, to *store.Relay, listed *Origins) {
	switch {
	case listed == nil:
		to.Reports, to.Origins = false, markGone(to.Origins)
	case listed.Time > to.AsOf:
		to.Reports, to.AsOf, to.Origins = true, listed.Time, r.mergeOrigins(id, to, listed.Of)
	default:
		to.Reports = true
	}
}

// mergeOrigins returns a sender's origins after it has listed them. An origin that isn't listed
// keeps its time, and holds nothing up. That includes one that the sender gets from here: otherwise
// two clusters would keep telling each other of a third one that has left.
func (r *Receiver) mergeOrigins(id store.SenderID, was *store.Relay, listed []store.Origin) []store.Origin {
	all := markGone(was.Origins)
	lacksAny := slices.ContainsFunc(was.Skips, func(s store.Skip) bool { return s.Synced })
	for _, o := range listed {
		if o.Cluster == r.opts.Cluster || o.Cluster == id.Cluster || slices.Contains(o.Via, r.opts.Cluster) {
			continue
		}
		i := slices.IndexFunc(all, func(known store.Origin) bool { return known.Cluster == o.Cluster })
		if i < 0 {
			i, all = len(all), append(all, store.Origin{})
		}
		if lacksAny || r.sends(o.Cluster) { // the sender has these changes, but they were skipped here
			o.Time, o.Gap = all[i].Time, all[i].Gap
		}
		all[i] = o
	}
	return all
}

// markGone returns a copy of origins in which all are gone.
func markGone(origins []store.Origin) []store.Origin {
	origins = slices.Clone(origins)
	for i := range origins {
		origins[i].Gone, origins[i].Via = true, nil
	}
	return origins
}

// relayAfterSync returns a sender's relay row after a full sync, which has brought everything that
// was skipped. at is the sender's state after the sync.
func (r *Receiver) relayAfterSync(id store.SenderID, at *store.Sender, sync *store.FullSync) store.Relay {
	to := store.Relay{Reports: at.Relay.Reports, AsOf: at.Time}
	for _, cluster := range slices.Sorted(maps.Keys(sync.Watermarks)) {
		if cluster == r.opts.Cluster || cluster == id.Cluster {
			continue
		}
		o := store.Origin{Cluster: cluster}
		if len(at.Regions) == 0 { // otherwise some rows are of an earlier snapshot
			o.Time, o.Gap = sync.Watermarks[cluster], sync.Gaps[cluster]
		}
		to.Origins = append(to.Origins, o)
	}
	return to
}

// origins returns the origins of this partition, as applied.
func (r *Receiver) origins() ([]store.Origin, error) {
	snap := r.core.Store().Snapshot()
	defer snap.Close()
	return snap.Origins(r.opts.Cut)
}

// unheard reports whether an origin has changes that no sender's row accounts for: they are relayed, or one of its
// partitions has yet to finish its first full sync.
func unheard(o store.Origin) bool { return !o.Gone && (len(o.Via) > 0 || o.Time == 0) }

// keepOrigins stores the origins' times before a sender is forgotten. Snapshots need them to tell
// which of a dead cluster's versions they include. The batch must be a barrier.
func (r *Receiver) keepOrigins(b *Batch) error {
	origins, err := r.origins()
	if err != nil {
		return err
	}
	r.writeForgotten(b, markGone(slices.DeleteFunc(origins, func(o store.Origin) bool { return o.Time <= 0 })))
	return nil
}

// dropForgotten removes the kept time of a cluster that returns, because it may bring other data
// under its old id. The batch must be a barrier.
func (r *Receiver) dropForgotten(b *Batch, cluster string) {
	others := slices.DeleteFunc(slices.Clone(r.forgotten), func(o store.Origin) bool { return o.Cluster == cluster })
	if len(others) < len(r.forgotten) {
		r.writeForgotten(b, others)
	}
}

// forgottenRowKey stands for the row of forgotten clusters among the rows in flight.
const forgottenRowKey = "f"

func (r *Receiver) writeForgotten(b *Batch, origins []store.Origin) {
	r.moveRow(b, move{rowKey: forgottenRowKey, forgotten: origins}, store.ForgottenChange(origins))
}
