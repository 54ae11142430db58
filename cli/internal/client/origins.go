package client

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Origins returns the clusters whose changes a partition takes, directly or through relays. Nodes of
// an earlier release know only the direct ones.
func Origins(p *replaypb.PlacesResponse) []*replaypb.Origin {
	if p.Origins != nil {
		return p.Origins.Origins
	}
	times := map[string]int64{}
	for _, s := range p.Senders {
		id := s.Sender.GetCluster()
		if before, ok := times[id]; !ok || s.Time < before {
			times[id] = s.Time
		}
	}
	var all []*replaypb.Origin
	for _, id := range slices.Sorted(maps.Keys(times)) {
		all = append(all, &replaypb.Origin{Cluster: id, Time: times[id]})
	}
	return all
}

// Relayed returns the clusters whose changes reach a namespace only through relays, in the order of
// their ids. Each has the lowest time of all partitions, which is 0 if one doesn't know the cluster.
func Relayed(places []*replaypb.PlacesResponse) (all []*replaypb.Origin) {
	least, listed := map[string]*replaypb.Origin{}, map[string]int{}
	for _, p := range places {
		for _, o := range Origins(p) {
			if len(o.Via) == 0 {
				continue
			}
			if listed[o.Cluster]++; least[o.Cluster] == nil || o.Time < least[o.Cluster].Time {
				least[o.Cluster] = &replaypb.Origin{Cluster: o.Cluster, Time: o.Time, Via: o.Via}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(least)) {
		if listed[id] < len(places) {
			least[id].Time = 0
		}
		all = append(all, least[id])
	}
	return all
}

// Skipped describes changes that a namespace lacks although a relay has sent them. It waits for them
// to come from their origin.
type Skipped struct {
	Origin, Relay string
	// The origin's changes are there up to Have, and the last skipped one is of Latest (ns since 1970).
	Have, Latest int64
	// Syncs: the namespace has asked the relay for a full sync, which brings them.
	Syncs bool
}

// SkippedIn sums up the skipped changes of a namespace's partitions, by origin and relay.
func SkippedIn(places []*replaypb.PlacesResponse) (all []Skipped) {
	for _, p := range places {
		for _, s := range p.Senders {
			for _, m := range s.Missing {
				relay := s.Sender.GetCluster()
				i := slices.IndexFunc(all, func(k Skipped) bool { return k.Origin == m.Cluster && k.Relay == relay })
				if i < 0 {
					i, all = len(all), append(all, Skipped{Origin: m.Cluster, Relay: relay, Have: m.Have, Syncs: true})
				}
				k := &all[i]
				k.Have, k.Latest, k.Syncs = min(k.Have, m.Have), max(k.Latest, m.Latest), k.Syncs && s.NeedsSync != ""
			}
		}
	}
	return all
}
