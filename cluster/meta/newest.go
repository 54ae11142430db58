package meta

import (
	"cmp"
	"maps"
	"slices"
)

// A store that was restored from a backup holds older placements than the data nodes remember. No
// clock or counter is needed to see that. A raft id is given out once, and its replica only moves
// forward through the stages below. So the newer of two statements about a raft id is the one with
// the later stage, whichever release wrote it.
//
// The newest placement names every member of the raft group. A replica enters the placement before
// it enters the group, and its leader has saved that placement by then. It leaves the group first.
type stage int

const (
	unassigned stage = iota // the id is above MaxRaftID
	listening               // a learner that never gets a vote
	joining
	voting
	gone // the id was given out, and no node has it
)

func (p *Placement) stage(raftID uint64) stage {
	switch node := p.NodeOf(raftID); {
	case raftID > p.MaxRaftID:
		return unassigned
	case node == 0:
		return gone
	case p.Has(node):
		return voting
	case slices.Contains(p.Learners[RoleJoining], node):
		return joining
	}
	return listening
}

// Newest combines the placement that a store holds with one that somebody remembers. If known has
// nothing newer, it returns stored itself and false. Otherwise the result shares nothing with them.
// The preferred leader and the orders to delete replicas never make a placement newer.
func Newest(stored, known *Placement) (Placement, bool) {
	if stored.MaxRaftID == known.MaxRaftID && len(stored.Nodes) == len(known.Nodes) &&
		stored.Recovery == known.Recovery && maps.Equal(stored.RaftIDs, known.RaftIDs) {
		return *stored, false
	}
	// A recovery gives up all other replicas, also those that its operator didn't know of.
	later := cmp.Or(cmp.Compare(known.Recovery.Term, stored.Recovery.Term),
		cmp.Compare(known.Recovery.Time, stored.Recovery.Time))
	p, newer := stored.Clone(), later > 0 || known.MaxRaftID > stored.MaxRaftID
	if later > 0 {
		p = known.Clone()
		p.Partition, p.Revision, p.Corrected = stored.Partition, stored.Revision, stored.Corrected
	} else if later == 0 && p.advance(stored, known) {
		newer = true
	}
	p.MaxRaftID = max(stored.MaxRaftID, known.MaxRaftID)
	if !newer || p.Validate() != nil { // only placements that contradict each other leave no voter
		return *stored, false
	}
	if later >= 0 {
		p.takeRemovals(known)
	}
	return p, true
}

// advance moves the replicas of p, a copy of stored, to the later stages that known has. It reports
// whether there were any.
func (p *Placement) advance(stored, known *Placement) (moved bool) {
	for node, id := range stored.RaftIDs {
		is := known.stage(id)
		if is <= stored.stage(id) {
			continue
		}
		p.drop(node)
		moved = true
		if is != gone && known.NodeOf(id) != node { // the restored store gave the id out again, to a learner
			p.orderRemoval(node, Removal{RaftID: id})
		}
	}
	takes := func(node NodeID) bool {
		id := known.RaftIDs[node]
		if known.stage(id) <= stored.stage(id) || p.Has(node) {
			return false
		}
		p.drop(node)
		p.RaftIDs[node], moved = id, true
		return true
	}
	for _, node := range known.Nodes {
		if takes(node) {
			p.Nodes = append(p.Nodes, node)
		}
	}
	for role, nodes := range known.Learners {
		for _, node := range nodes {
			if !takes(node) {
				continue
			}
			if p.Learners == nil {
				p.Learners = map[string][]NodeID{}
			}
			p.Learners[role] = append(p.Learners[role], node)
		}
	}
	if i := slices.Index(p.Nodes, known.Nodes[0]); i > 0 {
		p.Nodes = slices.Insert(slices.Delete(p.Nodes, i, i+1), 0, known.Nodes[0])
	}
	return moved
}

// drop removes a node's replica, if it has one.
func (p *Placement) drop(node NodeID) {
	is := func(id NodeID) bool { return id == node }
	delete(p.RaftIDs, node)
	p.Nodes = slices.DeleteFunc(p.Nodes, is)
	for role, nodes := range p.Learners {
		if p.Learners[role] = slices.DeleteFunc(nodes, is); len(p.Learners[role]) == 0 {
			delete(p.Learners, role)
		}
	}
}

// takeRemovals adds known's orders to delete replicas. An order covers a node's lower raft ids too,
// so none may stay that reaches a replica in use.
func (p *Placement) takeRemovals(known *Placement) {
	for node, order := range known.Removings {
		p.orderRemoval(node, order)
	}
	maps.DeleteFunc(p.Removings, func(node NodeID, order Removal) bool {
		return p.RaftIDs[node] != 0 && p.RaftIDs[node] <= order.RaftID
	})
}

func (p *Placement) orderRemoval(node NodeID, order Removal) {
	if p.Removings == nil {
		p.Removings = map[NodeID]Removal{}
	}
	if order.RaftID > p.Removings[node].RaftID {
		p.Removings[node] = order
	}
}

// Correct returns the change for Catalog.UpdatePlacement that brings a stored placement up to date
// with known. It changes nothing if the placement isn't older. now is in ns since 1970.
func Correct(known *Placement, now int64) func(*Placement) error {
	return func(p *Placement) error {
		if newest, newer := Newest(p, known); newer {
			newest.Corrected = max(now, p.Corrected+1)
			*p = newest
		}
		return nil
	}
}

// Equal reports whether two placements of a partition differ at most in their revisions.
func (p *Placement) Equal(q *Placement) bool {
	return p.MaxRaftID == q.MaxRaftID && p.Recovery == q.Recovery && p.Corrected == q.Corrected &&
		slices.Equal(p.Nodes, q.Nodes) && maps.Equal(p.RaftIDs, q.RaftIDs) && maps.Equal(p.Removings, q.Removings) &&
		maps.EqualFunc(p.Learners, q.Learners, slices.Equal)
}
