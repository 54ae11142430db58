package monitor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// allReady answers GET /node/allready: 200 if the node has all that it should, else 406.
//
//   - Every replica that metadata places here is open. It is sound, and has what its leader has
//     committed, unless a move still copies it.
//   - No replica waits to be taken over from an earlier node at this address. A node with an empty
//     disk gets a new id, and metadata places nothing on that id at first.
//   - No replica is being removed.
func (m *Health) allReady(w http.ResponseWriter, req *http.Request) {
	answerReady(w, m.WaitsFor(req.Context()))
}

func answerReady(w http.ResponseWriter, err error) {
	if err != nil {
		nodeapi.Refuse(w, http.StatusNotAcceptable, err)
		return
	}
	nodeapi.Reply(w, map[string]bool{"ready": true})
}

// WaitsFor returns an error that says what keeps the node from being ready, or nil.
func (m *Health) WaitsFor(ctx context.Context) error {
	doubts := health.Doubts{}
	doubts.Add(m.Report())
	groups, err := replicas.SurveyGroups(ctx, m.o.Raft)
	if err != nil {
		return err
	}
	view := m.o.Meta.View()
	if view.Revision == 0 {
		return errors.New("the node doesn't know its partitions yet")
	}
	if err := m.takesOver(view); err != nil {
		return err
	}
	for _, nv := range view.Namespaces {
		for i := range nv.Partitions {
			if err := m.waitsForReplica(nv, i, groups[nv.GroupID(i)], doubts); err != nil {
				return err
			}
		}
	}
	if m.o.Keeper.Removing() {
		return errors.New("a replica is being removed")
	}
	return nil
}

func (m *Health) waitsForReplica(nv *meta.NamespaceView, i int, g *multiraft.GroupState, doubts health.Doubts) error {
	p := &nv.Partitions[i].Placement
	if !p.HasReplica(m.o.Self.ID) {
		return nil
	}
	ns := m.o.Table.Lookup(nv.Name)
	if ns == nil || ns.Meta.MagicCode != nv.MagicCode {
		return fmt.Errorf("the replica of %s isn't open", p.Partition)
	}
	r, why := ns.Replicas[i].Load(), doubts.About(uint64(m.o.Self.ID), p.Partition.String())
	switch {
	case r == nil:
		return fmt.Errorf("the replica of %s isn't open", p.Partition)
	case slices.Contains(p.Learners[meta.RoleJoining], m.o.Self.ID):
		return nil
	case why != "":
		return errors.New(why)
	case !replicas.Synced(r, g):
		return fmt.Errorf("the replica of %s hasn't applied everything that its leader has committed", p.Partition)
	}
	return nil
}

// takesOver returns an error if another node with this node's raft address and role still has
// replicas. It doesn't matter whether that node counts as live: the registration of a process that
// was killed lasts for some seconds.
func (m *Health) takesOver(view *meta.View) error {
	address := m.o.Self.RaftAddr
	for id, other := range view.Nodes {
		if id == m.o.Self.ID || other.RaftAddr != address || other.Role != m.o.Self.Role {
			continue
		}
		for _, nv := range view.Namespaces {
			for i := range nv.Partitions {
				if p := &nv.Partitions[i].Placement; p.HasReplica(id) {
					return fmt.Errorf("node %d had this address and another data directory, and its replica of %s "+
						"isn't rebuilt yet. The placement driver does that if the partition has a quorum. "+
						"If the disk is only not mounted, mount it and restart the node", id, p.Partition)
				}
			}
		}
	}
	return nil
}

// isSynced answers GET /cluster/israftsynced/<namespace>-<n>: 200 if this node's replica has applied
// everything that its leader has committed, else 406.
func (m *Health) isSynced(w http.ResponseWriter, req *http.Request) {
	r, status, err := m.o.Table.ReplicaOf(req.PathValue("partition"))
	if err != nil {
		nodeapi.Refuse(w, status, err)
		return
	}
	groups, err := replicas.SurveyGroups(req.Context(), m.o.Raft)
	if err == nil && !replicas.Synced(r, groups[m.o.Table.GroupID(r)]) {
		err = fmt.Errorf("the replica of %s hasn't applied everything that its leader has committed", r.Name())
	}
	answerReady(w, err)
}
