package placedriver

import (
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
)

// situation is everything that planning and explaining depend on.
type situation struct {
	*survey
	settings settings
	running  []placement.Step
	grace    time.Duration
}

// picture describes the cluster for package placement.
func (s *situation) picture() *placement.Picture {
	p := &placement.Picture{
		Now: s.at, Running: s.running,
		Settings: placement.Settings{
			Balancing: s.settings.Balance && s.settings.Window.open(s.at.Hour()), Upgrading: s.settings.Upgrading,
			StableNodes: s.settings.StableNodes, Grace: s.grace,
		},
	}
	for id, n := range s.view.Nodes {
		if n.Role == "" {
			p.Nodes = append(p.Nodes, s.node(id, n))
		}
	}
	for id := range unregistered(s.view) {
		p.Nodes = append(p.Nodes, placement.Node{ID: id, AwaySince: s.awaySince(id)})
	}
	for name, ns := range s.view.Namespaces {
		p.Namespaces = append(p.Namespaces, placement.Namespace{
			Name: name, Replicas: ns.Replicas, Tags: ns.Tags, LeaderDCs: s.view.LeaderDCs(name),
		})
		for i := range ns.Partitions {
			p.Partitions = append(p.Partitions, s.partition(&ns.Partitions[i].Placement))
		}
	}
	return p
}

func (s *situation) node(id meta.NodeID, n *meta.NodeView) placement.Node {
	one := placement.Node{ID: id, Tags: n.Tags}
	if !n.Live {
		one.AwaySince = s.awaySince(id)
		one.ReplaceBy = s.successor(n)
	} else if s.settings.Away[id] != 0 { // the elected driver has yet to note the return
		one.BackSince = s.at
	} else if ns := s.settings.Back[id]; ns != 0 {
		one.BackSince = time.Unix(0, ns)
	}
	if by, draining := s.settings.Draining[id]; draining {
		one.Draining, one.ReplaceBy = true, by
	}
	if sizes := s.sizes[id]; sizes != nil {
		one.Disk, one.Free = sizes.disk, sizes.free+sizes.reclaimable
		one.Holder, one.Spare = sizes.holder, sizes.spare
	}
	return one
}

func (s *situation) awaySince(id meta.NodeID) time.Time {
	if ns := s.settings.Away[id]; ns != 0 {
		return time.Unix(0, ns)
	}
	return s.at
}

// successor returns the live node that has taken over a dead node's address, or 0. That is a node
// whose disk was replaced: it registers with a new id. If the disk was only not mounted, the old id
// comes back, and succeeds the new one in turn. That loses nothing, because a replica leaves only
// after a quorum of the others has built its replacement.
func (s *situation) successor(dead *meta.NodeView) meta.NodeID {
	for _, n := range s.view.LiveNodes() {
		if n.RaftAddr == dead.RaftAddr && n.Role == dead.Role {
			return n.ID
		}
	}
	return 0
}

func (s *situation) partition(p *meta.Placement) placement.Partition {
	part := s.groups[p.Partition].partition(p)
	part.Bytes = s.stored(p.Partition).bytes
	if id := s.toRebuild(p); p.Has(id) {
		part.Lost = append(part.Lost, id)
	}
	return part
}

// toRebuild returns the node whose replica an operator wants to be built anew, or 0.
func (s *situation) toRebuild(p *meta.Placement) meta.NodeID {
	return p.NodeOf(s.settings.Rebuild[p.Partition.String()])
}
