package syncer

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/changefeed/metrics"
)

// Metrics of this process. Metrics of changefeeds have the same names as on data nodes.
var (
	up          = metric.Desc("syncer_uptime_seconds", "Time since the process started")
	info        = metric.Desc("syncer_info", "1, with the clusters and the process's name", "source", "target", "name")
	sentBytes   = metric.Desc("syncer_sent_bytes_total", "Bytes sent to the target by the sinks that are open, as they went out")
	plainBytes  = metric.Desc("syncer_sent_content_bytes_total", "Bytes of these before compression")
	fullSyncing = metric.Desc("syncer_full_sync", "1 while the state of a partition is on its way to the target", "partition")
	fullKeys    = metric.Desc("syncer_full_sync_keys", "Keys of these read so far", "partition")
	fullTotal   = metric.Desc("syncer_full_sync_keys_expected", "About how many there are", "partition")
	targetLag   = metric.Desc("syncer_target_lag_seconds", "How far a partition of the target is behind what was read of one of the source", "partition", "target")
	applied     = metric.Desc("syncer_applied_mutations_total", "Mutations that a partition of the target took, since the claim", "partition", "target")
	skipped     = metric.Desc("syncer_skipped_mutations_total", "Mutations that it had already", "partition", "target")
	conflicts   = metric.Desc("syncer_conflicts_total", "Mutations that got a row in its conflict log", "partition", "target")
	retries     = metric.Desc("syncer_target_retries_total", "Calls that were repeated", "partition", "target")
	latencyDesc = metric.Desc("syncer_event_age_seconds", "Age of events: received from the source, written to the target", "at")
)

// Describe implements prometheus.Collector. It sends no descriptions, so that Prometheus accepts a
// set of metrics that changes with the partitions.
func (*Syncer) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *Syncer) Collect(to chan<- prometheus.Metric) {
	out := metric.Scrape(to)
	out.Gauge(up, time.Since(s.began).Seconds())
	out.Gauge(info, 1, s.sourceID, s.targetID, s.o.Name)
	wire, plain := s.sent()
	out.Counter(sentBytes, wire)
	out.Counter(plainBytes, plain)
	metrics.Memory(out, s.memory())
	for _, p := range s.Partitions() {
		metrics.Running(out, &p.Running)
		s.partitionMetrics(&p, out)
	}
	out.Histogram(latencyDesc, &s.sinks.received, "received")
	out.Histogram(latencyDesc, &s.sinks.written, "written")
}

func (s *Syncer) partitionMetrics(p *Partition, out metric.Scrape) {
	name := p.Name()
	if f := p.FullSync; f != nil {
		out.Gauge(fullSyncing, 1, name)
		out.Gauge(fullKeys, float64(f.Keys), name)
		out.Gauge(fullTotal, float64(f.TotalKeys), name)
	} else {
		out.Gauge(fullSyncing, 0, name)
	}
	if p.Target == nil {
		return
	}
	for _, t := range p.Target.Targets {
		to := fmt.Sprint(t.Partition)
		out.Gauge(targetLag, t.LagSeconds, name, to)
		out.Counter(applied, t.Applied, name, to)
		out.Counter(skipped, t.Skipped, name, to)
		out.Counter(conflicts, t.Conflicts, name, to)
		out.Counter(retries, t.Retries, name, to)
	}
}
