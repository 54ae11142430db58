package syncer

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/zankv/zankv/cdc/base/redact"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/metrics"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// httpRules says who may use each route. A route without a rule is refused. The port only shows figures:
// the operator changes a syncer through its changefeeds, at the data nodes.
var httpRules = access.Table{
	"GET /ping":            access.Public,
	"GET /logsync/stats":   access.Public,
	"GET /syncer/runnings": access.Public,
	"GET /stats":           access.Public,
	"GET /metrics":         access.Public,
}

// Handler serves the process's state and statistics: /logsync/stats, /syncer/runnings, /stats,
// /metrics and /ping.
func (s *Syncer) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("OK")) })
	mux.HandleFunc("GET /logsync/stats", func(w http.ResponseWriter, r *http.Request) { reply(w, s.LogSync(r.URL.Query().Get("cluster"))) })
	mux.HandleFunc("GET /syncer/runnings", func(w http.ResponseWriter, _ *http.Request) { reply(w, s.Runnings()) })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, _ *http.Request) { reply(w, s.stats()) })
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), s)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	rules := access.New(access.Options{Log: s.log.Warn})
	return rules.HTTP("", httpRules, mux)
}

func reply(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_ = json.NewEncoder(w).Encode(v)
}

// withoutKeys returns a trouble as anybody may see it. A syncer can't check passwords.
func withoutKeys(t *changefeed.Trouble) *changefeed.Trouble {
	if t == nil {
		return nil
	}
	shown := *t
	shown.Reason, shown.Action = redact.Data(t.Reason), redact.Data(t.Action)
	shown.Bottleneck = withoutKeys(t.Bottleneck)
	return &shown
}

// synced is the replication state of a source partition.
type synced struct {
	nodeapi.LogPosition
	Changefeed string              `json:"changefeed"`
	Epoch      uint64              `json:"epoch"`
	State      changefeed.State    `json:"state"`
	Trouble    *changefeed.Trouble `json:"trouble,omitempty"`
	LagEntries uint64              `json:"lag_entries"`
	LagBytes   uint64              `json:"lag_bytes"`
	LagSeconds float64             `json:"lag_seconds"`
	ETASeconds float64             `json:"eta_seconds"`
	FullSync   *FullSync           `json:"full_sync,omitempty"`
	Targets    []target            `json:"targets,omitempty"`
}

// target is the replication state of a target partition for one source partition.
type target struct {
	Partition  uint32  `json:"partition"`
	Leader     string  `json:"leader"`
	Reached    string  `json:"reached"`
	Time       int64   `json:"time"`
	Syncing    bool    `json:"syncing,omitempty"`
	LagEntries uint64  `json:"lag_entries"`
	LagBytes   uint64  `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	Ranges     uint64  `json:"ranges"`
	Chunks     uint64  `json:"chunks"`
	Retries    uint64  `json:"retries"`
	Applied    uint64  `json:"applied"`
	Skipped    uint64  `json:"skipped"`
	Conflicts  uint64  `json:"conflicts"`
	LastError  string  `json:"last_error,omitempty"`
	LastErrorT int64   `json:"last_error_at,omitempty"` // ns since 1970
}

// LogSync returns the response of /logsync/stats. It lists partitions only if cluster is the
// source's id or empty. It asks the source, so it may take worker.VerifyWithin.
func (s *Syncer) LogSync(cluster string) map[string]any {
	sent, received := []synced{}, []nodeapi.LogPosition{}
	if cluster == "" || cluster == s.sourceID {
		for _, p := range s.verified() {
			sent = append(sent, syncedOf(&p))
			if p.Target != nil {
				received = append(received, place(&p, p.Target.Reached, p.Target.Time))
			}
		}
	}
	return map[string]any{
		"source": s.sourceID, "target": s.targetID, "name": s.o.Name,
		"sync_net_latency": writestats.Stats{Latencies: s.sinks.received.Counts()},
		"sync_all_latency": writestats.Stats{Latencies: s.sinks.written.Counts()},
		"log_synced":       sent, "log_received": received,
	}
}

func place(p *Partition, at event.Position, time int64) nodeapi.LogPosition {
	return nodeapi.LogPosition{Name: p.Name(), Term: at.Term, Index: at.Index, Timestamp: time, Leader: true}
}

func syncedOf(p *Partition) synced {
	g, f := &p.Running.Progress, &p.Running.Progress.Figures
	one := synced{
		LogPosition: place(p, g.Position, g.Time), Changefeed: p.Feed, Epoch: p.Epoch, State: g.State,
		Trouble:    withoutKeys(g.Trouble),
		LagEntries: f.LagEntries, LagBytes: f.LagBytes, LagSeconds: f.LagSeconds, ETASeconds: f.ETASeconds, FullSync: p.FullSync,
	}
	if p.Target == nil {
		return one
	}
	for _, t := range p.Target.Targets {
		shown := target{
			Partition: t.Partition, Leader: t.Leader, Reached: t.Reached.String(), Time: t.Time, Syncing: t.Syncing, LagEntries: t.LagEntries, LagBytes: t.LagBytes,
			LagSeconds: t.LagSeconds, Ranges: t.Ranges, Chunks: t.Chunks, Retries: t.Retries, Applied: t.Applied, Skipped: t.Skipped, Conflicts: t.Conflicts,
			LastError: redact.Data(t.LastError),
		}
		if !t.LastErrorAt.IsZero() {
			shown.LastErrorT = t.LastErrorAt.UnixNano()
		}
		one.Targets = append(one.Targets, shown)
	}
	return one
}

// running is one entry of /syncer/runnings.
type running struct {
	Name       string           `json:"name"`
	Changefeed string           `json:"changefeed"`
	Source     string           `json:"source"`
	Target     string           `json:"target"`
	Epoch      uint64           `json:"epoch"`
	Since      time.Time        `json:"since"`
	State      changefeed.State `json:"state"`
}

// Runnings returns the response of /syncer/runnings: the partitions that this process sends.
func (s *Syncer) Runnings() any {
	all := []running{}
	for _, r := range s.manager.Feeds() {
		all = append(all, running{Name: metrics.PartitionName(r.Namespace, r.Partition), Changefeed: r.Feed,
			Source: s.sourceID, Target: s.targetID, Epoch: r.Epoch,
			Since: r.Since, State: r.Progress.State})
	}
	return all
}

func (s *Syncer) stats() any {
	running := []metrics.Stats{}
	for _, r := range s.manager.Feeds() {
		r.Progress.Trouble = withoutKeys(r.Progress.Trouble)
		running = append(running, metrics.StatsOf(&r))
	}
	sent, content := s.sent()
	memory := s.memory()
	return map[string]any{
		"version": s.o.Version, "up_time": int64(time.Since(s.began).Seconds()),
		"stats": map[string]any{
			"source": s.sourceID, "target": s.targetID, "name": s.o.Name, "changefeeds": running,
			"memory_used": memory.Used(), "memory_max": memory.Total(), "bytes_sent": sent, "bytes_before_compression": content,
		},
	}
}

// memory returns a budget that shows the process's memory, with that of a consumer's readers.
func (s *Syncer) memory() *changefeed.Budget {
	if s.reading == nil {
		return s.budget
	}
	sum := changefeed.NewBudget(s.budget.Total() + s.reading.Total())
	sum.Join().Take(s.budget.Used() + s.reading.Used())
	return sum
}

// sent returns the bytes that the open sinks have sent, on the wire and before compression.
func (s *Syncer) sent() (wire, plain uint64) {
	s.sinks.each(func(one *sink) {
		stats := one.Stats()
		wire += stats.BytesSent
		plain += stats.BytesPlain
	})
	return wire, plain
}
