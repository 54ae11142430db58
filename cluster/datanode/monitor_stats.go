package datanode

import (
	"net/http"
	"time"

	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

func (n *Node) info() nodeapi.Info {
	return nodeapi.Info{
		Version: n.opts.Version, RocksDB: n.opts.EngineName, ClusterID: n.opts.ClusterID, NodeID: n.id,
		UpTime: int64(time.Since(n.started).Seconds()), GRPC: port(n.opts.Listeners.GRPC),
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
	p.DiskBytes, p.IncomingBytes = engine.DiskBytes, r.IncomingBytes()
	if role, ok := r.Role(); ok {
		p.SyncerWriteOnly, p.RolePosition = role.SyncerOnly, since(role)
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
	p.Replication = replicationOf(r, now)
	return p, true
}

func (n *Node) stats(req *http.Request) nodeapi.Stats {
	parts, leadersOnly := []nodeapi.PartitionStats{}, nodeapi.LeaderOnly(req)
	var replicas []held
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if leadersOnly && !r.Leading() {
			return true
		}
		if p, ok := statsOf(r, n.opts.clock()()); ok {
			parts, replicas = append(parts, p), append(replicas, held{ns, r})
		}
		return true
	})
	for i, keys := range n.keyStatsOf(req, replicas) {
		parts[i].KeyStats = keys
	}
	disk := n.disk()
	return nodeapi.Stats{
		Version: n.opts.Version, UpTime: int64(time.Since(n.started).Seconds()),
		Disk: nodeapi.Disk{Size: disk.Size, Free: disk.Free},
		Stats: nodeapi.Sections{
			Partitions: parts, FrontEnd: n.front.Stats(), Log: n.log.Stats(), RowCache: n.cache.Stats(),
			CDC: n.cdcStats(), Replay: n.clusters.stats(),
		},
	}
}
