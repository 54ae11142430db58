package replicas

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

// Replica returns this node's replica of a partition, or nil if it has none that can be read.
func (t *Table) Replica(namespace string, number uint32) *partition.Replica {
	ns := t.Lookup(namespace)
	if ns == nil || int64(number) >= int64(len(ns.Replicas)) {
		return nil
	}
	return ns.Replica(int(number))
}

// ReplicaOf returns the replica that a request names, or an error with its HTTP status.
func (t *Table) ReplicaOf(name string) (*partition.Replica, int, error) {
	id, err := meta.ParsePartitionID(name)
	if err != nil {
		return nil, http.StatusBadRequest, err
	}
	ns := t.Lookup(id.Namespace)
	if ns == nil || id.Number >= len(ns.Replicas) {
		return nil, http.StatusNotFound, fmt.Errorf("no partition %s in this cluster", name)
	}
	r := ns.Replicas[id.Number].Load()
	if r == nil {
		return nil, http.StatusNotFound, fmt.Errorf("partition %s has no replica on this node", name)
	}
	return r, 0, nil
}

// EachOf visits this node's replicas of a namespace with its databases, or of all namespaces if c is nil.
// It leaves out those whose stores aren't open yet, because INFO must not wait for them.
func (t *Table) EachOf(c *resp.Namespace, visit func(*partition.Replica)) {
	for ns, r := range t.All {
		if !r.Late() && (c == nil || ns.Config.Name == c.Name ||
			database.Home(ns.Config.Name, ns.Config.Database) == c.Name) {
			visit(r)
		}
	}
}

// LeaderOf returns a partition's leader. A replica on this node hears of a new leader first, so it
// is asked first. Otherwise the announced leader counts.
func (t *Table) LeaderOf(namespace string, number int, p *meta.PartitionView) meta.NodeID {
	leader, _ := t.LeaderAndTerm(namespace, number, p)
	return leader
}

// LeaderAndTerm is LeaderOf with the highest term that this node knows of.
func (t *Table) LeaderAndTerm(namespace string, number int, p *meta.PartitionView) (meta.NodeID, uint64) {
	if here := t.Lookup(namespace); here != nil && number < len(here.Replicas) {
		if r := here.Replica(number); r != nil {
			if l := r.Leadership(); l.Term >= p.Leader.Term {
				return p.Placement.NodeOf(l.Leader), l.Term
			}
		} else if s, ok := t.StandIns.Load(p.Placement.Partition); ok {
			if l := s.(*partition.StandIn).Leadership(); l.Leader != 0 && l.Term >= p.Leader.Term {
				return p.Placement.NodeOf(l.Leader), l.Term
			}
		}
	}
	return p.Leader.Node, p.Leader.Term
}

// Held is a replica on this node.
type Held struct {
	Namespace *Namespace
	*partition.Replica
}

// ReplicaNamed returns this node's replica of a partition, or nil.
func (t *Table) ReplicaNamed(name string) *partition.Replica {
	r, _, _ := t.ReplicaOf(name)
	return r
}

// ReplicaOfGroup returns this node's replica in a raft group, or nil.
func (t *Table) ReplicaOfGroup(id uint64) *partition.Replica {
	for ns, r := range t.All {
		if ns.Meta.GroupID(int(r.Partition())) == id {
			return r
		}
	}
	return nil
}

// GroupID returns the id of a replica's raft group, or 0 if the namespace was purged meanwhile.
func (t *Table) GroupID(r *partition.Replica) uint64 {
	ns := t.Lookup(PartitionID(r.Name()).Namespace)
	if ns == nil {
		return 0
	}
	return ns.Meta.GroupID(int(r.Partition()))
}

// PartitionsOf returns the sorted names of this node's replicas of a namespace and its databases, or
// of all namespaces if name is "".
func (t *Table) PartitionsOf(name string) (names []string) {
	for ns, r := range t.All {
		if name == "" || ns.Meta.Name == name || database.Home(ns.Meta.Name, ns.Meta.Database) == name {
			names = append(names, r.Name())
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		x, y := PartitionID(a), PartitionID(b)
		return cmp.Or(strings.Compare(x.Namespace, y.Namespace), x.Number-y.Number)
	})
	return names
}

// Family returns a namespace and its databases, or all namespaces if name is "", ordered by name. It
// leaves out deleted ones.
func (t *Table) Family(name string) (all []*Namespace, err error) {
	byName := t.current.Load().byName
	for _, other := range slices.Sorted(maps.Keys(byName)) {
		ns := byName[other]
		if !ns.Config.Deleted && (name == "" || name == other || name == database.Home(other, ns.Config.Database)) {
			all = append(all, ns)
		}
	}
	if name != "" && all == nil {
		return nil, fmt.Errorf("there is no namespace %.40q", name)
	}
	return all, nil
}

// PartitionID parses the name of a partition.
func PartitionID(name string) meta.PartitionID {
	id, _ := meta.ParsePartitionID(name) // the name was checked before
	return id
}

// SurveyGroups returns the state of the raft groups by their ids.
func SurveyGroups(ctx context.Context, raft *multiraft.Node) (map[uint64]*multiraft.GroupState, error) {
	all, err := raft.Survey(ctx)
	byID := make(map[uint64]*multiraft.GroupState, len(all))
	for i := range all {
		byID[all[i].Group] = &all[i]
	}
	return byID, err
}

// Synced reports whether a replica has applied everything that its leader has committed. g is nil if
// the replica was closed.
func Synced(r *partition.Replica, g *multiraft.GroupState) bool {
	return g != nil && g.Leader != 0 && !g.Rejoining && r.Group().Member() && g.Commit >= g.LeaderCommit && r.Applied() >= g.Commit && (!g.Leading || r.Leading())
}
