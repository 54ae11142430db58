package store

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// ClusterWatermarks returns a watermark for each cluster, by cluster id: the time (ns) up to which the
// snapshot has everything that the cluster made. So this state is later than any version of that
// cluster at or below its watermark. cut says how this partition's namespace is partitioned.
//
// The watermark of this partition's own cluster is its clock. The others are those of Origins, if
// they are above 0.
//
// For a cluster that was rebuilt, this one included, gaps has the span of time from which the state
// may lack changes.
func (n *Snapshot) ClusterWatermarks(cut Partitioning) (horizons map[string]int64, gaps map[string]event.Gap, err error) {
	state, err := n.State()
	if err != nil {
		return nil, nil, err
	}
	own, err := readIdentity(n.reader)
	if err != nil {
		return nil, nil, err
	}
	origins, past, err := n.origins(cut, own)
	if err != nil {
		return nil, nil, err
	}
	horizons, gaps = make(map[string]int64, 1+len(origins)), make(map[string]event.Gap)
	for _, o := range origins {
		if o.Time <= 0 {
			continue
		}
		if horizons[o.Cluster] = o.Time; o.Gap != (event.Gap{}) {
			gaps[o.Cluster] = o.Gap
		}
	}
	horizons[own.Cluster] = state.Clock
	if state.Born > 0 {
		gaps[own.Cluster] = event.Gap{After: past, Before: state.Born}
	}
	return horizons, gaps, nil
}

// Origins returns the other clusters whose changes come to this partition, or came, in the order of
// their ids. cut says how this partition's namespace is partitioned.
//
// Each cluster with senders here is a way for its own changes, and for those that it relays. The
// time of a way is the minimum over the cluster's partitions that can share keys with this one. It
// is 0 as long as one of them is unknown or hasn't completed its first full sync. The time of an
// origin is the maximum over its ways.
func (n *Snapshot) Origins(cut Partitioning) ([]Origin, error) {
	own, err := readIdentity(n.reader)
	if err != nil {
		return nil, err
	}
	origins, _, err := n.origins(cut, own)
	return origins, err
}

// origins is Origins. past is the time up to which the writes of the own cluster's earlier
// histories have come back.
func (n *Snapshot) origins(cut Partitioning, own Identity) (origins []Origin, past int64, err error) {
	ways, err := n.ways(cut, own.Partition)
	if err != nil {
		return nil, 0, err
	}
	forgotten, err := readRelay(n.reader, nil)
	if err != nil {
		return nil, 0, err
	}
	best := make(map[string]Origin)
	for _, w := range ways {
		o := Origin{Cluster: w.cluster, Gap: w.gap}
		if w.complete() {
			o.Time, past = w.watermark, max(past, w.past)
		}
		if other, ok := best[w.cluster]; ok { // two namespaces of one cluster
			o.Time, o.Gap = min(o.Time, other.Time), o.Gap.Join(other.Gap)
		}
		best[w.cluster] = o
	}
	direct := maps.Clone(best)
	for _, w := range ways {
		for _, o := range w.relayed() {
			// A cluster that returns may bring other data under its old id.
			if _, returned := direct[o.Cluster]; !o.Gone || !returned {
				addWay(best, o)
			}
		}
	}
	for _, o := range forgotten.Origins {
		addWay(best, o)
	}
	for _, cluster := range slices.Sorted(maps.Keys(best)) {
		origins = append(origins, best[cluster])
	}
	return origins, past, nil
}

// addWay merges one way of an origin into the best of its ways so far.
func addWay(best map[string]Origin, o Origin) {
	if other, ok := best[o.Cluster]; ok {
		o.Time, o.Gap = max(o.Time, other.Time), o.Gap.Join(other.Gap)
		o.takeShorter(&other)
	}
	best[o.Cluster] = o
}

// takeShorter gives o the other one's relays if that way is in use and isn't longer.
func (o *Origin) takeShorter(other *Origin) {
	if !other.Gone && (o.Gone || len(other.Via) <= len(o.Via)) {
		o.Via, o.Gone = other.Via, false
	}
}

// ways returns the progress of each namespace that has senders here, in the order of their ids.
func (n *Snapshot) ways(cut Partitioning, partition uint32) (ways []*clusterProgress, err error) {
	err = n.Senders(func(id SenderID, at Sender) bool { // in the order of partitions
		all := cut.Sharing(partition, at.Partitioning())
		if _, shares := all.Index(id.Partition); !shares && all.Count > 0 {
			return true // this partition can't hold any of its keys
		}
		if last := len(ways) - 1; last < 0 || ways[last].cluster != id.Cluster || ways[last].namespace != id.Namespace {
			ways = append(ways, &clusterProgress{
				cluster: id.Cluster, namespace: id.Namespace, watermark: at.Time, past: at.RecoveredUntil,
				cut: at.Partitioning(), all: all, origins: make(map[string]Origin), listed: make(map[string]uint32),
			})
		}
		ways[len(ways)-1].add(id.Partition, &at)
		return true
	})
	return ways, err
}

// clusterProgress describes how far the changes of another cluster's namespace are applied here.
type clusterProgress struct {
	cluster, namespace string

	watermark int64
	past      int64     // the minimum of Sender.RecoveredUntil
	gap       event.Gap // all senders' gaps joined
	cut       Partitioning
	all       Numbers // its partitions that can share keys with this one
	known     uint32  // number of these that are known, from the first one on
	mixed     bool    // the namespace was recreated with another cut, and rows of both exist
	// origins has the minimum for each cluster that the senders relay. listed counts the senders
	// that name it.
	origins map[string]Origin
	listed  map[string]uint32
}

func (r *clusterProgress) add(number uint32, at *Sender) {
	switch {
	case at.Partitioning() != r.cut:
		r.mixed = true
	case r.known < r.all.Count && number == r.all.At(r.known) && !at.Reached.Position.IsZero():
		r.known++
		r.watermark, r.past, r.gap = min(r.watermark, at.Time), min(r.past, at.RecoveredUntil), r.gap.Join(at.Gap)
	}
	for _, o := range at.Relay.Origins {
		if other, ok := r.origins[o.Cluster]; ok {
			o.Time, o.Gap = min(o.Time, other.Time), o.Gap.Join(other.Gap)
			o.takeShorter(&other)
		}
		r.origins[o.Cluster] = o
		r.listed[o.Cluster]++
	}
}

func (r *clusterProgress) complete() bool { return !r.mixed && r.known == r.all.Count && r.known > 0 }

// relayed returns how far the changes of third clusters have come this way.
func (r *clusterProgress) relayed() (origins []Origin) {
	for _, o := range r.origins {
		if !r.complete() || r.listed[o.Cluster] < r.all.Count {
			o.Time = 0
		}
		o.Via = append(slices.Clip(o.Via), r.cluster)
		origins = append(origins, o)
	}
	return origins
}
