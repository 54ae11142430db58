package placedriver

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// metrics serves /metrics. The figures are those of /cluster/health.
func (d *Driver) metrics() http.Handler {
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cluster := prometheus.NewRegistry()
		cluster.MustRegister(d.gauges(r.Context()))
		promhttp.HandlerFor(prometheus.Gatherers{process, cluster}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// gauges are the metrics of one scrape.
type gauges []prometheus.Metric

// Describe implements prometheus.Collector. It describes nothing, because the set of metrics changes.
func (gauges) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (g gauges) Collect(out chan<- prometheus.Metric) {
	for _, m := range g {
		out <- m
	}
}

func (g *gauges) add(name, help string, value int64, labels prometheus.Labels) {
	d := prometheus.NewDesc("zankv_placedriver_"+name, help, nil, labels)
	*g = append(*g, prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value)))
}

func (g *gauges) flag(name, help string, is bool) {
	value := int64(0)
	if is {
		value = 1
	}
	g.add(name, help, value, nil)
}

// gauges leaves out the figures of the cluster if this driver doesn't know them.
func (d *Driver) gauges(ctx context.Context) (g gauges) {
	g.flag("leader", "1 if this placement driver is the elected one", d.leading.Load() != nil)
	g.certificates(d.gate.Certificate(), d.gate.Lifetimes())
	if d.opts.LearnerRole != "" {
		return g
	}
	now, err := d.verdict(ctx)
	if g.flag("cluster_known", "1 if this placement driver has read the cluster's metadata", err == nil); err != nil {
		return g
	}
	h := now.health()
	g.flag("stable", "1 if nothing is wrong and nothing moves", h.Stable)
	g.flag("balance", "1 if balancing is switched on", now.settings.Balance)
	g.flag("upgrading", "1 if moves are suspended for an upgrade", now.settings.Upgrading)
	g.add("stable_nodes", "Data nodes that the cluster normally has", int64(now.settings.StableNodes), nil)
	g.findings(now.own)
	g.nodes(h)
	g.namespaces(h)
	steps := map[placement.Kind]int64{placement.Move: 0, placement.Add: 0, placement.Remove: 0, placement.HandOver: 0}
	for _, step := range now.running {
		steps[step.Kind]++
	}
	for kind, n := range steps {
		g.add("steps", "Steps under way", n, prometheus.Labels{"kind": strings.ReplaceAll(string(kind), " ", "_")})
	}
	return g
}

// findings adds the driver's own findings under the name that the nodes use. So the alerts also fire
// when no node is left to show them.
func (g *gauges) findings(own *health.Report) {
	d := prometheus.NewDesc("zankv_health_finding", "1 for each finding of this placement driver",
		[]string{"code", "severity", "partition", "node"}, nil)
	for _, f := range own.Findings {
		node := ""
		if f.Node != 0 {
			node = strconv.FormatUint(f.Node, 10)
		}
		*g = append(*g, prometheus.MustNewConstMetric(d, prometheus.GaugeValue, 1,
			string(f.Code), string(f.Severity), f.Partition, node))
	}
}

func (g *gauges) nodes(h *Health) {
	states := map[string]int64{"ok": 0, "silent": 0, "away": 0, "draining": 0, "empty": 0}
	live := int64(0)
	for _, n := range h.Nodes {
		if states[n.State]++; n.Live {
			live++
		}
		node := prometheus.Labels{"node": strconv.FormatUint(uint64(n.ID), 10)}
		g.add("node_replicas", "Replicas that are placed on a data node", int64(n.Replicas), node)
		g.add("node_leaders", "Partitions that a data node leads", int64(n.Leaders), node)
	}
	g.add("live_nodes", "Data nodes that are registered in etcd", live, nil)
	for state, n := range states {
		g.add("nodes", "Data nodes in a state", n, prometheus.Labels{"state": state})
	}
}

func (g *gauges) namespaces(h *Health) {
	for _, ns := range h.Namespaces {
		name := prometheus.Labels{"namespace": ns.Name}
		g.add("partitions", "Partitions of a namespace", int64(ns.Partitions), name)
		g.add("partitions_without_leader", "Partitions whose leader doesn't answer", int64(ns.Partitions-ns.Led), name)
		g.add("partitions_unhealthy", "Partitions without a leader or a quorum, or with a finding",
			int64(ns.Partitions-ns.Well), name)
		g.add("namespace_bytes", "Files and memtables of one replica of each partition", ns.Bytes, name)
		s := cmp.Or(ns.Growth, &growth.Status{})
		g.add("growth_partitions", "Partitions that a namespace is growing to, or 0", int64(s.To), name)
		g.add("growth_percent", "Share of a growing namespace that is copied and compared", int64(100*s.Progress), name)
		g.add("growth_obstacles", "Obstacles that a growth waits for", int64(len(s.Obstacles)), name)
	}
}
