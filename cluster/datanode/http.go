package datanode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// routes returns the node's HTTP API. Paths and JSON follow the original ZanKV where it has them.
func (n *Node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", n.ping)
	mux.HandleFunc("GET /health", n.healthy)
	mux.HandleFunc("POST /health/driver", n.hearDriver)
	mux.HandleFunc("GET /info", func(w http.ResponseWriter, _ *http.Request) { reply(w, n.info()) })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, r *http.Request) { reply(w, n.stats(r)) })
	mux.HandleFunc("GET /raft/stats", func(w http.ResponseWriter, r *http.Request) {
		reply(w, n.raftStats(r.URL.Query().Get("namespace"), leaderOnly(r)))
	})
	mux.HandleFunc("GET /cluster/checksum/{partition}", n.checksum)
	mux.HandleFunc("GET /cluster/databases/{namespace}", n.tellDatabases)
	mux.HandleFunc("GET /cluster/settings/{namespace}", n.tellSettings)
	mux.HandleFunc("POST /cdc/consumer/{partition}", n.setConsumer)
	mux.HandleFunc("GET /tls", n.tellTLS)
	mux.HandleFunc("GET /rsynclimit", n.snapshotLimit)
	mux.HandleFunc("POST /rsynclimit", n.snapshotLimit)
	mux.Handle("GET /loglevel", loglevel.Handler(n.opts.LogLevel, n.opts.Logger))
	mux.Handle("POST /loglevel/set", loglevel.Handler(n.opts.LogLevel, n.opts.Logger))
	mux.HandleFunc("GET /namespaces/lost", n.lostNamespaces)
	mux.HandleFunc("POST /namespaces/lost/{namespace}", n.restoreNamespace)
	mux.HandleFunc("POST /kv/delrange/{namespace}/{table}", n.deleteRange)
	mux.Handle("GET /metrics", n.metrics())
	n.keyStatsRoutes(mux)
	n.indexRoutes(mux)
	n.memberRoutes(mux)
	n.optimizeRoutes(mux)
	n.timeRoutes(mux)
	n.originalRoutes(mux)
	n.scrubRoutes(mux)
	n.roles.routes(mux)
	n.clusters.routes(mux, n.learner)
	return n.access.HTTP(n.opts.Advertise, httpRules, mux)
}

// leaderOnly returns the query parameter leader_only. The default is true.
func leaderOnly(r *http.Request) bool { return r.URL.Query().Get("leader_only") != "false" }

func reply(w http.ResponseWriter, v any) { replyStatus(w, http.StatusOK, v) }

func replyStatus(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // the only possible error is that the client has disconnected
}

func refuse(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": err.Error()})
}

type infoReply struct {
	Version   string      `json:"version"`
	RocksDB   string      `json:"rocksdb"`
	ClusterID string      `json:"cluster_id"`
	NodeID    meta.NodeID `json:"node_id"`
	UpTime    int64       `json:"up_time"` // seconds
	GRPC      int         `json:"grpc_port"`
}

func (n *Node) info() infoReply {
	return infoReply{
		Version: n.opts.Version, RocksDB: n.opts.EngineName, ClusterID: n.opts.ClusterID, NodeID: n.id,
		UpTime: int64(time.Since(n.started).Seconds()), GRPC: port(n.opts.Listeners.GRPC),
	}
}

type partitionStats struct {
	Name     string `json:"name"`
	IsLeader bool   `json:"is_leader"`
	Position string `json:"position"`
	Keys     int64  `json:"keys"`
	Expiring int64  `json:"expiring_keys"`
	Events   uint64 `json:"events"`
	// SyncerWriteOnly is the role as of Position. RolePosition is the position of the last switch,
	// if there was one.
	SyncerWriteOnly bool   `json:"syncer_write_only"`
	RolePosition    string `json:"role_position,omitempty"`
	Backlog         int64  `json:"backlog_bytes"`
	// DiskBytes is the size of the replica's store. IncomingBytes is what has arrived of a snapshot
	// that the replica is receiving.
	DiskBytes     uint64   `json:"disk_bytes_usage"`
	IncomingBytes int64    `json:"incoming_bytes,omitempty"`
	Log           logStats `json:"log"`
	// Consumers are the registered readers that the log is kept for, within the limits in Log.
	Consumers []json.RawMessage `json:"cdc_consumers,omitempty"`
	// Replication is set once the partition receives changes from other clusters, or sends them.
	Replication *replicationStats `json:"replication,omitempty"`
	// Stored counts the changes that the replica has stored, Answered the writes that it has answered.
	Stored   writestats.Stats `json:"db_write_stats"`
	Answered writestats.Stats `json:"cluster_write_stats"`
}

type logStats struct {
	First uint64 `json:"first_index"`
	Last  uint64 `json:"last_index"`
	Bytes uint64 `json:"bytes"`
	// Oldest is the position of the event before the oldest one left. The feed can be read after
	// it.
	Oldest string `json:"oldest_position"`
	// of the oldest entry left, in seconds since 1970
	OldestTime int64 `json:"oldest_time,omitempty"`
	// LimitBytes and LimitSeconds bound how much of the log consumers can hold back, and for how
	// long.
	LimitBytes   uint64 `json:"consumer_limit_bytes"`
	LimitSeconds int64  `json:"consumer_limit_seconds"`
}

// statsOf returns a replica's statistics, or false if the replica is closed.
func statsOf(r *partition.Replica, now time.Time) (partitionStats, bool) {
	s, ok := r.State()
	if !ok {
		return partitionStats{}, false
	}
	log := r.LogStats()
	p := partitionStats{
		Name: r.Name(), IsLeader: r.Leading(), Position: s.Applied.String(), Keys: s.Keys, Expiring: s.Expiring,
		Events: s.Events, Backlog: r.Backlog(), Log: logStats{First: log.First, Last: log.Last, Bytes: log.Bytes},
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
		p.Consumers = append(p.Consumers, consumerJSON(c))
	}
	p.Replication = replicationOf(r, now)
	return p, true
}

// consumerJSON returns a consumer as the HTTP API writes it: the given members, then the figures in
// whole seconds, without the history.
func consumerJSON(c event.Consumer, members ...any) json.RawMessage {
	c.Lag, c.Headroom, c.History = c.Lag.Truncate(time.Second), c.Headroom.Truncate(time.Second), 0
	return c.JSON(members...)
}

func (n *Node) stats(req *http.Request) any {
	type entry struct {
		partitionStats
		keyStats
	}
	parts, leadersOnly := []entry{}, leaderOnly(req)
	var replicas []held
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if leadersOnly && !r.Leading() {
			return true
		}
		if p, ok := statsOf(r, n.opts.clock()()); ok {
			parts, replicas = append(parts, entry{partitionStats: p}), append(replicas, held{ns, r})
		}
		return true
	})
	for i, keys := range n.keyStatsOf(req, replicas) {
		parts[i].keyStats = keys
	}
	disk := n.disk()
	return map[string]any{
		"version": n.opts.Version, "up_time": int64(time.Since(n.started).Seconds()), "disk": map[string]uint64{"size": disk.Size, "free": disk.Free},
		"stats": map[string]any{"ns_stats": parts, "front_end": n.front.Stats(), "log": n.log.Stats(), "row_cache": n.cache.Stats(), "cdc": n.cdcStats(), "replay": n.clusters.stats()},
	}
}

type raftMember struct {
	Replica uint64      `json:"raft_replica_id"`
	Node    meta.NodeID `json:"node_id"`
}

type raftStat struct {
	ID        uint64 `json:"id"`
	Term      uint64 `json:"term"`
	Vote      uint64 `json:"vote"`
	Commit    uint64 `json:"commit"`
	Lead      uint64 `json:"lead"`
	RaftState string `json:"raft_state"`
	Applied   uint64 `json:"applied"`
	Progress  any    `json:"progress,omitempty"`
	Transfer  uint64 `json:"lead_transferee"`
}

type raftReply struct {
	Partition string       `json:"partition"`
	GroupID   uint64       `json:"group_id"`
	Leader    meta.NodeID  `json:"leader_node_id"`
	Members   []raftMember `json:"members"`            // with a vote
	Learners  []raftMember `json:"learners,omitempty"` // without a vote
	Conf      confReply    `json:"conf"`
	Stat      raftStat     `json:"raft_stat"`
	Known     *knownReply  `json:"known_metadata,omitempty"`
	// Indexes is equal in replicas with the same definitions of secondary indexes, and empty if unknown.
	Indexes string `json:"index_digest,omitempty"`
}

func (n *Node) raftStats(only string, leadersOnly bool) any {
	var replicas []held
	var groups []*multiraft.Group
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if (only == "" || ns.config.Name == only) && (!leadersOnly || r.Leading()) {
			replicas, groups = append(replicas, held{ns, r}), append(groups, r.Group())
		}
		return true
	})
	all, statuses := []raftReply{}, n.raft.Statuses(groups)
	for i, r := range replicas {
		status, ok := statuses[groups[i]]
		if !ok {
			continue
		}
		nodes, conf := r.Members(), status.Conf()
		all = append(all, raftReply{
			Partition: r.Name(), GroupID: r.ns.meta.GroupID(int(r.Partition())), Leader: meta.NodeID(nodes[status.Lead]),
			Members: raftMembers(conf.Voters, nodes), Learners: raftMembers(conf.Learners, nodes),
			Conf: confReply(conf), Stat: statOf(&status),
			Known: n.knownOf(r.ns.config.Name, int(r.Partition())), Indexes: r.IndexDigest(),
		})
	}
	return all
}

func raftMembers(ids []uint64, nodes map[uint64]transport.NodeID) (all []raftMember) {
	for _, id := range ids {
		all = append(all, raftMember{Replica: id, Node: meta.NodeID(nodes[id])})
	}
	return all
}

func statOf(s *multiraft.Status) raftStat {
	stat := raftStat{
		ID: s.ID, Term: s.Term, Vote: s.Vote, Commit: s.Commit, Lead: s.Lead, RaftState: s.RaftState.String(),
		Applied: s.Applied, Transfer: s.LeadTransferee,
	}
	progress := map[string]map[string]any{}
	for id, p := range s.Progress {
		progress[fmt.Sprint(id)] = map[string]any{"match": p.Match, "next": p.Next, "state": p.State.String(), "active": p.RecentActive}
		if s.Unfit[id] {
			progress[fmt.Sprint(id)]["unfit"] = true
		}
	}
	if len(progress) > 0 {
		stat.Progress = progress
	}
	return stat
}

// checksumWait bounds the wait for a position that isn't applied yet.
const checksumWait = 30 * time.Second

// checksumReply is the checksum of a partition's content.
type checksumReply struct {
	Partition string         `json:"partition"`
	Cluster   string         `json:"cluster_id"`
	Checksum  store.Checksum `json:"checksum"`
	// IsLeader says whether this replica led before the checksum was made. The fields below are
	// from the same moment. LastEvent is the last event, so the checksum is of that position or a
	// later one. Clock is the hybrid clock (ns), Now the wall clock (ns).
	IsLeader  bool   `json:"is_leader"`
	LastEvent string `json:"last_event"`
	Clock     int64  `json:"clock"`
	Now       int64  `json:"now"`
}

// checksum answers GET /cluster/checksum/<namespace>-<n>?at=<term-index>. Without at, it is the
// checksum of the current state. watermark (ns) and wall (ms) can be given so that the checksums of
// two clusters use the same ones.
func (n *Node) checksum(w http.ResponseWriter, req *http.Request) {
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		refuse(w, status, err)
		return
	}
	of, err := checksumOf(req.URL.Query())
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	answer := checksumReply{Partition: r.Name(), Cluster: n.opts.ClusterID, IsLeader: r.Leading(), Now: n.opts.clock()().UnixNano()}
	if s, ok := r.State(); ok {
		answer.LastEvent, answer.Clock = s.LastEvent.String(), s.Clock
	}
	answer.Checksum, err = r.ChecksumOf(req.Context(), of)
	switch {
	case errors.Is(err, partition.ErrPast):
		refuse(w, http.StatusConflict, err)
	case errors.Is(err, context.DeadlineExceeded):
		refuse(w, http.StatusRequestTimeout, err)
	case err != nil:
		refuse(w, http.StatusInternalServerError, err)
	default:
		reply(w, answer)
	}
}

func checksumOf(query url.Values) (of partition.ChecksumOf, err error) {
	of.Wait = checksumWait
	if text := query.Get("at"); text != "" {
		if of.At, err = event.ParsePosition(text); err != nil {
			return of, err
		}
	}
	for name, to := range map[string]*int64{"watermark": &of.Watermark, "wall": &of.Wall} {
		if text := query.Get(name); text != "" {
			if *to, err = strconv.ParseInt(text, 10, 64); err != nil {
				return of, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return of, nil
}

// setConsumer answers POST
// /cdc/consumer/<namespace>-<n>?id=<name>&position=<term-index>[@<history>] on the partition's
// leader. The log then keeps all events after the position for that consumer. Without a position
// the consumer is removed.
func (n *Node) setConsumer(w http.ResponseWriter, req *http.Request) {
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		refuse(w, status, err)
		return
	}
	id, text := req.URL.Query().Get("id"), req.URL.Query().Get("position")
	var position event.Position
	if text != "" {
		var history event.History
		position, history, err = event.ParsePositionOf(text)
		if state, _ := r.State(); err == nil && history.Differs(state.History) {
			err = fmt.Errorf("position %s is of another history: the partition's is %s", text, state.History)
		}
	}
	if id == "" || len(id) > maxConsumerID || !utf8.ValidString(id) {
		err = fmt.Errorf("id %.40q: want 1 to %d bytes of UTF-8", id, maxConsumerID)
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err)
		return
	}
	switch err := r.SetConsumer(req.Context(), id, position); {
	case errors.Is(err, partition.ErrNotLeader):
		refuse(w, http.StatusMisdirectedRequest, err)
	case errors.Is(err, partition.ErrAhead):
		refuse(w, http.StatusBadRequest, err)
	case errors.Is(err, partition.ErrConsumers):
		refuse(w, http.StatusConflict, err)
	case err != nil:
		refuse(w, http.StatusServiceUnavailable, err)
	default:
		reply(w, map[string]string{"partition": r.Name(), "id": id, "position": text})
	}
}

// maxConsumerID bounds a consumer's name in bytes.
const maxConsumerID = 255
