package contents

import (
	"maps"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
)

// addOrigins notes up to which time each partition has the changes of each other cluster, whichever
// way they came, and also if that cluster is forgotten.
func (r *Reach) addOrigins(places []*replaypb.PlacesResponse) {
	r.origins, r.skipped = map[string][]int64{}, client.SkippedIn(places)
	for number, p := range places {
		for _, o := range slices.Concat(client.Origins(p), p.Forgotten) {
			if r.origins[o.Cluster] == nil {
				r.origins[o.Cluster] = make([]int64, len(places))
			}
			r.origins[o.Cluster][number] = o.Time
		}
	}
}

// Origins returns the clusters whose changes come or came, directly or through relays.
func (r *Reach) Origins() []string { return slices.Sorted(maps.Keys(r.origins)) }

// Includes reports whether a version of a key is certain to have come.
func (r *Reach) Includes(key []byte, v Version) bool {
	times := r.origins[v.Cluster]
	return times != nil && v.Time <= times[r.cut.PartitionOf(key)]
}

// Until returns the time (ns) up to which all changes of some clusters have come.
func (r *Reach) Until(clusters []string) int64 {
	least := int64(math.MaxInt64)
	for _, id := range clusters {
		if r.origins[id] == nil {
			return 0
		}
		least = min(least, slices.Min(r.origins[id]))
	}
	return least
}

// Skipped returns the clusters of which a relay has sent changes that were skipped and are missing.
func (r *Reach) Skipped(relay string) (origins []string) {
	for _, s := range r.skipped {
		if s.Relay == relay {
			origins = append(origins, s.Origin)
		}
	}
	return origins
}
