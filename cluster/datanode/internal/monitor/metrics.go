package monitor

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/wal"
)

// metrics serves /metrics. Figures are collected on request, so that they cost the hot path
// nothing. With ?brief=true the answer's size doesn't depend on the number of partitions.
func (st *Stats) metrics() http.Handler {
	serve := func(own ...prometheus.Collector) http.Handler {
		r := prometheus.NewRegistry()
		r.MustRegister(append(own, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))...)
		return promhttp.HandlerFor(r, promhttp.HandlerOpts{})
	}
	all := serve(collectors.NewGoCollector(), metric.Collectors{st.Collect})
	brief := serve(metric.Collectors{st.Health.collectDisk, st.collectFrontEnd}) // the console plots these
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("brief") == "true" {
			brief.ServeHTTP(w, r)
		} else {
			all.ServeHTTP(w, r)
		}
	})
}

var (
	partitionLeader   = metric.Desc("partition_leader", "1 if this replica serves as the leader", "partition")
	partitionTerm     = metric.Desc("partition_term", "Raft term", "partition")
	partitionApplied  = metric.Desc("partition_applied_index", "Index of the last applied entry", "partition")
	partitionBacklog  = metric.Desc("partition_backlog_bytes", "Committed entries that wait to be applied", "partition")
	partitionKeys     = metric.Desc("partition_keys", "Keys, expired ones that are not yet removed included", "partition")
	partitionExpiring = metric.Desc("partition_expiring_keys", "Keys with an expiry", "partition")
	partitionEvents   = metric.Desc("partition_events_total", "Events of the feed", "partition")
	partitionRole     = metric.Desc("partition_syncer_only", "1 if this replica knows that only the syncer may write to the partition", "partition")
	partitionLogFirst = metric.Desc("partition_log_first_index", "Oldest entry left in the log", "partition")
	partitionLogBytes = metric.Desc("partition_log_bytes", "Entries left in the log", "partition")
	partitionReceipts = metric.Desc("partition_receipt_bytes_total", "Receipts logged as the leader", "partition")
	engineDisk        = metric.Desc("engine_disk_bytes", "Table files of the partition's store", "partition")
	engineMemtable    = metric.Desc("engine_memtable_bytes", "Memtables of the partition's store", "partition")
	enginePending     = metric.Desc("engine_compaction_pending_bytes", "Bytes that compaction has yet to rewrite", "partition")
	engineStopped     = metric.Desc("engine_write_stopped", "1 if the store takes no writes until compaction catches up", "partition")
	walSegments       = metric.Desc("wal_segments", "Segments in the log")
	walDisk           = metric.Desc("wal_disk_bytes", "Disk space of the log's segments")
	walOverCap        = metric.Desc("wal_over_cap_bytes", "How far the log is over its disk cap")
	walEntries        = metric.Desc("wal_entries_total", "Entries written")
	walFrames         = metric.Desc("wal_frames_total", "Frames written, one a round")
	walBytes          = metric.Desc("wal_written_bytes_total", "Bytes written, padding included")
	walSyncs          = metric.Desc("wal_sync_seconds", "Syncs of the log")
	clients           = metric.Desc("clients", "Client connections")
	commandsTotal     = metric.Desc("commands_total", "Commands answered", "command")
	abandonedTotal    = metric.Desc("abandoned_commands_total", "Commands dropped because their client had left")
	commandLatency    = metric.Desc("command_duration_seconds", "Time from a command's arrival to its reply", "command")
	forwardedTotal    = metric.Desc("forwarded_total", "Requests sent on to the partition's leader")
	confirmedTotal    = metric.Desc("confirmed_reads_total", "Reads answered here after the partition's leader had confirmed the replica's state")
	forwardLostTotal  = metric.Desc("forward_lost_total", "Forwarded writes whose answer was lost")
	recalledTotal     = metric.Desc("forward_recalled_total", "Forwarded writes that were in doubt", "outcome")
	netInTotal        = metric.Desc("net_in_bytes_total", "Bytes from clients")
	netOutTotal       = metric.Desc("net_out_bytes_total", "Bytes to clients")
	protocolErrors    = metric.Desc("protocol_errors_total", "Connections closed for malformed input")
	scanRestarts      = metric.Desc("scan_restarts_total", "Scans that began again, because their cursor was unknown")
	up                = metric.Desc("uptime_seconds", "Time since the node started")
)

// Collect exports all figures of the node.
func (st *Stats) Collect(out metric.Scrape) {
	out.Gauge(up, time.Since(st.Started).Seconds())
	st.Health.collectHealth(out)
	st.collectMemory(out)
	st.collectReads(out)
	st.collectLog(out)
	st.collectFrontEnd(out)
	st.Latency.EachReadable(func(_ *replicas.Namespace, r *partition.Replica) { collectPartition(r, out) })
	st.Parts.Collect(out)
}

func (st *Stats) collectLog(out metric.Scrape) {
	s := st.Log.Stats()
	out.Gauge(walSegments, float64(s.Segments))
	out.Gauge(walDisk, float64(s.DiskBytes))
	out.Gauge(walOverCap, float64(s.OverCap))
	out.Counter(walEntries, s.Entries)
	out.Counter(walFrames, s.Frames)
	out.Counter(walBytes, s.Bytes)
	buckets := make(map[float64]uint64, len(wal.SyncBounds))
	sum := uint64(0)
	for i, bound := range wal.SyncBounds {
		sum += s.SyncBuckets[i]
		buckets[bound.Seconds()] = sum
	}
	out <- prometheus.MustNewConstHistogram(walSyncs, s.Syncs, s.SyncTime.Seconds(), buckets)
}

func collectPartition(r *partition.Replica, out metric.Scrape) {
	s, ok := r.State()
	m, open := r.EngineMetrics()
	if !ok || !open {
		return
	}
	name, log := r.Name(), r.LogStats()
	out.Gauge(partitionLeader, metric.Bool(r.Leading()), name)
	out.Gauge(partitionTerm, float64(r.Leadership().Term), name)
	out.Gauge(partitionApplied, float64(s.Applied.Index), name)
	out.Gauge(partitionBacklog, float64(r.Backlog()), name)
	out.Gauge(partitionKeys, float64(s.Keys), name)
	out.Gauge(partitionExpiring, float64(s.Expiring), name)
	out.Gauge(partitionEvents, float64(s.Events), name)
	if role, ok := r.Role(); ok {
		out.Gauge(partitionRole, metric.Bool(role.SyncerOnly), name)
	}
	out.Gauge(partitionLogFirst, float64(log.First), name)
	out.Gauge(partitionLogBytes, float64(log.Bytes), name)
	out.Counter(partitionReceipts, r.Figures().ReceiptBytes, name)
	out.Gauge(engineDisk, float64(m.DiskBytes), name)
	out.Gauge(engineMemtable, float64(m.MemtableBytes), name)
	out.Gauge(enginePending, float64(m.PendingCompact), name)
	out.Gauge(engineStopped, metric.Bool(m.WriteStopped), name)
}

func (st *Stats) collectFrontEnd(out metric.Scrape) {
	s := st.Front.Stats()
	out.Gauge(clients, float64(s.Clients))
	for command, calls := range s.Calls {
		out.Counter(commandsTotal, calls, command)
	}
	for command, l := range st.Front.Latencies() {
		out <- prometheus.MustNewConstHistogram(commandLatency, l.Count, l.Total.Seconds(), l.Below, command)
	}
	out.Counter(abandonedTotal, s.Abandoned)
	out.Counter(forwardedTotal, s.Forwarded)
	out.Counter(confirmedTotal, s.Confirmed)
	out.Counter(forwardLostTotal, s.ForwardLost)
	out.Counter(recalledTotal, s.ForwardRan, "ran")
	out.Counter(recalledTotal, s.ForwardUnrun, "not_run")
	out.Counter(recalledTotal, s.ForwardUndecided, "unknown")
	out.Counter(netInTotal, s.NetInBytes)
	out.Counter(netOutTotal, s.NetOutBytes)
	out.Counter(protocolErrors, s.ProtocolErrors)
	out.Counter(scanRestarts, s.ScanRestarts)
	out.Counter(clientsDropped, s.Dropped)
	collectTenants(st.Front, out)
}
