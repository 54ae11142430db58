package replicas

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

// Namespace is a namespace that this node serves. The front end keeps pointers to Config.
type Namespace struct {
	Config   resp.Namespace
	Meta     meta.Namespace
	Replicas []atomic.Pointer[partition.Replica] // by partition; nil if this node has no replica
	// Followed holds, by partition, the revision of the placement that the replica knows.
	// Package lifecycle owns it.
	Followed []int64
}

// Replica returns this node's replica of a partition, or nil if it has none that belongs to the
// raft group. A new replica has no content before its first snapshot, and a removed replica gets no
// more changes. In both cases commands and readers go to the other nodes.
func (ns *Namespace) Replica(number int) *partition.Replica {
	if r := ns.Replicas[number].Load(); r != nil && r.Group().Member() {
		return r
	}
	return nil
}

// Table holds the namespaces that are served. It is replaced as a whole when a namespace is added
// or changes, so that readers need no lock.
type Table struct {
	// Routed is closed when the node knows the namespaces, Placed when all partitions placed here at
	// the start are open.
	Routed, Placed chan struct{}

	current  atomic.Pointer[tables]
	StandIns sync.Map // meta.PartitionID → *partition.StandIn, for replicas that are rebuilt
	writing  sync.Mutex
	changed  chan struct{} // closed at the next change; under writing
}

type tables struct {
	generation uint64
	byName     map[string]*Namespace
	byConfig   map[*resp.Namespace]*Namespace
}

// NewTable returns a table without namespaces.
func NewTable() *Table {
	t := &Table{Routed: make(chan struct{}), Placed: make(chan struct{}), changed: make(chan struct{})}
	t.current.Store(&tables{byName: map[string]*Namespace{}, byConfig: map[*resp.Namespace]*Namespace{}})
	return t
}

// Opening reports whether a partition that was placed here at the start has yet to be opened.
func (t *Table) Opening() bool {
	select {
	case <-t.Placed:
		return false
	default:
		return true
	}
}

// Generation returns a number that grows whenever a namespace is added, changed or removed.
func (t *Table) Generation() uint64 { return t.current.Load().generation }

// Configs yields the front end's configuration of each namespace.
func (t *Table) Configs() iter.Seq[*resp.Namespace] { return maps.Keys(t.current.Load().byConfig) }

// WithConfig returns the namespace that a configuration belongs to, or nil if that has changed since.
func (t *Table) WithConfig(c *resp.Namespace) *Namespace { return t.current.Load().byConfig[c] }

// Lookup returns a namespace, or nil if the node doesn't serve it.
func (t *Table) Lookup(name string) *Namespace { return t.current.Load().byName[name] }

// Await returns nil when done returns true for the table's content, or ctx's error.
func (t *Table) Await(ctx context.Context, done func() bool) error {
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

// Serves returns nil when the table has a namespace, or ctx's error.
func (t *Table) Serves(ctx context.Context, name string) error {
	return t.Await(ctx, func() bool { return t.Lookup(name) != nil })
}

// Put updates the table to a namespace's metadata and returns the namespace. It returns nil if an
// earlier namespace of the same name is still served. One that it has grown out of must have no replicas left.
func (t *Table) Put(m *meta.Namespace) *Namespace {
	t.writing.Lock()
	defer t.writing.Unlock()
	old := t.current.Load()
	was := old.byName[m.Name]
	if was != nil && was.Meta.MagicCode != m.MagicCode && !m.Replaces(was.Meta.MagicCode) {
		return nil
	}
	if was != nil && reflect.DeepEqual(&was.Meta, m) {
		return was
	}
	config := frontConfig(m)
	config.Users = loadUsers(m, was)
	ns := &Namespace{
		Config: config, Meta: *m, Replicas: make([]atomic.Pointer[partition.Replica], m.Partitions),
		Followed: make([]int64, m.Partitions),
	}
	if was != nil && was.Meta.MagicCode == m.MagicCode {
		for i := range was.Replicas {
			ns.Replicas[i].Store(was.Replicas[i].Load())
		}
		copy(ns.Followed, was.Followed)
	}
	byName := maps.Clone(old.byName)
	byName[m.Name] = ns
	t.replaceLocked(byName)
	return ns
}

// Remove removes a purged namespace and returns it, or nil if the table doesn't have it.
func (t *Table) Remove(order *meta.Purge) *Namespace {
	t.writing.Lock()
	defer t.writing.Unlock()
	byName := maps.Clone(t.current.Load().byName)
	ns := byName[order.Name]
	if ns == nil || ns.Meta.MagicCode != order.MagicCode {
		return nil
	}
	delete(byName, order.Name)
	t.replaceLocked(byName)
	return ns
}

func (t *Table) replaceLocked(byName map[string]*Namespace) {
	next := &tables{byName: byName, byConfig: make(map[*resp.Namespace]*Namespace, len(byName))}
	for _, ns := range byName {
		next.byConfig[&ns.Config] = ns
	}
	next.generation = t.Generation() + 1
	t.current.Store(next)
	close(t.changed)
	t.changed = make(chan struct{})
}

func frontConfig(m *meta.Namespace) resp.Namespace {
	notify, _ := keyevent.ParseClasses(m.NotifyEvents) // metadata has checked it
	return resp.Namespace{
		Notify: notify, Name: m.Name, Database: m.Database, Partitions: m.Partitions, Hash: m.PartitionHash, Forward: m.Forward, Password: m.Password,
		ReadQuorum: m.ReadMode == meta.ReadQuorum, Unsynced: m.OptimizedFsync, RefuseCrossSlot: m.RefuseCrossSlot,
		Standalone: m.Standalone, MaxClients: m.MaxClients,
		Deleted: m.Deleted(), SDKRouting: m.SDKRouting, Indexes: m.EventFormat >= event.IndexFormat,
		IndexOptions: m.EventFormat >= event.IndexOptionsFormat, FollowsPrimary: m.SentinelPeers != "",
		FirstMagicCode: m.FirstMagicCode(), Grown: m.LastGrowth() != nil,
		DefaultOff: m.DefaultOff(), OwnPassword: m.OwnPassword() != "",
	}
}

// loadUsers returns the users of a namespace for the front end. It takes those that haven't changed from
// was, which may be nil. It leaves out users with rules of a later release, so nobody can log in as them.
func loadUsers(m *meta.Namespace, was *Namespace) map[string]*acl.User {
	users := make(map[string]*acl.User, len(m.Users))
	for name, stored := range m.Users {
		if was != nil && was.Config.Users[name] != nil && was.Meta.Users[name].Equal(stored) {
			users[name] = was.Config.Users[name]
		} else if u, err := acl.Load(name, acl.Record(stored)); err == nil {
			users[name] = u
		}
	}
	return users
}

// All yields this node's replicas with their namespaces. It is an iter.Seq2.
func (t *Table) All(yield func(*Namespace, *partition.Replica) bool) {
	for _, ns := range t.current.Load().byName {
		for i := range ns.Replicas {
			if r := ns.Replicas[i].Load(); r != nil && !yield(ns, r) {
				return
			}
		}
	}
}
