package faults

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
)

// A run keeps a majority of each partition's replicas intact. The number of voters may fall to three
// at any time, so at most one replica of a partition is harmed.

// stormAnyReplica is the raft id of a harm that may pass to other replicas, and so never counts as over.
const stormAnyReplica = math.MaxUint64

// stormAnyPartition is the partition of a harm that a growth may pass on. It counts for all of them.
const stormAnyPartition = -1

// stormHarm is a replica that has lost data, or is about to.
type stormHarm struct {
	partition int
	raftID    uint64
	// rebuilt reports whether the replica has its data again. It is nil if only a replica with
	// another raft id can take its place.
	rebuilt func(r, leader *Replica) bool
}

// over reports whether the replica has left its group, or has been rebuilt.
func (h *stormHarm) over(g *Group) bool {
	if g.Leader == nil || h.raftID == stormAnyReplica {
		return false
	}
	if conf := g.Leader.Conf; !slices.Contains(conf.Voters, h.raftID) && !slices.Contains(conf.Learners, h.raftID) {
		return true
	}
	i := slices.IndexFunc(g.Replicas, func(r *Replica) bool { return r.Stat.ID == h.raftID })
	return i >= 0 && h.rebuilt != nil && h.rebuilt(g.Replicas[i], g.Leader)
}

// stormRaftID returns the raft id of the replica in a node's directory, or 0.
func stormRaftID(n *Node, partition int) (id uint64) {
	if text, err := os.ReadFile(filepath.Join(n.ReplicaDir(partition), "replica")); err == nil {
		_, _ = fmt.Sscan(string(text), &id) // stays 0
	}
	return id
}

// mayHarm reports whether the partitions keep an intact majority if each loses one replica.
func (s *storm) mayHarm(partitions ...int) bool {
	groups := s.Groups()
	settled := s.growth.to == len(groups) && s.Settled() == nil
	if s.growth.open = s.growth.open && !settled; len(groups) < s.partitions() { // etcd was restored
		return false
	}
	s.harmed = slices.DeleteFunc(s.harmed, func(h *stormHarm) bool {
		if h.partition != stormAnyPartition {
			return h.over(&groups[h.partition])
		}
		// All replicas have caught up, but a garbled file may still wait to be read.
		leader := groups[0].Leader
		return settled && leader != nil && h.raftID != stormAnyReplica &&
			(h.rebuilt == nil || h.rebuilt(leader, leader))
	})
	for p, g := range groups {
		harmed := func(h *stormHarm) bool { return h.partition == p || h.partition == stormAnyPartition }
		if (s.growth.open || slices.Contains(partitions, p)) &&
			(g.Leader == nil || len(g.Leader.Conf.Voters) < 3 || slices.ContainsFunc(s.harmed, harmed)) {
			return false
		}
	}
	return true
}

// harm records that a node's replicas of the partitions aren't intact.
func (s *storm) harm(n *Node, rebuilt func(r, leader *Replica) bool, partitions ...int) {
	if s.growth.open {
		s.harmed = append(s.harmed, &stormHarm{partition: stormAnyPartition, rebuilt: rebuilt})
		return
	}
	for _, p := range partitions {
		s.harmed = append(s.harmed, &stormHarm{partition: p, raftID: stormRaftID(n, p), rebuilt: rebuilt})
	}
}

// held returns the partitions that have a directory on a node.
func (s *storm) held(n *Node) (partitions []int) {
	for p := range max(s.partitions(), s.growth.to) {
		if _, err := os.Stat(n.ReplicaDir(p)); err == nil {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// move counts as harm, because the old replica leaves before the new one joins.
func (s *storm) move(r *rand.Rand) string {
	n, p := s.victim(r), r.IntN(s.partitions())
	if !s.mayHarm(p) || stormRaftID(n, p) == 0 {
		return ""
	}
	if s.Driver.Call(http.MethodDelete, movePath(p, n), nil) != nil {
		return ""
	}
	s.harm(n, nil, p)
	return fmt.Sprintf("move %s from %s", Partition(p), n)
}

func (s *storm) wipe(r *rand.Rand) string {
	n := s.victim(r)
	if !s.mayHarm(s.held(n)...) {
		return ""
	}
	s.down(r, n)
	s.harm(n, nil, s.held(n)...)
	n.Wipe()
	return "wipe " + n.Name
}
