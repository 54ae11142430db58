package placedriver

import (
	"fmt"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
)

// action is what a step has to do next.
type action struct {
	kind actionKind
	// node is the node that the action is about. replica is the raft id if it concerns the group.
	node    meta.NodeID
	replica uint64
	// consumer is set if the replica is guarded for that consumer.
	consumer string
}

type actionKind int

const (
	finish    actionKind = iota // nothing is left to do
	copying                     // wait until the new replica has caught up
	guarding                    // wait until the other replicas can do without this one
	outdated                    // wait: metadata is older than the group
	comparing                   // wait until the replica has been compared with the others
	cleared                     // the comparison has ended
	join                        // metadata: the node gets a replica without a vote
	admit                       // group: the replica joins without a vote
	promote                     // group: the replica gets a vote
	enrol                       // metadata: the replica has a vote
	hand                        // group: the node becomes the leader
	expel                       // group: the replica leaves
	leave                       // metadata: the node deletes its replica
	prefer                      // metadata: the node becomes the preferred leader
)

// String says what the action does, for people.
func (a action) String() string {
	switch a.kind {
	case finish:
		return "done"
	case copying:
		return fmt.Sprintf("node %d copies the data", a.node)
	case guarding:
		if a.consumer != "" {
			return fmt.Sprintf("the replica on node %d stays, because only its log has the changes that consumer %q "+
				"hasn't read: let that catch up, or remove it", a.node, a.consumer)
		}
		return fmt.Sprintf("the replica on node %d stays until the others have caught up", a.node)
	case outdated:
		return "the metadata is older than the raft group: etcd was restored from an older backup"
	case comparing:
		return fmt.Sprintf("the replica on node %d is compared with the others", a.node)
	case cleared:
		return fmt.Sprintf("the replica on node %d may be removed", a.node)
	case join, admit:
		return fmt.Sprintf("node %d gets a replica", a.node)
	case promote, enrol:
		return fmt.Sprintf("the replica on node %d gets a vote", a.node)
	case hand, prefer:
		return fmt.Sprintf("node %d becomes the leader", a.node)
	default:
		return fmt.Sprintf("the replica on node %d is removed", a.node)
	}
}

// next returns what a step has to do, given the partition's metadata and its raft group. It depends
// on nothing else, so any driver can continue a step anywhere. g must have been read before p:
// otherwise a replica that just joined would look like one that metadata has given up.
//
// The order of changes keeps raft ids from being used twice, and delayed requests of a deposed driver
// from doing harm. A replica enters metadata, as a learner, before it enters the group. It leaves the
// group only when metadata lists it with the voters, and leaves metadata last. So a learner that
// metadata knows and the group doesn't was never a member.
func next(s *placement.Step, p *meta.Placement, g *group) action {
	if g.newer(p) {
		return action{kind: outdated}
	}
	if id := g.orphan(p); id != 0 {
		return action{kind: expel, replica: id}
	}
	if s.Kind == placement.Move || s.Kind == placement.Add {
		if a := g.bring(p, s.To); a.kind != finish {
			return a
		}
	}
	if s.Kind == placement.Move || s.Kind == placement.Remove {
		if a := g.dismiss(p, s); a.kind != finish {
			return a
		}
	}
	switch {
	case !p.Has(s.Leader), s.Kind == placement.HandOver && g.avoids(p.RaftIDs[s.Leader]):
		return action{}
	case p.Nodes[0] != s.Leader:
		return action{kind: prefer, node: s.Leader}
	case s.Kind == placement.HandOver && g.leader != s.Leader:
		return action{kind: hand, node: s.Leader}
	}
	return action{}
}

// bring returns the next action until the node has a voting replica.
func (g *group) bring(p *meta.Placement, node meta.NodeID) action {
	a := action{node: node, replica: p.RaftIDs[node]}
	switch {
	case !p.HasReplica(node):
		a.kind = join
	case slices.Contains(g.voters, a.replica):
		if !p.Has(node) {
			a.kind = enrol
		}
	case slices.Contains(g.learners, a.replica):
		if a.kind = copying; g.near(a.replica) {
			a.kind = promote
		}
	case p.Has(node):
		a.kind = leave // it left the group, so the node needs a new replica
	default:
		a.kind = admit
	}
	return a
}

// dismiss returns the next action until the node that the step takes a replica from has none, or
// until it turns out that the group needs that replica.
func (g *group) dismiss(p *meta.Placement, s *placement.Step) action {
	node := s.From
	a := action{node: node, replica: p.RaftIDs[node]}
	member := slices.Contains(g.voters, a.replica) || slices.Contains(g.learners, a.replica)
	part := g.partition(p)
	switch {
	case !p.HasReplica(node):
		return action{}
	case !member:
		a.kind = leave
	case !p.Has(node):
		a.kind = enrol
	case slices.Contains(g.voters, a.replica) && len(g.voters) <= s.Keep:
		return action{}
	case !part.MayRemove(node, s.Keep):
		a.kind = guarding
	case g.leader == node:
		if a.node = g.heir(p, node, s.Leader); a.node == 0 {
			return action{kind: guarding, node: node}
		}
		a.kind = hand
	default:
		a.kind = expel
	}
	return a
}

// heir returns the voter that takes over the leadership: the wanted one, or else any that has caught
// up and accepts it. It returns 0 if there is none.
func (g *group) heir(p *meta.Placement, from, wanted meta.NodeID) meta.NodeID {
	for _, id := range slices.Concat([]meta.NodeID{wanted}, p.Nodes) {
		r := p.RaftIDs[id]
		if id != from && p.Has(id) && slices.Contains(g.voters, r) && g.near(r) && !g.progress[r].Unfit {
			return id
		}
	}
	return 0
}

// change returns the change of metadata that an action stands for, or nil. Repeating it changes
// nothing. now is in nanoseconds since 1970.
func (a action) change(now int64) func(*meta.Placement) error {
	var change func(*meta.Placement)
	switch a.kind {
	case join:
		change = a.join
	case enrol:
		change = a.enrol
	case leave:
		change = func(p *meta.Placement) { a.leave(p, now) }
	case prefer:
		change = a.prefer
	default:
		return nil
	}
	return func(p *meta.Placement) error { change(p); return nil }
}

func (a action) join(p *meta.Placement) {
	if p.HasReplica(a.node) {
		return
	}
	if p.Learners == nil {
		p.Learners = map[string][]meta.NodeID{}
	}
	p.MaxRaftID++
	p.RaftIDs[a.node] = p.MaxRaftID
	p.Learners[meta.RoleJoining] = append(p.Learners[meta.RoleJoining], a.node)
}

func (a action) enrol(p *meta.Placement) {
	if !p.Has(a.node) && p.RaftIDs[a.node] == a.replica {
		dropLearner(p, a.node)
		p.Nodes = append(p.Nodes, a.node)
	}
}

func (a action) leave(p *meta.Placement, now int64) {
	if p.RaftIDs[a.node] != a.replica || a.replica == 0 {
		return
	}
	dropLearner(p, a.node)
	p.Nodes = slices.DeleteFunc(p.Nodes, func(id meta.NodeID) bool { return id == a.node })
	delete(p.RaftIDs, a.node)
	if p.Removings == nil {
		p.Removings = map[meta.NodeID]meta.Removal{}
	}
	p.Removings[a.node] = meta.Removal{RaftID: a.replica, Time: now}
}

func (a action) prefer(p *meta.Placement) {
	if i := slices.Index(p.Nodes, a.node); i > 0 {
		p.Nodes = slices.Insert(slices.Delete(p.Nodes, i, i+1), 0, a.node)
	}
}

func dropLearner(p *meta.Placement, node meta.NodeID) {
	for role, nodes := range p.Learners {
		nodes = slices.DeleteFunc(nodes, func(id meta.NodeID) bool { return id == node })
		if p.Learners[role] = nodes; len(nodes) == 0 {
			delete(p.Learners, role)
		}
	}
}
