package datanode

import (
	"fmt"
	"net/http"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

// replica returns this node's replica of a partition, or nil if it has none that can be read.
func (t *table) replica(namespace string, number uint32) *partition.Replica {
	ns := t.lookup(namespace)
	if ns == nil || int64(number) >= int64(len(ns.replicas)) {
		return nil
	}
	return ns.replica(int(number))
}

// replicaOf returns the replica that a request names, or an error with its HTTP status.
func (t *table) replicaOf(name string) (*partition.Replica, int, error) {
	id, err := meta.ParsePartitionID(name)
	if err != nil {
		return nil, http.StatusBadRequest, err
	}
	ns := t.lookup(id.Namespace)
	if ns == nil || id.Number >= len(ns.replicas) {
		return nil, http.StatusNotFound, fmt.Errorf("no partition %s in this cluster", name)
	}
	r := ns.replicas[id.Number].Load()
	if r == nil {
		return nil, http.StatusNotFound, fmt.Errorf("partition %s has no replica on this node", name)
	}
	return r, 0, nil
}

// eachOf visits this node's replicas of a namespace with its databases, or of all namespaces if c is nil. It leaves out those whose
// stores aren't open yet, because INFO must not wait for them.
func (t *table) eachOf(c *resp.Namespace, visit func(*partition.Replica)) {
	t.each(func(ns *namespace, r *partition.Replica) bool {
		if !r.Late() && (c == nil || ns.config.Name == c.Name || database.Home(ns.config.Name, ns.config.Database) == c.Name) {
			visit(r)
		}
		return true
	})
}

// leaderOf returns a partition's leader. A replica on this node hears of a new leader first, so it
// is asked first. Otherwise the announced leader counts.
func (t *table) leaderOf(namespace string, number int, p *meta.PartitionView) meta.NodeID {
	if here := t.lookup(namespace); here != nil && number < len(here.replicas) {
		if r := here.replica(number); r != nil {
			if l := r.Leadership(); l.Term >= p.Leader.Term {
				return p.Placement.NodeOf(l.Leader)
			}
		} else if s, ok := t.standIns.Load(p.Placement.Partition); ok {
			if l := s.(*partition.StandIn).Leadership(); l.Leader != 0 && l.Term >= p.Leader.Term {
				return p.Placement.NodeOf(l.Leader)
			}
		}
	}
	return p.Leader.Node
}
