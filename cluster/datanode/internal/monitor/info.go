package monitor

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

// Info returns the node's fields of a section of INFO.
func (st *Stats) Info(c *resp.Namespace, section string) []resp.InfoField {
	switch section {
	case "server":
		return []resp.InfoField{
			{Name: "zankv_cluster_id", Value: st.ClusterID},
			{Name: "zankv_node_id", Value: strconv.FormatUint(uint64(st.Self.ID), 10)},
			{Name: "rocksdb", Value: st.EngineName}, {Name: "http_port", Value: strconv.Itoa(st.Self.HTTPPort)},
			{Name: "grpc_port", Value: strconv.Itoa(st.Self.GRPCPort)},
		}
	case "memory":
		return st.memoryInfo()
	case "stats":
		return st.statsInfo(c)
	case "persistence":
		return st.persistenceInfo()
	case "replication":
		return st.replicationInfo(c)
	case "keyspace":
		return st.keyspaceInfo(c)
	case "raft":
		return st.raftInfo(c)
	case "cdc":
		return st.Feeds.Info(c)
	}
	return nil
}

// statsInfo sums up what this node's replicas have counted. A command counts where it is evaluated.
func (st *Stats) statsInfo(c *resp.Namespace) []resp.InfoField {
	var sum partition.Figures
	st.Table.EachOf(c, func(r *partition.Replica) {
		f := r.Figures()
		sum.Hits += f.Hits
		sum.Misses += f.Misses
		sum.Expired += f.Expired
	})
	return []resp.InfoField{
		{Name: "keyspace_hits", Value: strconv.FormatUint(sum.Hits, 10)}, {Name: "keyspace_misses", Value: strconv.FormatUint(sum.Misses, 10)},
		{Name: "expired_keys", Value: strconv.FormatUint(sum.Expired, 10)},
	}
}

// Reset sets the counters of statsInfo to 0, for all namespaces.
func (st *Stats) Reset() {
	st.Table.EachOf(nil, (*partition.Replica).ResetFigures)
}

func (st *Stats) persistenceInfo() []resp.InfoField {
	s, unsaved := st.Log.Stats(), uint64(0)
	st.Table.EachOf(nil, func(r *partition.Replica) { unsaved += r.Unsaved() })
	return []resp.InfoField{
		{Name: "rdb_changes_since_last_save", Value: fmt.Sprint(unsaved)},
		{Name: "loading", Value: "0"}, {Name: "aof_enabled", Value: "1"},
		{Name: "aof_rewrite_in_progress", Value: "0"}, // there is no such file
		{Name: "wal_segments", Value: fmt.Sprint(s.Segments)}, {Name: "wal_bytes_on_disk", Value: fmt.Sprint(s.DiskBytes)},
		{Name: "wal_entries", Value: fmt.Sprint(s.Entries)}, {Name: "wal_syncs", Value: fmt.Sprint(s.Syncs)},
		{Name: "wal_bytes_written", Value: fmt.Sprint(s.Bytes)},
	}
}

func (st *Stats) replicationInfo(c *resp.Namespace) []resp.InfoField {
	led, followed, closed := 0, 0, 0
	st.Table.EachOf(c, func(r *partition.Replica) {
		if w, ok := r.Role(); ok && w.SyncerOnly {
			closed++
		}
		if r.Leading() {
			led++
			return
		}
		followed++
	})
	replicas := st.Feeds.Copies.Info(context.Background(), nameOf(c))
	return slices.Concat(replicas, []resp.InfoField{
		{Name: "partitions_led", Value: strconv.Itoa(led)}, {Name: "partitions_followed", Value: strconv.Itoa(followed)},
		// 1 if clients can't write to any partition of this node
		{Name: "syncer_write_only", Value: strconv.Itoa(int(metric.Bool(closed > 0 && closed == led+followed)))},
		{Name: "partitions_syncer_only", Value: strconv.Itoa(closed)},
	}, st.Clusters.Info(c))
}

// askedForTTL bounds the partitions that are asked for their keys' average TTL. A hash spreads the keys, so
// partitions are alike.
const askedForTTL = 16

// keyspaceInfo has a line for each database with keys. Without a namespace, all keys count as those of one.
func (st *Stats) keyspaceInfo(c *resp.Namespace) (fields []resp.InfoField) {
	var databases [database.Count]struct {
		keys, expires int64
		asked         int
		left          float64
	}
	st.Table.EachOf(c, func(r *partition.Replica) {
		s, ok := r.State()
		if !ok || !r.Leading() {
			return
		}
		db := &databases[0]
		if c != nil && c.Database == 0 {
			db = &databases[r.Database()]
		}
		db.keys += s.Keys
		db.expires += s.Expiring
		if s.Expiring > 0 && db.asked < askedForTTL {
			if average, err := r.AverageTTL(); err == nil {
				db.asked, db.left = db.asked+1, db.left+average
			}
		}
	})
	for number, db := range databases {
		if db.keys != 0 {
			fields = append(fields, resp.InfoField{Name: "db" + strconv.Itoa(number),
				Value: fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%.0f", db.keys, db.expires, db.left/float64(max(db.asked, 1)))})
		}
	}
	return fields
}

func (st *Stats) raftInfo(c *resp.Namespace) []resp.InfoField {
	var fields []resp.InfoField
	st.Table.EachOf(c, func(r *partition.Replica) {
		s, ok := r.State()
		if !ok {
			return
		}
		l := r.Leadership()
		fields = append(fields, resp.InfoField{
			Name:  r.Name(),
			Value: fmt.Sprintf("role=%s,term=%d,leader=%d,applied=%s,backlog=%d", role(l), l.Term, l.Leader, s.Applied, r.Backlog()),
		})
	})
	return fields
}

func role(l multiraft.Leadership) string {
	if l.Leading {
		return "leader"
	}
	return "follower"
}

// Glance is resp.Options.Glance. The sections raft and cdc stay empty.
func (st *Stats) Glance(home *resp.Namespace, section string) (fields []resp.InfoField) {
	switch section {
	case "replication": // a script runs at a leader
		replicas := strconv.Itoa(st.Feeds.Copies.Replicas(nameOf(home)))
		return []resp.InfoField{{Name: "role", Value: "master"}, {Name: "connected_slaves", Value: replicas}}
	case "keyspace":
		var databases [database.Count]struct{ keys, expires int64 }
		st.Table.EachOf(home, func(r *partition.Replica) {
			if s, ok := r.TryState(); ok {
				databases[r.Database()].keys += s.Keys
				databases[r.Database()].expires += s.Expiring
			}
		})
		for number, db := range databases {
			if db.keys != 0 {
				value := fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", db.keys, db.expires)
				fields = append(fields, resp.InfoField{Name: "db" + strconv.Itoa(number), Value: value})
			}
		}
	}
	return fields
}

// nameOf returns the name of a client's namespace, or "" if it has none.
func nameOf(ns *resp.Namespace) string {
	if ns == nil {
		return ""
	}
	return ns.Name
}
