package resp

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/zankv/zankv/cluster/resp/forwardpb"
)

// ttlSamples is the number of a database's partitions that estimate their keys' average TTL. A hash
// spreads the keys, so partitions are alike.
const ttlSamples = 16

// infoKeyspace has a line for each database with keys. It counts the same partitions as DBSIZE.
func infoKeyspace(who *session) []InfoField {
	if who.kind == ClusterPort || who.home == nil {
		return who.srv.backend.Info(who.home, "keyspace")
	}
	databases := who.databases()
	fields := make([]InfoField, len(databases))
	var group sync.WaitGroup
	for i, ns := range databases {
		group.Go(func() {
			fields[i] = InfoField{"db" + strconv.Itoa(ns.Database-who.home.Database), keyspaceLine(who.srv.sizes(ns))}
		})
	}
	group.Wait()
	return slices.DeleteFunc(fields, func(f InfoField) bool { return f.Value == "" })
}

// sizes describes one replica of each partition: the leader, or else this node's, or else another
// node's. It doesn't wait for an election, and leaves out a partition if none of them answers.
func (s *Server) sizes(ns *Namespace) map[int]*forwardpb.ReplicaStatus {
	here := func(*Namespace, int) (Node, bool) { return Node{ID: s.opt.NodeID}, true }
	found := make(map[int]*forwardpb.ReplicaStatus, ns.Partitions)
	for _, choose := range []func(*Namespace, int) (Node, bool){s.backend.Leader, here, s.otherFollower} {
		var missing []int
		for number := range ns.Partitions {
			if found[number] == nil {
				missing = append(missing, number)
			}
		}
		maps.Copy(found, s.statuses(ns, missing, choose, ttlSamples))
	}
	return found
}

// otherFollower returns a node with a replica of a partition that is neither this one nor the
// leader.
func (s *Server) otherFollower(ns *Namespace, partition int) (Node, bool) {
	leader, _ := s.backend.Leader(ns, partition)
	for _, node := range s.backend.Replicas(ns, partition) {
		if node.ID != leader.ID && node.ID != s.opt.NodeID {
			return node, true
		}
	}
	return Node{}, false
}

// keyspaceLine sums up a database's partitions. It returns "" if they have no keys.
func keyspaceLine(replicas map[int]*forwardpb.ReplicaStatus) string {
	var keys, expires, sampled int64
	var left float64
	for _, r := range replicas {
		keys, expires = keys+r.Keys, expires+r.Expires
		if r.AverageTtl > 0 {
			sampled, left = sampled+r.Expires, left+r.AverageTtl*float64(r.Expires)
		}
	}
	if keys == 0 {
		return ""
	}
	return fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%.0f", keys, expires, left/float64(max(sampled, 1)))
}
