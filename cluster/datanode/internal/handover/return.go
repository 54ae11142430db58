package handover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// returning remembers, for the partitions that another node should lead, since when that node has been
// ready, and when it failed to take over.
type returning struct {
	ready, failed map[meta.PartitionID]time.Time
}

// returnAfterFailure is how many pauses a partition stays here after its preferred leader failed to take
// it over. Such an attempt stops its writes for an election timeout.
const returnAfterFailure = 60

// ReturnLeaderships gives partitions back to their preferred leaders until ctx ends.
func (h *Mover) ReturnLeaderships(ctx context.Context) error {
	switch {
	case h.LeaderReturn == InWaves:
		h.returnInWaves(ctx)
	case h.LeaderReturn > 0:
		h.returnSingly(ctx)
	}
	return nil
}

// mayReturn reports whether a partition is better off at its preferred leader, if that one is ready.
func (h *Mover) mayReturn(l *Leadership) bool {
	to := l.Placement.Nodes[0]
	// If the replicas differ, the preferred leader may be the odd one.
	return h.hopeful(l, to) && h.compare(l, to, h.ID) <= 0 && !h.Differs(l.Placement.Partition.String())
}

// returnSingly gives one partition back after each pause.
func (h *Mover) returnSingly(ctx context.Context) {
	r := returning{map[meta.PartitionID]time.Time{}, map[meta.PartitionID]time.Time{}}
	for wait.For(ctx, h.LeaderReturn) == nil {
		l := r.choose(h, h.Leaderships(ctx), time.Now())
		if l == nil {
			continue
		}
		id, to := l.Placement.Partition, l.Placement.Nodes[0]
		delete(r.ready, id)
		if !h.Transfer(ctx, l, to) {
			r.failed[id] = time.Now()
			continue
		}
		h.Logger.Info("gave a partition back to its preferred leader", "partition", id.String(), "node", to)
	}
}

// choose returns the leadership whose preferred leader has been ready for longest, and for at least a
// pause. It returns nil if there is none.
func (r *returning) choose(h *Mover, led []Leadership, now time.Time) *Leadership {
	since := map[meta.PartitionID]time.Time{}
	var able []*Leadership
	for i := range led {
		l := &led[i]
		id := l.Placement.Partition
		if !h.mayReturn(l) || !h.Ready(l, l.Placement.Nodes[0]) ||
			now.Sub(r.failed[id]) < returnAfterFailure*h.LeaderReturn {
			continue
		}
		if since[id] = now; !r.ready[id].IsZero() {
			since[id] = r.ready[id]
			able = append(able, l)
		}
	}
	r.ready = since
	if len(able) == 0 {
		return nil
	}
	return slices.MinFunc(able, func(a, b *Leadership) int {
		return cmp.Or(since[a.Placement.Partition].Compare(since[b.Placement.Partition]),
			a.Placement.Partition.Compare(b.Placement.Partition))
	})
}
