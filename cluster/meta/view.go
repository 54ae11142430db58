package meta

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/base/secure"
)

// View is an immutable snapshot of the store's complete content.
type View struct {
	// Revision grows with every change. It is 0 before the first read.
	Revision   int64
	Namespaces map[string]*NamespaceView
	Nodes      map[NodeID]*NodeView
	// Purges are the orders to delete data of purged namespaces, by magic code. Ask Purged for
	// one.
	Purges map[int64]*Purge
	// TLS holds the modes of TLS; it is zero if they were never set.
	TLS secure.Modes
	// Replaced counts how often this process has found the store emptied, or replaced by another one.
	Replaced int
	// Saved says that the view comes from the node's disk, because the store hasn't answered since
	// the node started.
	Saved bool
}

// NamespaceView is a namespace with its partitions.
type NamespaceView struct {
	Namespace
	// Partitions is ordered by partition number.
	Partitions []PartitionView
}

// PartitionView is a partition's placement and leader.
type PartitionView struct {
	Placement Placement
	Leader    Leader
	// Announced is the revision at which Leader was stored; 0 if that isn't known.
	Announced int64
}

// NodeView is a node with its latest registration.
type NodeView struct {
	Node
	// Live says whether the node is present.
	Live bool
}

// Partition returns a partition, or nil if it doesn't exist.
func (v *View) Partition(id PartitionID) *PartitionView {
	ns := v.Namespaces[id.Namespace]
	if ns == nil || id.Number < 0 || id.Number >= len(ns.Partitions) {
		return nil
	}
	return &ns.Partitions[id.Number]
}

// LeaderNode returns the node that is announced as the partition's leader, or nil.
func (v *View) LeaderNode(id PartitionID) *NodeView {
	p := v.Partition(id)
	if p == nil {
		return nil
	}
	return v.Nodes[p.Leader.Node]
}

// RaftAddr returns the address of a node's raft transport, whether the node is live or not, or ""
// if it is unknown.
func (v *View) RaftAddr(id NodeID) string {
	if n := v.Nodes[id]; n != nil {
		return n.RaftAddr
	}
	return ""
}

// LiveNodes returns the nodes that are present, ordered by id.
func (v *View) LiveNodes() []*NodeView {
	var live []*NodeView
	for _, n := range v.Nodes {
		if n.Live {
			live = append(live, n)
		}
	}
	slices.SortFunc(live, func(a, b *NodeView) int { return cmp.Compare(a.ID, b.ID) })
	return live
}

// PlacedOn returns the partitions with a voting replica on the node, in order.
func (v *View) PlacedOn(id NodeID) []*PartitionView {
	var on []*PartitionView
	for _, name := range slices.Sorted(maps.Keys(v.Namespaces)) {
		parts := v.Namespaces[name].Partitions
		for i := range parts {
			if parts[i].Placement.Has(id) {
				on = append(on, &parts[i])
			}
		}
	}
	return on
}

// HasReplicas reports whether a placement names the node, with or without a vote.
func (v *View) HasReplicas(id NodeID) bool {
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			if ns.Partitions[i].Placement.HasReplica(id) {
				return true
			}
		}
	}
	return false
}

// Group returns the partition of a raft group.
func (v *View) Group(gid uint64) (PartitionID, bool) {
	for _, ns := range v.Namespaces {
		if gid >= ns.MinGID && gid < ns.MinGID+uint64(ns.Namespace.Partitions) {
			return PartitionID{Namespace: ns.Name, Number: int(gid - ns.MinGID)}, true
		}
	}
	return PartitionID{}, false
}

// Builder builds views from single changes, for implementations of Store. Consecutive views share
// the parts that didn't change. A Builder is for one goroutine.
type Builder struct {
	namespaces map[string]*raw
	addresses  map[NodeID]Node
	present    map[NodeID]bool
	shown      View
	touched    map[string]bool
	nodesDirty bool
}

// raw holds the known parts of a namespace, which may be incomplete.
type raw struct {
	meta       *Namespace
	users      map[string]UserChanges // by a key that gives their order
	whole      *Namespace             // meta with users; nil if either has changed since
	placements map[int]Placement
	leaders    map[int]announcement
}

type announcement struct {
	leader   Leader
	revision int64
}

// NewBuilder returns a Builder without content.
func NewBuilder() *Builder {
	return &Builder{
		namespaces: map[string]*raw{},
		addresses:  map[NodeID]Node{},
		present:    map[NodeID]bool{},
		shown:      View{Namespaces: map[string]*NamespaceView{}, Nodes: map[NodeID]*NodeView{}, Purges: map[int64]*Purge{}},
		touched:    map[string]bool{},
	}
}

func (b *Builder) touch(ns string) *raw {
	r := b.namespaces[ns]
	if r == nil {
		r = &raw{users: map[string]UserChanges{}, placements: map[int]Placement{}, leaders: map[int]announcement{}}
		b.namespaces[ns] = r
	}
	b.touched[ns] = true
	return r
}

// SetNamespace sets a namespace, or removes it if ns is nil.
func (b *Builder) SetNamespace(name string, ns *Namespace) {
	r := b.touch(name)
	r.meta, r.whole = ns, nil
}

// SetUserChanges sets an entry of a namespace's log of users, or removes it if changes is nil. The entries
// apply in the order of their keys, to the users that the namespace itself has.
func (b *Builder) SetUserChanges(name, key string, changes UserChanges) {
	r := b.touch(name)
	if r.users[key], r.whole = changes, nil; changes == nil {
		delete(r.users, key)
	}
}

// SetPlacement sets a partition's placement, or removes it if p is nil.
func (b *Builder) SetPlacement(id PartitionID, p *Placement) {
	r := b.touch(id.Namespace)
	if p == nil {
		delete(r.placements, id.Number)
		return
	}
	r.placements[id.Number] = *p
}

// SetLeader sets a partition's leader, which was stored at a revision, or removes it if l is nil.
func (b *Builder) SetLeader(id PartitionID, l *Leader, revision int64) {
	r := b.touch(id.Namespace)
	if l == nil {
		delete(r.leaders, id.Number)
		return
	}
	r.leaders[id.Number] = announcement{*l, revision}
}

// SetNode sets a node's addresses, or removes the node if n is nil.
func (b *Builder) SetNode(id NodeID, n *Node) {
	b.nodesDirty = true
	if n == nil {
		delete(b.addresses, id)
		return
	}
	b.addresses[id] = *n
}

// SetLive sets whether a node is present.
func (b *Builder) SetLive(id NodeID, live bool) {
	b.nodesDirty = true
	if !live {
		delete(b.present, id)
		return
	}
	b.present[id] = true
}

// SetPurge sets the order about a purged namespace, or removes it if p is nil.
func (b *Builder) SetPurge(magic int64, p *Purge) {
	b.shown.Purges = maps.Clone(b.shown.Purges)
	if p == nil {
		delete(b.shown.Purges, magic)
		return
	}
	b.shown.Purges[magic] = p
}

// SetTLS sets the modes of TLS.
func (b *Builder) SetTLS(modes secure.Modes) { b.shown.TLS = modes }

// View returns the view after all changes so far. The errors name the namespaces that it leaves out
// because a placement is missing.
func (b *Builder) View(revision int64) (*View, []error) {
	var errs []error
	if len(b.touched) > 0 {
		b.shown.Namespaces = maps.Clone(b.shown.Namespaces)
	}
	for name := range b.touched {
		nv, err := b.namespaces[name].view(name)
		if err != nil {
			errs = append(errs, err)
		}
		if nv == nil {
			delete(b.shown.Namespaces, name)
			b.forget(name)
			continue
		}
		b.shown.Namespaces[name] = nv
	}
	clear(b.touched)
	if b.nodesDirty {
		b.shown.Nodes = b.nodes()
		b.nodesDirty = false
	}
	b.shown.Revision = revision
	v := b.shown
	return &v, errs
}

// forget deletes the entry of a namespace that has no parts left.
func (b *Builder) forget(name string) {
	if r := b.namespaces[name]; r.meta == nil && len(r.users)+len(r.placements)+len(r.leaders) == 0 {
		delete(b.namespaces, name)
	}
}

func (b *Builder) nodes() map[NodeID]*NodeView {
	nodes := make(map[NodeID]*NodeView, len(b.addresses))
	for id, n := range b.addresses {
		nodes[id] = &NodeView{Node: n, Live: b.present[id]}
	}
	return nodes
}

// view returns nil while the namespace is incomplete.
func (r *raw) view(name string) (*NamespaceView, error) {
	if r.meta == nil {
		return nil, nil
	}
	if r.whole == nil {
		var changes UserChanges
		for _, key := range slices.Sorted(maps.Keys(r.users)) {
			changes = append(changes, r.users[key]...)
		}
		r.whole = new(*r.meta)
		r.whole.ApplyUsers(changes)
	}
	nv := &NamespaceView{Namespace: *r.whole, Partitions: make([]PartitionView, r.meta.Partitions)}
	for i := range nv.Partitions {
		p, ok := r.placements[i]
		if !ok {
			return nil, fmt.Errorf("%w: namespace %s: no placement of partition %d of %d: held back", ErrCorrupt, name, i, r.meta.Partitions)
		}
		id := PartitionID{Namespace: name, Number: i}
		a := r.leaders[i]
		a.leader.Partition = id
		nv.Partitions[i] = PartitionView{Placement: p, Leader: a.leader, Announced: a.revision}
	}
	return nv, nil
}
