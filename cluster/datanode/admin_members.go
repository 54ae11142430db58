package datanode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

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

// memberRoutes adds the routes by which a placement driver moves replicas.
func (n *Node) memberRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /cluster/node/addlearner", n.changeMembers(multiraft.AddLearner))
	mux.HandleFunc("POST /cluster/node/add", n.changeMembers(multiraft.AddVoter))
	mux.HandleFunc("POST /cluster/node/remove", n.changeMembers(multiraft.Remove))
	mux.HandleFunc("POST /cluster/leader/transfer/{partition}", n.transferLeader)
	mux.HandleFunc("GET /cluster/israftsynced/{partition}", n.isSynced)
	mux.HandleFunc("GET /cluster/raft/end/{partition}", n.tellEnd)
	mux.HandleFunc("GET /node/allready", n.allReady)
}

// changeMembers answers POST /cluster/node/addlearner, add and remove on a partition's leader.
func (n *Node) changeMembers(kind multiraft.ChangeKind) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		var c nodeapi.MemberChange
		if err := nodeapi.ReadBody(w, req, maxChange, &c); err != nil {
			nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("the request's body: %w", err))
			return
		}
		ctx, cancel := context.WithTimeout(req.Context(), changeWait)
		defer cancel()
		conf, err := n.changeGroup(ctx, kind, &c)
		if err != nil {
			nodeapi.Refuse(w, changeStatus(err), err)
			return
		}
		n.opts.Logger.Info("the members of a partition's raft group are", "partition", c.Partition, "voters", conf.Voters, "learners", conf.Learners)
		nodeapi.Reply(w, map[string]nodeapi.RaftConf{"conf": nodeapi.RaftConf(conf)})
	}
}

func (n *Node) changeGroup(ctx context.Context, kind multiraft.ChangeKind,
	c *nodeapi.MemberChange) (conf multiraft.Conf, err error) {
	r, status, err := n.table.replicaOf(c.Partition)
	if err != nil {
		if status == http.StatusNotFound && n.opts.Meta.View().Partition(partitionID(c.Partition)) != nil {
			return conf, fmt.Errorf("%w: %w", multiraft.ErrNotLeader, err)
		}
		return conf, fmt.Errorf("%w: %w", multiraft.ErrInvalid, err)
	}
	if n.groupID(r) != c.Group {
		return conf, fmt.Errorf("%w: %s isn't raft group %d", multiraft.ErrInvalid, c.Partition, c.Group)
	}
	if err := n.known.refuseStale(partitionID(c.Partition).Namespace); err != nil {
		return conf, err
	}
	if kind != multiraft.Remove && r.Leading() {
		if err := n.awaitReplica(ctx, c); err != nil {
			return conf, err
		}
	}
	return r.Group().Change(ctx, multiraft.Change{Kind: kind, Replica: c.Replica, Term: c.Term, Conf: c.ConfIndex})
}

// awaitReplica waits until this node's metadata shows the replica that is to be added. Raft couldn't
// reach it otherwise.
func (n *Node) awaitReplica(ctx context.Context, c *nodeapi.MemberChange) error {
	ctx, cancel := context.WithTimeout(ctx, nodeapi.PeerTimeout)
	defer cancel()
	for view := range n.opts.Meta.Watch(ctx) {
		if p := view.Partition(partitionID(c.Partition)); p != nil && p.Placement.RaftIDs[c.Node] == c.Replica && c.Replica != 0 {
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
func (n *Node) transferLeader(w http.ResponseWriter, req *http.Request) {
	to, err := strconv.ParseUint(req.URL.Query().Get("to"), 10, 64)
	if err != nil {
		nodeapi.Refuse(w, http.StatusBadRequest, fmt.Errorf("to: %w: want the id of a node", err))
		return
	}
	r, status, err := n.table.replicaOf(req.PathValue("partition"))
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
