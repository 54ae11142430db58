package placedriver

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A node without a lease in etcd may still run and lead, and so may one that this driver doesn't reach. So before a
// finding takes a partition's quorum for lost, the driver asks all of its voters, registered or not.

// testimony is what the voters of a partition say themselves.
type testimony struct {
	answers      int
	led          bool          // one of them knows a leader
	unregistered []meta.NodeID // those that answer, although etcd has them as down
}

// askVoters returns the testimonies on the partitions that have no known leader, and a voter that is away or silent.
// It adds the groups that unregistered nodes lead to the survey.
func (s *surveyor) askVoters(ctx context.Context, now *survey) map[meta.PartitionID]*testimony {
	all, voters := map[meta.PartitionID]*testimony{}, map[meta.NodeID]bool{}
	for _, ns := range now.view.Namespaces {
		for i := range ns.Partitions {
			p := &ns.Partitions[i].Placement
			away := func(id meta.NodeID) bool { return !now.named(id).Up || now.silent[id] != nil }
			if now.groups[p.Partition] == nil && slices.ContainsFunc(p.Nodes, away) {
				all[p.Partition] = new(testimony)
				for _, id := range p.Nodes {
					voters[id] = now.view.Nodes[id] != nil && now.silent[id] == nil
				}
			}
		}
	}
	maps.DeleteFunc(voters, func(_ meta.NodeID, worthAsking bool) bool { return !worthAsking })
	ids := slices.Sorted(maps.Keys(voters))
	reports := make([][]nodeapi.RaftGroup, len(ids))
	var asking errgroup.Group
	asking.SetLimit(asked)
	for i, id := range ids {
		asking.Go(func() (err error) {
			reports[i], err = s.client.groups(ctx, &now.view.Nodes[id].Node, "", false)
			return err
		})
	}
	_ = asking.Wait() // a silent node gives no testimony
	for i, node := range ids {
		for _, r := range reports[i] {
			id, _ := meta.ParsePartitionID(r.Partition) // all has no malformed name
			if t := all[id]; t != nil && describes(&r, now.view, id) {
				if t.add(now.view.Nodes[node], &r); r.Stat.Lead != 0 && r.Stat.Lead == r.Stat.ID {
					now.add(node, &r)
				}
			}
		}
	}
	return all
}

func (t *testimony) add(from *meta.NodeView, r *nodeapi.RaftGroup) {
	t.answers++
	t.led = t.led || r.Stat.Lead != 0
	if !from.Live {
		t.unregistered = append(t.unregistered, from.ID)
	}
}

// correct changes a flaw that rests on etcd's list of live nodes, or on this driver's lines. t may be nil.
func (t *testimony) correct(f health.Flaw) health.Flaw {
	switch {
	case t == nil:
		return f
	case len(t.unregistered) > 0:
		f.Objection = fmt.Sprintf("node %d runs and answers, although it isn't registered", t.unregistered[0])
	case t.led:
		f.Objection = "a replica still hears from a leader"
	}
	if t.led && f.Code == health.NoQuorum {
		f.Code, f.Stuck = health.NotChecked, true
		f.Reason = "it has a leader, but its quorum is not checked: some of its nodes don't reach etcd, or don't " +
			"answer the placement driver"
	}
	return f
}

// missesLeader reports whether a replica hears from a leader that doesn't answer this driver.
func (s *survey) missesLeader() bool {
	for id, t := range s.testimonies {
		if t.led && s.groups[id] == nil {
			return true
		}
	}
	return false
}

// recoverable reports whether some of a partition's voters answer, and too few for a leader.
func (s *survey) recoverable(id meta.PartitionID) bool {
	t := s.testimonies[id]
	return t != nil && t.answers > 0 && t.answers <= len(s.view.Partition(id).Placement.Nodes)/2
}
