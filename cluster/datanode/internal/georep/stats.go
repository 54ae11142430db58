package georep

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/peer/serve"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/conflict"
)

// A partition's leader exports these. The label sender is cluster/namespace-n, a partition of
// another cluster.
var (
	replayIndex     = metric.Desc("replay_place_index", "Index in the sender's log up to which its changes are here", "partition", "sender")
	replayTime      = metric.Desc("replay_place_timestamp_seconds", "When the sender wrote the last of what is here", "partition", "sender")
	replayLag       = metric.Desc("replay_lag_seconds", "Age of that", "partition", "sender")
	replaySyncing   = metric.Desc("replay_syncing", "1 while a full sync from the sender is under way", "partition", "sender")
	replayNeeds     = metric.Desc("replay_needs_sync", "1 if the sender needs a full sync that isn't under way", "partition", "sender")
	replayETA       = metric.Desc("replay_catchup_eta_seconds", "When the sender will have caught up; 0: it has, -1: the lag doesn't shrink, or that isn't known", "partition", "sender")
	replayRefused   = metric.Desc("replay_refused", "1 for the problem that the sender's last call ended with", "partition", "sender", "kind")
	replayOffset    = metric.Desc("replay_clock_offset_seconds", "By how much a version of the sender is ahead of the clock, while that stops it", "partition", "sender")
	peerTime        = metric.Desc("replay_peer_confirmed_timestamp_seconds", "Up to when the peer has what was written here; 0: nothing yet", "partition", "peer")
	peerLag         = metric.Desc("replay_peer_lag_seconds", "Age of that", "partition", "peer")
	replayWatermark = metric.Desc("replay_watermark_timestamp_seconds", "Up to when deletions are forgotten", "partition")
	conflictRows    = metric.Desc("conflict_log_rows", "Conflicts in the log", "partition")
	conflictBytes   = metric.Desc("conflict_log_bytes", "Bytes of the conflict log", "partition")
	conflictLimit   = metric.Desc("conflict_log_limit_bytes", "How much of the conflict log is kept", "partition")
	divergedKeys    = metric.Desc("diverged_keys", "Keys that are known to differ between this cluster and another, and wait for repair", "partition")
	conflictsTotal  = metric.Desc("conflicts_total", "Conflicts since the node leads the partition, by their reason", "partition", "reason")

	replayCalls     = metric.Desc("replay_calls", "Ranges and chunks of other clusters that are being taken")
	replayRanges    = metric.Desc("replay_ranges_total", "Ranges of other clusters' logs, and chunks of their state, that were given to partitions", "of")
	replayBytes     = metric.Desc("replay_bytes_total", "Bytes of these, as they came and unpacked", "form")
	replayMutations = metric.Desc("replay_mutations_total", "Mutations of these by what became of them: applied, skipped (here already), conflicting (got a row in the conflict log, whatever was decided)", "result")
	replayRefusals  = metric.Desc("replay_refusals_total", "Calls that ended with a problem", "kind")
	replayMemory    = metric.Desc("replay_memory_bytes", "What changes of other clusters may take on their way in")
	replayUsed      = metric.Desc("replay_memory_used_bytes", "What they take")
	replayNet       = metric.Desc("replay_net_seconds", "Age of changes when they came, by the sender's clock and this node's")
	replayAll       = metric.Desc("replay_seconds", "Age of changes when they were here for good")
)

// Collect exports the figures of the node, its partitions and its syncer.
func (c *Clusters) Collect(out metric.Scrape) {
	m := c.Server.Metrics()
	out.Gauge(replayCalls, float64(c.Server.Calls()))
	used, total := c.Server.Memory()
	out.Gauge(replayMemory, float64(total))
	out.Gauge(replayUsed, float64(used))
	out.Counter(replayRanges, m.Ranges.Load(), "log")
	out.Counter(replayRanges, m.Chunks.Load(), "state")
	out.Counter(replayBytes, m.Bytes.Load(), "wire")
	out.Counter(replayBytes, m.Plain.Load(), "plain")
	out.Counter(replayMutations, m.Applied.Load(), "applied")
	out.Counter(replayMutations, m.Skipped.Load(), "skipped")
	out.Counter(replayMutations, m.Conflicts.Load(), "conflicting")
	for kind, calls := range m.Refusals() {
		out.Counter(replayRefusals, calls, kind.String())
	}
	out.Histogram(replayNet, &m.Net)
	out.Histogram(replayAll, &m.All)
	active := c.activities()
	c.o.Latency.EachReadable(func(ns *replicas.Namespace, r *partition.Replica) {
		c.collectPartition(ns, r, active, out)
	})
	if c.learner != nil {
		c.learner.Collect(out)
	}
}

// collectPartition exports the figures of one partition.
func (c *Clusters) collectPartition(ns *replicas.Namespace, r *partition.Replica,
	active map[activityKey]*serve.Activity, out metric.Scrape) {
	if !r.Leading() {
		return
	}
	p, err := r.ReplicationStatus()
	if err != nil || !p.Replicates {
		return
	}
	name := r.Name()
	now := c.o.Now()
	out.Gauge(replayWatermark, float64(p.Watermark)/1e9, name)
	out.Gauge(conflictRows, float64(p.ConflictRows), name)
	out.Gauge(conflictBytes, float64(p.ConflictBytes), name)
	out.Gauge(conflictLimit, float64(c.o.ConflictBytes), name)
	out.Gauge(divergedKeys, float64(p.Diverged), name)
	for _, reason := range conflict.Reasons() {
		out.Counter(conflictsTotal, p.Outcomes[reason.String()], name, reason.String())
	}
	for i := range p.Senders {
		s := &p.Senders[i]
		collectSender(name, &p, s, active[activityKey{ns.Meta.Name, r.Partition(), s.ID}], now, out)
	}
	for _, peer := range p.Peers {
		out.Gauge(peerTime, float64(peer.Confirmed)/1e9, name, peer.Cluster)
		if peer.Confirmed != 0 {
			out.Gauge(peerLag, lag(peer.Confirmed, now), name, peer.Cluster)
		}
	}
}

func collectSender(name string, p *intake.ReplicationStatus, s *intake.SenderState, a *serve.Activity, now time.Time,
	out metric.Scrape) {
	id := s.ID.String()
	out.Gauge(replayIndex, float64(s.Reached.Position.Index), name, id)
	out.Gauge(replayTime, float64(s.Time)/1e9, name, id)
	if s.Time != 0 {
		out.Gauge(replayLag, lag(s.Time, now), name, id)
	}
	out.Gauge(replaySyncing, metric.Bool(s.Sync != nil), name, id)
	out.Gauge(replayNeeds, metric.Bool(needsSync(s, p.Watermark)), name, id)
	if a == nil {
		return
	}
	out.Gauge(replayETA, eta(a), name, id)
	if !a.OK {
		out.Gauge(replayRefused, 1, name, id, refusedBy(a))
	}
	if !a.OK && a.Problem && a.Refused == problem.Clock {
		out.Gauge(replayOffset, a.Offset.Seconds(), name, id)
	}
}

// ReplicationOf returns a partition's replication figures, or nil if it doesn't replicate.
func ReplicationOf(r *partition.Replica, now time.Time) *nodeapi.ReplicationStats {
	p, err := r.ReplicationStatus()
	if err != nil || !p.Replicates {
		return nil
	}
	out := &nodeapi.ReplicationStats{
		Replicates: true, Watermark: p.Watermark, ConflictRows: p.ConflictRows, ConflictBytes: p.ConflictBytes, Diverged: p.Diverged, Conflicts: p.Outcomes,
	}
	for i := range p.Senders {
		s := &p.Senders[i]
		out.Senders = append(out.Senders, nodeapi.SenderStats{
			Sender: s.ID.String(), Reached: s.Reached.String(), Time: s.Time, Syncing: s.Sync != nil, NeedsSync: needsSync(s, p.Watermark),
		})
	}
	for _, peer := range p.Peers {
		out.Peers = append(out.Peers, nodeapi.LogPeer{
			Name: r.Name(), Leader: p.Leading, Cluster: peer.Cluster, Timestamp: peer.Confirmed,
			LagSeconds: lag(peer.Confirmed, now),
		})
	}
	return out
}

// Stats returns the node's figures about changes from other clusters, for /stats.
func (c *Clusters) Stats() any {
	m := c.Server.Metrics()
	used, total := c.Server.Memory()
	refusals := map[string]uint64{}
	for kind, calls := range m.Refusals() {
		if calls > 0 {
			refusals[kind.String()] = calls
		}
	}
	return map[string]any{
		"memory_used": used, "memory_max": total, "calls": c.Server.Calls(), "ranges": m.Ranges.Load(),
		"chunks": m.Chunks.Load(), "bytes": m.Bytes.Load(), "plain_bytes": m.Plain.Load(),
		"applied": m.Applied.Load(), "skipped": m.Skipped.Load(), "conflicts": m.Conflicts.Load(),
		"refusals": refusals,
	}
}

// clusterSum sums up the partitions led here that receive changes from one namespace of another
// cluster.
type clusterSum struct {
	places, syncing, needs int
	oldest                 int64
}

func (s *clusterSum) add(p *intake.SenderState, watermark int64) {
	s.places++
	if p.Sync != nil {
		s.syncing++
	}
	if needsSync(p, watermark) {
		s.needs++
	}
	if s.places == 1 || p.Time < s.oldest {
		s.oldest = p.Time
	}
}

// Info returns the lines about other clusters in INFO's section "replication", summed over the
// partitions that this node leads. If only isn't nil, only that namespace counts.
func (c *Clusters) Info(only *resp.Namespace) []resp.InfoField {
	replicating, rows, size, diverged := 0, uint64(0), uint64(0), uint64(0)
	reasons, senders, peers := map[string]uint64{}, map[string]*clusterSum{}, map[string]int64{}
	c.o.Table.EachOf(only, func(r *partition.Replica) {
		p, err := r.ReplicationStatus()
		if err != nil || !p.Leading || !p.Replicates {
			return
		}
		replicating, rows, size, diverged = replicating+1, rows+p.ConflictRows, size+p.ConflictBytes, diverged+p.Diverged
		for reason, count := range p.Outcomes {
			reasons[reason] += count
		}
		for i := range p.Senders {
			id := p.Senders[i].ID.Cluster + "_" + p.Senders[i].ID.Namespace
			if senders[id] == nil {
				senders[id] = &clusterSum{}
			}
			senders[id].add(&p.Senders[i], p.Watermark)
		}
		for _, peer := range p.Peers {
			if at, known := peers[peer.Cluster]; !known || peer.Confirmed < at {
				peers[peer.Cluster] = peer.Confirmed
			}
		}
	})
	fields := []resp.InfoField{
		{Name: "partitions_replicating", Value: strconv.Itoa(replicating)}, {Name: "conflict_log_rows", Value: fmt.Sprint(rows)},
		{Name: "conflict_log_bytes", Value: fmt.Sprint(size)}, {Name: "diverged_keys", Value: fmt.Sprint(diverged)},
	}
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		fields = append(fields, resp.InfoField{Name: "conflicts_" + reason, Value: fmt.Sprint(reasons[reason])})
	}
	now := c.o.Now()
	for _, id := range slices.Sorted(maps.Keys(senders)) {
		s := senders[id]
		fields = append(fields, resp.InfoField{
			Name: "sync_from_" + id, Value: fmt.Sprintf("places=%d,syncing=%d,needs_sync=%d,lag_seconds=%.3f", s.places, s.syncing, s.needs, lag(s.oldest, now)),
		})
	}
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		fields = append(fields, resp.InfoField{Name: "sync_to_" + id, Value: fmt.Sprintf("lag_seconds=%.3f", lag(peers[id], now))})
	}
	return fields
}
