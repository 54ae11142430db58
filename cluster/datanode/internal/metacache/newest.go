package metacache

import (
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// A node never goes back to older metadata. Each view of the store is combined with the view before
// it, or after a start with the saved one (meta.Newest). The node acts on the result and saves it.
// So a store that was restored from a backup changes nothing here, whether or not it can be corrected
// (correct.go). Every node remembers every partition, so one that has seen a change is enough.

// correction says what the store lacks of one namespace.
type correction struct {
	ns         *meta.NamespaceView // as this node knows it
	settings   bool
	partitions []int
	// missing means that the store lacks the whole namespace, purged that it has an order to delete it.
	missing, purged bool
	// outgrown means that the store has the namespace as it was before it grew.
	outgrown bool
}

// recollection holds the newest metadata that this node has seen, so that an older view from the
// store can't replace it. It is not safe for concurrent use.
type recollection struct {
	self   meta.NodeID
	stored *meta.View // the store's latest view; nil before the first
	known  *meta.View // the latest result, or the saved view
	behind map[string]correction
	// orphans names the namespaces that known has and stored lacks, because the store was emptied or replaced.
	orphans map[string]bool
}

// combine returns the newest of a view of the store and the node's memory. lost holds the namespaces
// that earlier results lacked.
func (m *recollection) combine(stored *meta.View, lost map[string]savedNamespace) *meta.View {
	aside := (&savedView{Namespaces: lost}).view().Namespaces
	recall := func(name string, magic int64) *meta.NamespaceView {
		for _, from := range []map[string]*meta.NamespaceView{m.known.Namespaces, aside} {
			if ns := from[name]; ns != nil && (ns.MagicCode == magic || ns.Replaces(magic)) {
				return ns
			}
		}
		return nil
	}
	v, behind := *stored, map[string]correction{}
	v.Namespaces = maps.Clone(stored.Namespaces)
	for name, ns := range stored.Namespaces {
		c := m.behind[name]
		if m.stored != nil && m.stored.Namespaces[name] == ns {
			c.ns = m.known.Namespaces[name]
		} else {
			c = m.combineNamespace(ns, recall(name, ns.MagicCode), stored.Revision)
		}
		if v.Namespaces[name] = c.ns; c.settings || c.outgrown || len(c.partitions) > 0 {
			behind[name] = c
		}
	}
	v.Purges = maps.Clone(stored.Purges)
	maps.DeleteFunc(v.Purges, func(magic int64, order *meta.Purge) bool {
		ns := recall(order.Name, magic)
		return ns != nil && order.Predates(&ns.Namespace)
	})
	for _, from := range []map[string]*meta.NamespaceView{m.known.Namespaces, aside} {
		for name, ns := range from {
			if v.Namespaces[name] != nil || v.Purges[ns.MagicCode] != nil {
				continue
			}
			home := stored.Namespaces[database.Home(name, ns.Database)]
			purged := stored.Purges[ns.MagicCode] != nil || m.behind[name].purged
			if purged || home != nil && recall(home.Name, home.MagicCode) != nil && m.holdsDatabase(ns, home) {
				c := m.combineNamespace(ns, ns, stored.Revision)
				c.missing, c.purged = true, purged
				v.Namespaces[name], behind[name] = c.ns, c
			}
		}
	}
	m.keepOrphans(&v, stored)
	m.keepNodes(&v)
	m.stored, m.known, m.behind = stored, &v, behind
	return &v
}

// combineNamespace combines a namespace of the store with what was known of it, which may be nil. A
// placement's revision changes exactly if its content does: a restored store uses revisions again.
func (m *recollection) combineNamespace(stored, known *meta.NamespaceView, revision int64) (c correction) {
	if known != nil && known.Replaces(stored.MagicCode) {
		grown := &meta.NamespaceView{Namespace: meta.Regrown(&stored.Namespace, &known.Namespace), Partitions: known.Partitions}
		c = m.combineNamespace(grown, known, revision)
		c.outgrown = true
		return c
	}
	if known == nil || len(known.Partitions) != len(stored.Partitions) {
		return correction{ns: stored}
	}
	c.ns = &meta.NamespaceView{Partitions: slices.Clone(stored.Partitions)}
	c.ns.Namespace, c.settings = meta.NewestSettings(&stored.Namespace, &known.Namespace)
	followed := !m.known.Saved && m.known.Namespaces[known.Name] == known
	for i := range c.ns.Partitions {
		was := &known.Partitions[i].Placement
		p, newer := meta.Newest(&stored.Partitions[i].Placement, was)
		if newer {
			c.partitions = append(c.partitions, i)
		}
		if p.Revision = revision; followed && p.Equal(was) {
			p.Revision = was.Revision
		}
		c.ns.Partitions[i].Placement = p
	}
	return c
}

// holdsDatabase reports whether ns is a database of home with a replica on this node. Nobody has
// created it by a command, so it comes back without one. Other nodes can't tell: the order to delete
// a namespace waits only for the nodes that have data of it.
func (m *recollection) holdsDatabase(ns, home *meta.NamespaceView) bool {
	return ns.Database != 0 && !ns.Deleted() && !home.Deleted() && ns.MagicCode >= home.MagicCode &&
		slices.ContainsFunc(ns.Partitions, func(p meta.PartitionView) bool { return p.Placement.HasReplica(m.self) })
}

// keepOrphans adds the namespaces that an emptied store has lost while this node ran. So the node serves them
// until an operator restores them (lost.go), as it does while the store is away.
func (m *recollection) keepOrphans(v, stored *meta.View) {
	replaced, orphans := m.stored != nil && m.stored.Replaced != stored.Replaced, map[string]bool{}
	for name, ns := range m.known.Namespaces {
		if (replaced || m.orphans[name]) && v.Namespaces[name] == nil && v.Purges[ns.MagicCode] == nil {
			v.Namespaces[name], orphans[name] = ns, true
		}
	}
	m.orphans = orphans
}

// withoutOrphans returns known as the store has it.
func (m *recollection) withoutOrphans() *meta.View {
	v := *m.known
	v.Namespaces = maps.Clone(v.Namespaces)
	maps.DeleteFunc(v.Namespaces, func(name string, _ *meta.NamespaceView) bool { return m.orphans[name] })
	return &v
}

// keepNodes adds the addresses of the nodes that have replicas and registered after the store's
// backup was made. Raft has to reach them, and let them in, before they have registered again.
func (m *recollection) keepNodes(v *meta.View) {
	for id, n := range m.known.Nodes {
		if v.Nodes[id] == nil && v.HasReplicas(id) {
			v.Nodes = maps.Clone(v.Nodes)
			v.Nodes[id] = &meta.NodeView{Node: n.Node}
		}
	}
}
