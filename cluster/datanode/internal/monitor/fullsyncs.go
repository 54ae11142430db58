package monitor

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// lookAtFullSyncs returns each namespace's oldest unfinished full sync, among the partitions that are led here.
func lookAtFullSyncs(t *replicas.Table) []health.FullSync {
	oldest := map[string]health.FullSync{}
	for ns, r := range t.All {
		if ns.Config.Deleted || !r.Leading() {
			continue
		}
		home := database.Home(ns.Config.Name, ns.Config.Database)
		for source, rec := range r.SyncRecords().Applied() {
			one := health.FullSync{Namespace: home, Source: source, Began: time.Unix(0, rec.Began)}
			if other, ok := oldest[one.Namespace]; rec.Torn() && (!ok || one.Began.Before(other.Began)) {
				oldest[one.Namespace] = one
			}
		}
	}
	return slices.Collect(maps.Values(oldest))
}
