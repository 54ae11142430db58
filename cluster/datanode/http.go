package datanode

import (
	"context"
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
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// routes returns the node's HTTP API. Paths and JSON follow the original ZanKV where it has them.
func (n *Node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ping", n.ping)
	mux.HandleFunc("GET /health", n.healthy)
	mux.HandleFunc("POST /health/driver", n.hearDriver)
	mux.HandleFunc("GET /info", func(w http.ResponseWriter, _ *http.Request) { nodeapi.Reply(w, n.info()) })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, r *http.Request) { nodeapi.Reply(w, n.stats(r)) })
	mux.HandleFunc("GET /raft/stats", func(w http.ResponseWriter, r *http.Request) {
		nodeapi.Reply(w, n.raftStats(r.URL.Query().Get("namespace"), nodeapi.LeaderOnly(r)))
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

func (n *Node) raftStats(only string, leadersOnly bool) []nodeapi.RaftGroup {
	var replicas []held
	var groups []*multiraft.Group
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if (only == "" || ns.config.Name == only) && (!leadersOnly || r.Leading()) {
			replicas, groups = append(replicas, held{ns, r}), append(groups, r.Group())
		}
		return true
	})
	all, statuses := []nodeapi.RaftGroup{}, n.raft.Statuses(groups)
	for i, r := range replicas {
		status, ok := statuses[groups[i]]
		if !ok {
			continue
		}
		nodes, conf := r.Members(), status.Conf()
		all = append(all, nodeapi.RaftGroup{
			Partition: r.Name(), GroupID: r.ns.meta.GroupID(int(r.Partition())), Leader: meta.NodeID(nodes[status.Lead]),
			Members: raftMembers(conf.Voters, nodes), Learners: raftMembers(conf.Learners, nodes),
			Conf: (*nodeapi.RaftConf)(&conf), Stat: statOf(&status),
			Known: n.knownOf(r.ns.config.Name, int(r.Partition())), Indexes: r.IndexDigest(),
		})
	}
	return all
}

func raftMembers(ids []uint64, nodes map[uint64]transport.NodeID) (all []nodeapi.RaftMember) {
	for _, id := range ids {
		all = append(all, nodeapi.RaftMember{Replica: id, Node: meta.NodeID(nodes[id])})
	}
	return all
}

func statOf(s *multiraft.Status) nodeapi.RaftStat {
	stat := nodeapi.RaftStat{
		ID: s.ID, Term: s.Term, Vote: s.Vote, Commit: s.Commit, Lead: s.Lead, RaftState: s.RaftState.String(),
		Applied: s.Applied, Transfer: s.LeadTransferee, Progress: map[uint64]nodeapi.Follower{},
	}
	for id, p := range s.Progress {
		stat.Progress[id] = nodeapi.Follower{
			Match: p.Match, Next: p.Next, State: p.State.String(), Active: p.RecentActive, Unfit: s.Unfit[id],
		}
	}
	return stat
}

// checksumWait bounds the wait for a position that isn't applied yet.
const checksumWait = 30 * time.Second

// checksum answers GET /cluster/checksum/<namespace>-<n>?at=<term-index>. Without at, it is the
// checksum of the current state. watermark (ns) and wall (ms) can be given so that the checksums of
// two clusters use the same ones.
func (n *Node) checksum(w http.ResponseWriter, req *http.Request) {
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	of, err := checksumOf(req.URL.Query())
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	answer := nodeapi.Checksum{
		Partition: r.Name(), Cluster: n.opts.ClusterID, IsLeader: r.Leading(), Now: n.opts.clock()().UnixNano(),
	}
	if s, ok := r.State(); ok {
		answer.LastEvent, answer.Clock = s.LastEvent.String(), s.Clock
	}
	answer.Checksum, err = r.ChecksumOf(req.Context(), of)
	switch {
	case errors.Is(err, partition.ErrPast):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case errors.Is(err, context.DeadlineExceeded):
		nodeapi.Refuse(w, http.StatusRequestTimeout, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusInternalServerError, err)
	default:
		nodeapi.Reply(w, answer)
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
		nodeapi.Refuse(w, status, err)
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
		nodeapi.Refuse(w, http.StatusBadRequest, err)
		return
	}
	switch err := r.SetConsumer(req.Context(), id, position); {
	case errors.Is(err, partition.ErrNotLeader):
		nodeapi.Refuse(w, http.StatusMisdirectedRequest, err)
	case errors.Is(err, partition.ErrAhead):
		nodeapi.Refuse(w, http.StatusBadRequest, err)
	case errors.Is(err, partition.ErrConsumers):
		nodeapi.Refuse(w, http.StatusConflict, err)
	case err != nil:
		nodeapi.Refuse(w, http.StatusServiceUnavailable, err)
	default:
		nodeapi.Reply(w, map[string]string{"partition": r.Name(), "id": id, "position": text})
	}
}

// maxConsumerID bounds a consumer's name in bytes.
const maxConsumerID = 255
