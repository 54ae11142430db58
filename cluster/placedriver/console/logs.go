package console

import (
	"time"

	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// logReach returns how far back the logs of some namespaces reach. Partitions without an answer count as unknown.
func logReach(c *Console, v *visit, family []string) (all []standing.Reach) {
	logs := map[string][]standing.ReplicaLog{}
	take := func(_ meta.NodeID, s nodeapi.Stats) {
		for _, p := range s.Stats.Partitions {
			l := standing.ReplicaLog{Whole: p.Log.Oldest == event.Position{}.String(), Consumers: p.HeldFor()}
			if p.Log.OldestTime != 0 {
				l.Oldest = time.Unix(p.Log.OldestTime, 0)
			}
			logs[p.Name] = append(logs[p.Name], l)
		}
	}
	askAll(v.Context(), c, v, "/stats?top_n=false&leader_only=false", fromJSON[nodeapi.Stats], take)
	for _, name := range family {
		var partitions [][]standing.ReplicaLog
		for _, p := range v.view.Namespaces[name].Partitions {
			partitions = append(partitions, logs[p.Placement.Partition.String()])
		}
		all = append(all, standing.ReachOf(name, partitions, time.Now()))
	}
	return all
}
