package growth

import (
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	unseenScripts = "keys that scripts use without declaring them"
	unseenPrimary = "the primary's clients: a standby sees only the keys that they change; " +
		"run the same growth there with --dry-run"
)

// spanning tells which commands in use a growth would break, and which ones the node can't know.
type spanning struct {
	o       *Options
	started time.Time
}

func (s spanning) describe(g *nodeapi.Growth, family []*replicas.Namespace, partitions uint32) {
	watched := time.Since(s.started)
	for _, ns := range family {
		if last := ns.Meta.LastGrowth(); last != nil {
			watched = min(watched, time.Since(time.Unix(0, last.Time)))
		}
		usage := s.o.Front.Spanning().Of(&ns.Config)
		g.Spanning = append(g.Spanning, usage.BrokenBy(partitions)...)
		if usage.Scripts.Load() {
			g.Unseen = append(g.Unseen, unseenScripts)
		}
	}
	standby := false
	for _, h := range s.o.held(family[0].Meta.Name) {
		g.Spanning = append(g.Spanning, h.Growth().Spanning(partitions)...)
		role, _ := h.Role() // a closed replica is an obstacle
		standby = standby || role.SyncerOnly
	}
	if standby {
		g.Unseen = append(g.Unseen, unseenPrimary)
	}
	g.WatchedSeconds = max(0, int64(watched.Seconds()))
}
