package resp

import "slices"

// This file describes a namespace as a Redis Cluster. Clients keep that map, some of them until a command fails:
//
//  1. Every slot has a master, unless no node has a cluster port. Clients ask during a change of leaders, because a
//     MOVED makes them, and they fail a command whose slot has none.
//  2. An unreachable replica is left out. One that answers counts as failed while it stops or is cut off.
//  3. A master counts as failed only if no election has replaced it in time. Clients may drop a failed node from
//     their map, together with its slots.

// slotSpan is a range of slots, both ends included.
type slotSpan struct{ first, last int }

// member is a node of a shard.
type member struct {
	Node
	disconnected bool // this node can't reach it
	failed       bool // clients should avoid it
}

// shard is a node with the slots that it leads and the nodes that hold replicas of them.
type shard struct {
	master member
	spans  []slotSpan
	served int // the number of its slots for which commands aren't refused
	// only nodes that lead nothing: clients treat a node as either a master or a replica
	replicas []member
}

// lastLeader returns a partition's leader, or the last one while there is none.
func (s *Server) lastLeader(ns *Namespace, partition int) (Node, bool) {
	leader, known := s.backend.Leader(ns, partition)
	if known || s.opt.LastLeader == nil {
		return leader, known
	}
	return s.opt.LastLeader(ns, partition)
}

// topology returns one shard for each leading node, ordered by slot.
func topology(who *session) []*shard {
	if who.ns == nil { // like any other database but 0, an unused one has no cluster port
		return nil
	}
	m := slotMap{srv: who.srv, ns: who.ns, down: who.srv.contact.Unreachable(), listed: map[uint64]*shard{}}
	// Each partition's leader is read once, so that an election can't make the two passes differ.
	owners := make([]*shard, m.ns.Partitions)
	for p := range owners {
		if owners[p] = m.assign(p); owners[p] == nil {
			return nil
		}
	}
	for p, s := range owners {
		m.addReplicas(s, p)
	}
	return m.shards
}

// slotMap builds the result of topology.
type slotMap struct {
	srv    *Server
	ns     *Namespace
	down   map[uint64]bool
	shards []*shard
	listed map[uint64]*shard // by the ids of masters and replicas
	spare  Node              // the result of anyNode, once it is known
}

// assign gives a partition's slots to a shard. It returns nil if no node has a cluster port.
func (m *slotMap) assign(partition int) *shard {
	master, _ := m.srv.lastLeader(m.ns, partition)
	usable := master.ClusterPort != 0
	if !usable { // another node answers CLUSTERDOWN for these slots, and clients can use the rest of the map
		if master = m.anyNode(); master.ClusterPort == 0 {
			return nil
		}
	}
	s := m.listed[master.ID]
	if s == nil {
		s = &shard{master: member{Node: master, disconnected: m.down[master.ID]}}
		m.shards, m.listed[master.ID] = append(m.shards, s), s
	}
	first, last := slotRange(m.ns, partition)
	s.add(first, last)
	if m.srv.contact.stillLost(m.ns, partition) {
		s.master.failed = s.master.disconnected
	} else if usable {
		s.served += last - first + 1
	}
	return s
}

// anyNode returns a node of the namespace that has a cluster port, or the zero Node.
func (m *slotMap) anyNode() Node {
	for p := 0; p < m.ns.Partitions && m.spare.ClusterPort == 0; p++ {
		nodes := m.srv.backend.Replicas(m.ns, p)
		if i := slices.IndexFunc(nodes, func(n Node) bool { return n.ClusterPort != 0 && !m.down[n.ID] }); i >= 0 {
			m.spare = nodes[i]
		}
	}
	return m.spare
}

func (s *shard) add(first, last int) {
	if first > last {
		return
	}
	if n := len(s.spans); n > 0 && s.spans[n-1].last+1 == first {
		s.spans[n-1].last = last
		return
	}
	s.spans = append(s.spans, slotSpan{first, last})
}

// addReplicas adds the nodes of a partition to its shard, unless they are listed already.
func (m *slotMap) addReplicas(s *shard, partition int) {
	opt := &m.srv.opt
	for _, n := range m.srv.backend.Replicas(m.ns, partition) {
		// Redis lists a dead node with a flag. But as long as a node is listed, Lettuce keeps the commands that it
		// has queued for it, until they time out. Once the node is gone, it sends them to the new master.
		if m.listed[n.ID] != nil || n.ClusterPort == 0 || m.down[n.ID] {
			continue
		}
		// A node that answers stays listed, or Lettuce would also repeat the commands that are under way to it.
		cutOff := n.ID == opt.NodeID && m.srv.contact.stillLost(m.ns, partition)
		failed := cutOff || opt.Absent != nil && opt.Absent(n.ID)
		s.replicas, m.listed[n.ID] = append(s.replicas, member{Node: n, failed: failed}), s
	}
}
