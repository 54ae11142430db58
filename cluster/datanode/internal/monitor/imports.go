package monitor

import (
	"encoding/json"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

var (
	importKeys    = metric.Desc("import_remaining_keys", "Keys of an import's first copy that aren't loaded", "namespace")
	importBytes   = metric.Desc("import_lag_bytes", "Bytes of the source's stream that an import lacks", "namespace")
	importSeconds = metric.Desc("import_lag_seconds", "Age of the oldest command that an import lacks", "namespace")
	importSilent  = metric.Desc("import_silent_seconds", "Time since the importer's last report", "namespace")
)

// lookAtImports returns the reports that importers have stored in the first partitions that are led here.
func lookAtImports(t *replicas.Table) (all []health.Import) {
	for ns, r := range t.All {
		if r.Partition() != 0 || ns.Config.Database != 0 || ns.Config.Deleted || !r.Leading() {
			continue
		}
		if mark := r.Import().Mark(); mark.Owner != 0 {
			one := health.Import{Namespace: ns.Config.Name}
			if err := json.Unmarshal(mark.Status, &one); err != nil {
				one.Problem = "its report can't be read: " + err.Error()
			}
			all = append(all, one)
		}
	}
	return all
}

func importHealth(p *health.Picture, out metric.Scrape) {
	for _, i := range p.Imports {
		out.Gauge(importKeys, float64(i.KeysLeft), i.Namespace)
		out.Gauge(importBytes, float64(i.LagBytes), i.Namespace)
		out.Gauge(importSeconds, i.LagSeconds, i.Namespace)
		out.Gauge(importSilent, max(p.Now.Sub(i.Reported).Seconds(), 0), i.Namespace)
	}
}
