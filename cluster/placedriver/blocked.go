package placedriver

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// heldUp returns the reasons of the steps that have failed or waited for others for an interval.
func (l *leader) heldUp(now time.Time) map[meta.PartitionID]string {
	all := map[meta.PartitionID]string{}
	for _, r := range l.steps() {
		if s := r.state.Load(); (s.err != "" || s.guarded) && now.Sub(s.moved) > l.opts.Interval {
			all[r.Partition] = cmp.Or(s.err, s.doing)
		}
	}
	return all
}

// blocked returns PartitionHealth.Blocked. found are the partition's findings.
func (v *verdict) blocked(id meta.PartitionID, found []health.Finding) string {
	planned, held := v.explained[id], v.settings.Held[id.String()]
	awaited := v.awaited(id)
	switch i := slices.IndexFunc(found, func(f health.Finding) bool { return f.Code == health.ReplicasDisagree }); {
	case planned.Text == "":
		return ""
	case planned.Stuck:
		return planned.Text
	case awaited != 0:
		return fmt.Sprintf("the replica on node %d is down, and no good one is removed until it is back or rebuilt",
			awaited)
	case v.heldUp[id] != "":
		return v.heldUp[id]
	case i >= 0:
		return found[i].Reason + ": " + found[i].Action
	case held != 0:
		return "its last step was cancelled or given up, and no other begins before " +
			time.Unix(0, held).UTC().Format(time.RFC3339)
	}
	return ""
}

// awaited returns a node that is away, and keeps a live node's replica of the partition from being drained; or 0.
func (v *verdict) awaited(id meta.PartitionID) (away meta.NodeID) {
	waits := false
	for _, node := range v.view.Partition(id).Placement.Nodes {
		_, draining := v.settings.Draining[node]
		live := v.named(node).Up
		if waits = waits || draining && live; !draining && !live {
			away = node
		}
	}
	if !waits {
		return 0
	}
	return away
}
