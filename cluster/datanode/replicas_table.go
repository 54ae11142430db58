package datanode

import (
	"context"
	"iter"
	"maps"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command/keyevent"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

// namespace is a namespace that this node serves. The front end keeps pointers to config.
type namespace struct {
	config   resp.Namespace
	meta     meta.Namespace
	replicas []atomic.Pointer[partition.Replica] // by partition; nil if this node has no replica
	// followed holds, by partition, the revision of the placement that the replica knows.
	// followPlacement owns it.
	followed []int64
}

// replica returns this node's replica of a partition, or nil if it has none that belongs to the
// raft group. A new replica has no content before its first snapshot, and a removed replica gets no
// more changes. In both cases commands and readers go to the other nodes.
func (ns *namespace) replica(number int) *partition.Replica {
	if r := ns.replicas[number].Load(); r != nil && r.Group().Member() {
		return r
	}
	return nil
}

// table holds the namespaces that are served. It is replaced as a whole when a namespace is added
// or changes, so that readers need no lock.
type table struct {
	// routed is closed when the node knows the namespaces, Placed when all partitions placed here at
	// the start are open.
	routed, placed chan struct{}

	current  atomic.Pointer[tables]
	standIns sync.Map // meta.PartitionID → *partition.StandIn, for replicas that are rebuilt
	writing  sync.Mutex
	changed  chan struct{} // closed at the next change; under writing
}

type tables struct {
	generation uint64
	byName     map[string]*namespace
	byConfig   map[*resp.Namespace]*namespace
}

// newTable returns a table without namespaces.
func newTable() *table {
	t := &table{routed: make(chan struct{}), placed: make(chan struct{}), changed: make(chan struct{})}
	t.current.Store(&tables{byName: map[string]*namespace{}, byConfig: map[*resp.Namespace]*namespace{}})
	return t
}

// opening reports whether a partition that was placed here at the start has yet to be opened.
func (t *table) opening() bool {
	select {
	case <-t.placed:
		return false
	default:
		return true
	}
}

// generation returns a number that grows whenever a namespace is added, changed or removed.
func (t *table) generation() uint64 { return t.current.Load().generation }

// configs yields the front end's configuration of each namespace.
func (t *table) configs() iter.Seq[*resp.Namespace] { return maps.Keys(t.current.Load().byConfig) }

// withConfig returns the namespace that a configuration belongs to, or nil if that has changed since.
func (t *table) withConfig(c *resp.Namespace) *namespace { return t.current.Load().byConfig[c] }

func (t *table) lookup(name string) *namespace { return t.current.Load().byName[name] }

// await returns nil when done returns true for the table's content, or ctx's error.
func (t *table) await(ctx context.Context, done func() bool) error {
	for {
		t.writing.Lock()
		is, changed := done(), t.changed
		t.writing.Unlock()
		if is {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serves returns nil when the table has a namespace, or ctx's error.
func (t *table) serves(ctx context.Context, name string) error {
	return t.await(ctx, func() bool { return t.lookup(name) != nil })
}

// put updates the table to a namespace's metadata and returns the namespace. It returns nil if an
// earlier namespace of the same name is still served.
func (t *table) put(m *meta.Namespace) *namespace {
	t.writing.Lock()
	defer t.writing.Unlock()
	old := t.current.Load()
	if ns := old.byName[m.Name]; ns != nil && ns.meta.MagicCode != m.MagicCode {
		return nil
	}
	config := frontConfig(m)
	if ns := old.byName[m.Name]; ns != nil && reflect.DeepEqual(&ns.meta, m) {
		return ns
	}
	config.Users = loadUsers(m, old.byName[m.Name])
	ns := &namespace{config: config, meta: *m, replicas: make([]atomic.Pointer[partition.Replica], m.Partitions), followed: make([]int64, m.Partitions)}
	if was := old.byName[m.Name]; was != nil {
		for i := range was.replicas {
			ns.replicas[i].Store(was.replicas[i].Load())
		}
		copy(ns.followed, was.followed)
	}
	byName := maps.Clone(old.byName)
	byName[m.Name] = ns
	t.replaceLocked(byName)
	return ns
}

// remove removes a purged namespace and returns it, or nil if the table doesn't have it.
func (t *table) remove(order *meta.Purge) *namespace {
	t.writing.Lock()
	defer t.writing.Unlock()
	byName := maps.Clone(t.current.Load().byName)
	ns := byName[order.Name]
	if ns == nil || ns.meta.MagicCode != order.MagicCode {
		return nil
	}
	delete(byName, order.Name)
	t.replaceLocked(byName)
	return ns
}

func (t *table) replaceLocked(byName map[string]*namespace) {
	next := &tables{byName: byName, byConfig: make(map[*resp.Namespace]*namespace, len(byName))}
	for _, ns := range byName {
		next.byConfig[&ns.config] = ns
	}
	next.generation = t.generation() + 1
	t.current.Store(next)
	close(t.changed)
	t.changed = make(chan struct{})
}

func frontConfig(m *meta.Namespace) resp.Namespace {
	notify, _ := keyevent.ParseClasses(m.NotifyEvents) // metadata has checked it
	return resp.Namespace{
		Notify: notify, Name: m.Name, Database: m.Database, Partitions: m.Partitions, Hash: m.PartitionHash, Forward: m.Forward, Password: m.Password,
		ReadQuorum: m.ReadMode == meta.ReadQuorum, Unsynced: m.OptimizedFsync, RefuseCrossSlot: m.RefuseCrossSlot,
		Deleted: m.Deleted(), SDKRouting: m.SDKRouting, Indexes: m.EventFormat >= event.IndexFormat,
		IndexOptions: m.EventFormat >= event.IndexOptionsFormat,
		MagicCode:    m.MagicCode, DefaultOff: m.DefaultOff(), OwnPassword: m.OwnPassword() != "",
	}
}

// loadUsers returns the users of a namespace for the front end. It takes those that haven't changed from
// was, which may be nil. It leaves out users with rules of a later release, so nobody can log in as them.
func loadUsers(m *meta.Namespace, was *namespace) map[string]*acl.User {
	users := make(map[string]*acl.User, len(m.Users))
	for name, stored := range m.Users {
		if was != nil && was.config.Users[name] != nil && was.meta.Users[name].Equal(stored) {
			users[name] = was.config.Users[name]
		} else if u, err := acl.Load(name, acl.Record(stored)); err == nil {
			users[name] = u
		}
	}
	return users
}

// each visits this node's replicas until visit returns false.
func (t *table) each(visit func(*namespace, *partition.Replica) bool) {
	for _, ns := range t.current.Load().byName {
		for i := range ns.replicas {
			if r := ns.replicas[i].Load(); r != nil && !visit(ns, r) {
				return
			}
		}
	}
}
