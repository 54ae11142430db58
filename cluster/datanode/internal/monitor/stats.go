package monitor

import (
	"net/http"
	"time"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

// Stats reports the node's figures in /stats, /metrics and INFO.
type Stats struct {
	Self      meta.Node // as it registers
	ClusterID string
	Table     *replicas.Table
	Log       *wal.Log
	Transport *transport.Transport
	Space     *disk.Space
	Latency   *disk.Latency
	Front     *resp.Server
	Guard     *memory.Guard
	Now       func() time.Time // the wall clock
	Started   time.Time
	Meta      meta.Watcher
	Cache     *store.Cache
	Feeds     *feeds.Service
	Clusters  *georep.Clusters
	Surveys   *admin.Surveys
	Auth      *auth.Guard
	Health    *Health
	// Parts export the metrics of the node's other parts.
	Parts metric.Collectors
	// datanode.Options describes the rest.
	Memory       memory.Parts
	EngineName   string
	EngineMemory func() memory.Parts
	EngineReads  func() engine.ReadStats
}

// Routes adds the routes that report figures.
func (st *Stats) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /info", func(w http.ResponseWriter, _ *http.Request) { nodeapi.Reply(w, st.info()) })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, r *http.Request) { nodeapi.Reply(w, st.stats(r)) })
	mux.Handle("GET /metrics", st.metrics())
}

func (st *Stats) info() nodeapi.Info {
	return nodeapi.Info{
		Version: st.Self.Version, RocksDB: st.EngineName, ClusterID: st.ClusterID, NodeID: st.Self.ID,
		UpTime: int64(time.Since(st.Started).Seconds()), GRPC: st.Self.GRPCPort,
	}
}

// statsOf returns a replica's statistics, or false if the replica is closed.
func statsOf(r *partition.Replica, now time.Time) (nodeapi.PartitionStats, bool) {
	s, ok := r.State()
	if !ok {
		return nodeapi.PartitionStats{}, false
	}
	log := r.LogStats()
	p := nodeapi.PartitionStats{
		Name: r.Name(), IsLeader: r.Leading(), Position: s.Applied.String(), Keys: s.Keys, Expiring: s.Expiring,
		Events: s.Events, Backlog: r.Backlog(), Log: nodeapi.LogStats{
			First: log.First, Last: log.Last, Bytes: log.Bytes,
		},
	}
	p.Stored, p.Answered = r.WriteStats()
	engine, _ := r.EngineMetrics()
	p.DiskBytes, p.MemtableBytes, p.IncomingBytes = engine.DiskBytes, engine.MemtableBytes, r.IncomingBytes()
	if role, ok := r.Role(); ok {
		p.SyncerWriteOnly, p.RolePosition = role.SyncerOnly, georep.Since(role)
	}
	h, err := r.Holding()
	if err != nil {
		return p, true
	}
	p.Log.Oldest, p.Log.LimitBytes, p.Log.LimitSeconds = h.Oldest.String(), h.LimitBytes, int64(h.LimitAge.Seconds())
	if !h.OldestTime.IsZero() {
		p.Log.OldestTime = h.OldestTime.Unix()
	}
	for _, c := range h.Consumers {
		p.Consumers = append(p.Consumers, nodeapi.ConsumerJSON(c))
	}
	p.Replication = georep.ReplicationOf(r, now)
	return p, true
}

func (st *Stats) stats(req *http.Request) nodeapi.Stats {
	parts, leadersOnly := []nodeapi.PartitionStats{}, nodeapi.LeaderOnly(req)
	var local []replicas.Held
	for ns, r := range st.Table.All {
		if leadersOnly && !r.Leading() {
			continue
		}
		if p, ok := statsOf(r, st.Now()); ok {
			parts, local = append(parts, p), append(local, replicas.Held{Namespace: ns, Replica: r})
		}
	}
	for i, keys := range st.Surveys.KeyStatsOf(req, local) {
		parts[i].KeyStats = keys
	}
	disk := st.Space.Disk()
	space := nodeapi.Disk{Size: disk.Size, Free: disk.Free, Reclaimable: st.Space.Reclaimable()}
	if spare := st.Space.Spare(); spare.Holder != "" {
		space.Holder, space.Spare = spare.Holder, max(spare.Bytes, 0)
	}
	return nodeapi.Stats{
		Version: st.Self.Version, UpTime: int64(time.Since(st.Started).Seconds()),
		Disk:       space,
		RoundTrips: st.Health.o.Fitness.State().RoundTripSeconds(),
		Stats: nodeapi.Sections{
			Partitions: parts, FrontEnd: st.Front.Stats(), Log: st.Log.Stats(), RowCache: st.Cache.Stats(),
			CDC: st.Feeds.Stats(st.Auth.Readable(req)), Replay: st.Clusters.Stats(),
		},
	}
}
