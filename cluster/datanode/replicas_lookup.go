package datanode

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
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

// held is a replica on this node.
type held struct {
	ns *namespace
	*partition.Replica
}

// replicaNamed returns this node's replica of a partition, or nil.
func (t *table) replicaNamed(name string) *partition.Replica {
	r, _, _ := t.replicaOf(name)
	return r
}

func (t *table) replicaOfGroup(id uint64) (found *partition.Replica) {
	t.each(func(ns *namespace, r *partition.Replica) bool {
		if ns.meta.GroupID(int(r.Partition())) == id {
			found = r
		}
		return found == nil
	})
	return found
}

// groupID returns the id of a replica's raft group, or 0 if the namespace was purged meanwhile.
func (t *table) groupID(r *partition.Replica) uint64 {
	ns := t.lookup(partitionID(r.Name()).Namespace)
	if ns == nil {
		return 0
	}
	return ns.meta.GroupID(int(r.Partition()))
}

// partitionsOf returns the sorted names of this node's replicas of a namespace and its databases, or
// of all namespaces if name is "".
func (t *table) partitionsOf(name string) (names []string) {
	t.each(func(ns *namespace, r *partition.Replica) bool {
		if name == "" || ns.meta.Name == name || database.Home(ns.meta.Name, ns.meta.Database) == name {
			names = append(names, r.Name())
		}
		return true
	})
	slices.SortFunc(names, func(a, b string) int {
		x, y := partitionID(a), partitionID(b)
		return cmp.Or(strings.Compare(x.Namespace, y.Namespace), x.Number-y.Number)
	})
	return names
}

// family returns a namespace and its databases, or all namespaces if name is "", ordered by name. It
// leaves out deleted ones.
func (t *table) family(name string) (all []*namespace, err error) {
	byName := t.current.Load().byName
	for _, other := range slices.Sorted(maps.Keys(byName)) {
		ns := byName[other]
		if !ns.config.Deleted && (name == "" || name == other || name == database.Home(other, ns.config.Database)) {
			all = append(all, ns)
		}
	}
	if name != "" && all == nil {
		return nil, fmt.Errorf("there is no namespace %.40q", name)
	}
	return all, nil
}

func partitionID(name string) meta.PartitionID {
	id, _ := meta.ParsePartitionID(name) // the name was checked before
	return id
}

// surveyGroups returns the state of the raft groups by their ids.
func surveyGroups(ctx context.Context, raft *multiraft.Node) (map[uint64]*multiraft.GroupState, error) {
	all, err := raft.Survey(ctx)
	byID := make(map[uint64]*multiraft.GroupState, len(all))
	for i := range all {
		byID[all[i].Group] = &all[i]
	}
	return byID, err
}

// synced reports whether a replica has applied everything that its leader has committed. g is nil if
// the replica was closed.
func synced(r *partition.Replica, g *multiraft.GroupState) bool {
	return g != nil && g.Leader != 0 && !g.Rejoining && r.Group().Member() && g.Commit >= g.LeaderCommit && r.Applied() >= g.Commit && (!g.Leading || r.Leading())
}
