package admin

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// replaced has the routes of the original ZanKV that do nothing here, by what replaces them.
var replaced = map[string][]string{
	"a node keeps no backups: the program backup makes them, and the command SAVE flushes the node's stores": {
		"GET /cluster/checkbackup/{partition}", "POST /kv/backup", "POST /kv/backup/{namespace...}",
	},
	"use placedriver ctl partition recover, which first checks what would be lost": {
		"POST /cluster/raft/forcenew/{partition}",
	},
	"use placedriver ctl partition rebuild, which replaces one replica by a new copy": {
		"POST /cluster/raft/forceclean/{partition}",
	},
	"every conflict is recorded: conflict_log_seconds and conflict_log_bytes in the configuration bound the log": {
		"POST /disableconflictlog",
	},
	"use CONFIG GET and CONFIG SET on a Redis port; other settings are in the node's configuration file": {
		"GET /conf/get", "POST /conf/set",
	},
	"a node has no profiles of blocking: see GET /metrics, or the profiles of zankv local --pprof": {
		"POST /debug/setblockrate", "POST /debug/setmutexrate",
	},
	"the HTTP API shows no data: send GET to a Redis port":                           {"GET /kv/get/{namespace}"},
	"use CONFIG SET slowlog-log-slower-than and SLOWLOG GET on a Redis port":         {"POST /slowlog/set"},
	"use CONFIG SET latency-monitor-threshold and LATENCY LATEST on a Redis port":    {"POST /costlevel/set"},
	"each client chooses: READONLY on a cluster port, or commands such as STALE.GET": {"POST /staleread"},
	"set rocksdb_opts in the node's configuration file, and restart the node":        {"POST /db/options/set"},
}

// compat answers the original ZanKV's routes.
type compat struct{ o *Options }

// routes adds the routes that exist only because operators know them from the original ZanKV.
func (a compat) routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/leader/{partition}", a.tellLeader)
	mux.HandleFunc("GET /cluster/members/{partition}", a.tellMembers)
	mux.HandleFunc("GET /db/stats", a.engineStats)
	mux.HandleFunc("GET /waldb/stats", func(w http.ResponseWriter, _ *http.Request) {
		nodeapi.Reply(w, a.o.Log.Stats())
	})
	for instead, patterns := range replaced {
		for _, pattern := range patterns {
			mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
				nodeapi.Refuse(w, http.StatusNotImplemented, errors.New(instead))
			})
		}
	}
}

// memberInfo is a member of a raft group. The first five names are the original ZanKV's.
type memberInfo struct {
	Replica   uint64      `json:"id"`
	Node      meta.NodeID `json:"node_id"`
	Partition string      `json:"group_name"`
	Group     uint64      `json:"group_id"`
	Peers     []string    `json:"peer_urls"`
	Address   string      `json:"broadcast_address"`
	RedisPort int         `json:"redis_port"`
	HTTPPort  int         `json:"http_port"`
}

func (a compat) memberInfo(r *partition.Replica, id uint64) memberInfo {
	m := memberInfo{Replica: id, Node: meta.NodeID(r.Members()[id]), Partition: r.Name(), Group: a.o.Table.GroupID(r)}
	if node := a.o.Meta.View().Nodes[m.Node]; node != nil {
		m.Peers = []string{"http://" + node.RaftAddr}
		m.Address, m.RedisPort, m.HTTPPort = node.BroadcastAddr, node.RedisPort, node.HTTPPort
	}
	return m
}

// tellLeader answers with the leader that this node's replica knows.
func (a compat) tellLeader(w http.ResponseWriter, req *http.Request) {
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	leader := r.Leadership().Leader
	if leader == 0 {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, fmt.Errorf("this node knows no leader of %s", r.Name()))
		return
	}
	nodeapi.Reply(w, a.memberInfo(r, leader))
}

// tellMembers answers with the replicas that have a vote.
func (a compat) tellMembers(w http.ResponseWriter, req *http.Request) {
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	group, ok := r.Group().Status()
	if !ok {
		nodeapi.Refuse(w, http.StatusServiceUnavailable, fmt.Errorf("the replica of %s is closed", r.Name()))
		return
	}
	members := []memberInfo{}
	for _, id := range group.Conf().Voters {
		members = append(members, a.memberInfo(r, id))
	}
	nodeapi.Reply(w, members)
}

// engineStats answers with the engine's figures of each replica that is led here, or of all.
func (a compat) engineStats(w http.ResponseWriter, req *http.Request) {
	all := map[string]any{}
	for _, r := range a.o.Table.All {
		if nodeapi.LeaderOnly(req) && !r.Leading() {
			continue
		}
		if m, open := r.EngineMetrics(); open {
			all[r.Name()] = map[string]any{
				"disk_bytes": m.DiskBytes, "memtable_bytes": m.MemtableBytes, "estimated_rows": m.EstimatedKeys,
				"level_files": m.LevelFiles, "pending_compaction_bytes": m.PendingCompact,
				"running_compactions": m.RunningCompact, "running_flushes": m.RunningFlushes,
				"write_stopped":     m.WriteStopped,
				"background_errors": m.BackgroundErrors, "shared_block_cache_bytes": m.BlockCacheBytes,
			}
		}
	}
	nodeapi.Reply(w, all)
}
