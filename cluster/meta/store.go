package meta

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
)

// Registry allocates node ids and registers data nodes.
type Registry interface {
	// AllocateNodeID returns an id that no node had before. If the answer is lost, the id is never
	// used.
	AllocateNodeID(ctx context.Context) (NodeID, error)
	// RegisterNode stores the node's addresses permanently, and its presence for as long as the
	// session lasts. It takes over an earlier registration of the same id. An id that the store
	// doesn't know is accepted, and never allocated afterwards: the store was emptied or restored
	// from an older backup, and the node's own record of its id is right.
	RegisterNode(ctx context.Context, n Node) (Session, error)
}

// Session is a node's presence. It renews itself, and recovers by itself after the store was
// unreachable.
type Session interface {
	// Lost is closed when another process has registered the same node id. The node must then stop,
	// because two processes would answer for one node. An unreachable store doesn't close it, nor
	// does Close.
	Lost() <-chan struct{}
	// Close ends the presence at once if the store can be reached before ctx ends.
	Close(ctx context.Context) error
}

// Catalog changes namespaces and the settings of the cluster.
type Catalog interface {
	// CreateNamespace adds a namespace with the placement of each of its partitions, in order. It
	// assigns MinGID and returns the stored namespace. ErrExists: the name is taken. ErrStale:
	// another creation of the same name overtook this one.
	CreateNamespace(ctx context.Context, ns Namespace, placements []Placement) (Namespace, error)
	// RestoreNamespace puts back a namespace that the store lost, with its MinGID, MagicCode and
	// placements. ErrExists: the name is taken. ErrStale: another namespace has its raft groups.
	RestoreNamespace(ctx context.Context, ns Namespace, placements []Placement) error
	// ReplaceNamespaces replaces a namespace and its databases, or some of them, in one step. plan gets a view with
	// at least these, and may run several times. See ValidateSuccessors for what is refused.
	ReplaceNamespaces(ctx context.Context, name string, plan func(*View) ([]Successor, error)) error
	// PurgeNamespace removes a deleted namespace for good, and leaves an order for the data nodes
	// to delete their data of it (see Purge). ErrStale: see NewPurge. ErrNotFound: no namespace
	// has the name.
	PurgeNamespace(ctx context.Context, name string, now time.Time) error
	// ConfirmPurge tells that a node has no data left of the purged namespace with this magic
	// code. It may be repeated.
	ConfirmPurge(ctx context.Context, magic int64, node NodeID) error
	// Update applies change to a stored namespace and returns the result. If somebody else changes
	// the namespace meanwhile, Update reads it again and repeats change. So change may run several
	// times, and it must not call the store. A change that changes nothing writes nothing. See
	// Changed for what is refused. ErrNotFound: no namespace has the name.
	Update(ctx context.Context, name string, change func(*Namespace) error) (Namespace, error)
	// UpdatePlacement applies change to a partition's stored placement, as Update does to a
	// namespace. See ChangedPlacement for what is refused. ErrNotFound: no such partition exists.
	UpdatePlacement(ctx context.Context, id PartitionID, change func(*Placement) error) (Placement, error)
	// SetTLS stores the modes of TLS if their Changed is above that of the stored ones, and otherwise
	// does nothing.
	SetTLS(ctx context.Context, modes secure.Modes) error
}

// Announcer stores the leaders of partitions.
type Announcer interface {
	// SetLeader announces a leader. ErrStale: a leader of a higher term, or another node of the
	// same term, was announced before. ErrNotFound: the partition doesn't exist. Repeating an
	// announcement changes nothing.
	SetLeader(ctx context.Context, l Leader) error
}

// Watcher shows the complete content of the store.
type Watcher interface {
	// View returns the last known content at once, without asking the store. Before the first read
	// it is empty, with revision 0.
	View() *View
	// Watch delivers the current view, as soon as there is one, and then later ones. If the
	// receiver is slow, a newer view replaces the one that waits. The channel is closed when ctx is
	// done or the store is closed.
	Watch(ctx context.Context) <-chan *View
}

// Store is a complete metadata store.
type Store interface {
	Registry
	Catalog
	Announcer
	Watcher
	Gauge
	Close() error
}

// ValidateCreation returns an error if the namespace can't be created with these placements.
func ValidateCreation(ns Namespace, placements []Placement) error {
	if err := ns.Validate(); err != nil {
		return err
	}
	if ns.MagicCode == 0 {
		return fmt.Errorf("meta: create namespace %s: magic code is 0: want one that tells it from any other of the name", ns.Name)
	}
	if len(placements) != ns.Partitions {
		return fmt.Errorf("meta: create namespace %s: %d placements for %d partitions", ns.Name, len(placements), ns.Partitions)
	}
	for i := range placements {
		if want := (PartitionID{Namespace: ns.Name, Number: i}); placements[i].Partition != want {
			return fmt.Errorf("meta: create namespace %s: placement %d is of %s: want %s", ns.Name, i, placements[i].Partition, want)
		}
		if err := placements[i].Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Changed returns a stored namespace after change, for Catalog.Update. It returns an error if
// change does, if the result is invalid, or if a setting differs that is fixed at creation.
func Changed(stored Namespace, change func(*Namespace) error) (Namespace, error) {
	ns := stored
	ns.Tags = maps.Clone(stored.Tags)
	if err := change(&ns); err != nil {
		return stored, err
	}
	if !ns.DefaultOff() {
		ns.Lock = Lock{} // another password ends it
	}
	if err := validateFixed(stored, ns); err != nil {
		return stored, err
	}
	if ns.Version == stored.Version && !reflect.DeepEqual(ns, stored) {
		ns.Version++
		now := time.Now().UnixMilli()
		ns.stamp(&stored, now)
		ns.stampLocal(&stored, now)
	}
	return ns, ns.Validate()
}

// ChangedPlacement returns a stored placement after change, for Catalog.UpdatePlacement. It returns
// an error if change does, if the result is invalid, or if a replica would get a raft id that the
// group has used before.
func ChangedPlacement(stored Placement, change func(*Placement) error) (Placement, error) {
	p := stored.Clone()
	if err := change(&p); err != nil {
		return stored, err
	}
	if p.Partition != stored.Partition || p.Revision != stored.Revision {
		return stored, fmt.Errorf("meta: placement of %s: its partition and revision can't change", stored.Partition)
	}
	if err := p.Validate(); err != nil {
		return stored, err
	}
	return p, p.validateChange(&stored)
}

// validateChange checks what Validate must accept in placements that older releases wrote.
func (p *Placement) validateChange(stored *Placement) error {
	if p.MaxRaftID < stored.MaxRaftID {
		return fmt.Errorf("meta: placement of %s: highest raft id %d after %d: want it to grow", p.Partition, p.MaxRaftID, stored.MaxRaftID)
	}
	for id, r := range p.RaftIDs {
		// A correction may take back an id that the restored store gave out a second time.
		if r != stored.RaftIDs[id] && r <= stored.MaxRaftID && p.Corrected == stored.Corrected {
			return fmt.Errorf("meta: placement of %s: new raft id %d of node %d was used before: want one above %d", p.Partition, r, id, stored.MaxRaftID)
		}
		if !p.HasReplica(id) {
			return fmt.Errorf("meta: placement of %s: node %d has raft id %d and no replica", p.Partition, id, r)
		}
		if p.Removings[id].RaftID == r {
			return fmt.Errorf("meta: placement of %s: the replica of node %d is in use and to be removed", p.Partition, id)
		}
	}
	for role, nodes := range p.Learners {
		for _, id := range nodes {
			if p.Has(id) || p.RaftIDs[id] == 0 {
				return fmt.Errorf("meta: placement of %s: node %d of role %s: want a raft id and no vote", p.Partition, id, role)
			}
		}
	}
	return nil
}

// ValidateRestoration returns an error if the namespace can't be restored into the content that v
// shows.
func ValidateRestoration(ns Namespace, placements []Placement, v *View) error {
	if err := ValidateCreation(ns, placements); err != nil {
		return err
	}
	if ns.MinGID == 0 || ns.MinGID%GroupStride != 0 {
		return fmt.Errorf("meta: restore namespace %s: MinGID %d: want a multiple of %d", ns.Name, ns.MinGID, GroupStride)
	}
	if v.Purges[ns.MagicCode] != nil {
		return fmt.Errorf("meta: restore namespace %s: %w: it was deleted for good", ns.Name, ErrStale)
	}
	for name, other := range v.Namespaces {
		if name == ns.Name {
			return fmt.Errorf("meta: restore namespace %s: %w", name, ErrExists)
		}
		if other.MinGID == ns.MinGID {
			return fmt.Errorf("meta: restore namespace %s: %w: namespace %s has its raft groups, from %d", ns.Name, ErrStale, name, ns.MinGID)
		}
	}
	return nil
}

// Supersedes returns ErrStale if l must not be announced after old: its term is lower, or it names
// another node for the same term. Raft elects only one leader per term.
func Supersedes(l, old Leader) error {
	if l.Term < old.Term || (l.Term == old.Term && old.Node != 0 && l.Node != old.Node) {
		return fmt.Errorf("meta: set leader of %s: node %d of term %d: %w: node %d of term %d was announced",
			l.Partition, l.Node, l.Term, ErrStale, old.Node, old.Term)
	}
	return nil
}
