package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// changeWait bounds a request that changes a raft group, transferWait one that hands the
	// leadership over.
	changeWait   = 20 * time.Second
	transferWait = 10 * time.Second
	// maxChange bounds the body of a request.
	maxChange = 64 << 10
)

// raftGroups shows and changes the members and leaders of raft groups.
type raftGroups struct{ o *Options }

// routes adds the routes by which a placement driver moves replicas.
func (a raftGroups) routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /cluster/node/addlearner", a.changeMembers(multiraft.AddLearner))
	mux.HandleFunc("POST /cluster/node/add", a.changeMembers(multiraft.AddVoter))
	mux.HandleFunc("POST /cluster/node/remove", a.changeMembers(multiraft.Remove))
	mux.HandleFunc("POST /cluster/leader/transfer/{partition}", a.transferLeader)
	mux.HandleFunc("GET /raft/stats", func(w http.ResponseWriter, r *http.Request) {
		nodeapi.Reply(w, a.raftStats(r.URL.Query().Get("namespace"), nodeapi.LeaderOnly(r)))
	})
}

// changeMembers answers POST /cluster/node/addlearner, add and remove on a partition's leader.
func (a raftGroups) changeMembers(kind multiraft.ChangeKind) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		var c nodeapi.MemberChange
		if err := nodeapi.ReadBody(w, req, maxChange, &c); err != nil {
			nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the request's body: %w", err))
			return
		}
		audit.Describe(req.Context(), map[string]any{"partition": c.Partition, "node": c.Node, "replica": c.Replica}, "")
		ctx, cancel := context.WithTimeout(req.Context(), changeWait)
		defer cancel()
		conf, err := a.changeGroup(ctx, kind, &c)
		if err != nil {
			nodeapi.Refuse(w, changeStatus(err), err)
			return
		}
		a.o.Logger.Info("the members of a partition's raft group are",
			"partition", c.Partition, "voters", conf.Voters, "learners", conf.Learners)
		nodeapi.Reply(w, map[string]nodeapi.RaftConf{"conf": nodeapi.RaftConf(conf)})
	}
}

func (a raftGroups) changeGroup(ctx context.Context, kind multiraft.ChangeKind,
	c *nodeapi.MemberChange) (conf multiraft.Conf, err error) {
	r, status, err := a.o.Table.ReplicaOf(c.Partition)
	if err != nil {
		if status == http.StatusNotFound && a.o.Meta.View().Partition(replicas.PartitionID(c.Partition)) != nil {
			return conf, fmt.Errorf("%w: %w", multiraft.ErrNotLeader, err)
		}
		return conf, fmt.Errorf("%w: %w", multiraft.ErrInvalid, err)
	}
	if a.o.Table.GroupID(r) != c.Group {
		return conf, fmt.Errorf("%w: %s isn't raft group %d", multiraft.ErrInvalid, c.Partition, c.Group)
	}
	if err := a.o.Meta.RefuseStale(replicas.PartitionID(c.Partition).Namespace); err != nil {
		return conf, err
	}
	if kind != multiraft.Remove && r.Leading() {
		if err := a.awaitReplica(ctx, c); err != nil {
			return conf, err
		}
	}
	return r.Group().Change(ctx, multiraft.Change{Kind: kind, Replica: c.Replica, Term: c.Term, Conf: c.ConfIndex})
}

// awaitReplica waits until this node's metadata shows the replica that is to be added. Raft couldn't
// reach it otherwise.
func (a raftGroups) awaitReplica(ctx context.Context, c *nodeapi.MemberChange) error {
	ctx, cancel := context.WithTimeout(ctx, nodeapi.PeerTimeout)
	defer cancel()
	for view := range a.o.Meta.Watch(ctx) {
		p := view.Partition(replicas.PartitionID(c.Partition))
		if p != nil && p.Placement.RaftIDs[c.Node] == c.Replica && c.Replica != 0 {
			return nil
		}
	}
	return fmt.Errorf("%w: metadata doesn't show replica %d of %s on node %d", multiraft.ErrNotNow, c.Replica, c.Partition, c.Node)
}

func changeStatus(err error) int {
	switch {
	case errors.Is(err, multiraft.ErrInvalid):
		return http.StatusBadRequest
	case errors.Is(err, multiraft.ErrNotLeader):
		return http.StatusMisdirectedRequest
	case errors.Is(err, multiraft.ErrOutdated), errors.Is(err, multiraft.ErrNotNow):
		return http.StatusConflict
	}
	return http.StatusServiceUnavailable
}

// transferLeader answers POST /cluster/leader/transfer/<namespace>-<n>?to=<node> on the partition's
// leader.
func (a raftGroups) transferLeader(w http.ResponseWriter, req *http.Request) {
	to, err := strconv.ParseUint(req.URL.Query().Get("to"), 10, 64)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("to: %w: want the id of a node", err))
		return
	}
	r, status, err := a.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	ctx, cancel := context.WithTimeout(req.Context(), transferWait)
	defer cancel()
	var replica uint64
	for id, node := range r.Members() {
		if uint64(node) == to {
			replica = id
		}
	}
	if err := r.HandOver(ctx, replica); err != nil {
		nodeapi.Refuse(w, http.StatusConflict, fmt.Errorf("node %d doesn't lead %s: %w", to, r.Name(), err))
		return
	}
	nodeapi.Reply(w, map[string]any{"partition": r.Name(), "leader_node_id": to})
}
