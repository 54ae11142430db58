package meta

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// A namespace is deleted in two steps. First it gets a Deletion: its clients are refused, and
// everything else stays as it is, so that a cleared Deletion undoes the step. When the time is
// over, Catalog.PurgeNamespace replaces the namespace by a Purge, which orders the data nodes to
// delete their data of it.

// MaxGrace is the longest time for which the data of a deleted namespace is kept.
const MaxGrace = 30 * 24 * time.Hour

// Deletion says when a namespace was deleted, and until when its data is kept, in ns since 1970.
// It is zero for a namespace that isn't deleted.
type Deletion struct {
	Time  int64 `json:"Time"`
	Until int64 `json:"Until"`
}

// Delete deletes the namespace. Its data is kept for the time grace. If the namespace is deleted
// already, only that time changes.
func (n *Namespace) Delete(now time.Time, grace time.Duration) error {
	if grace < 0 || grace > MaxGrace {
		return fmt.Errorf("meta: delete namespace %s: its data would be kept for %s: want 0 to %s", n.Name, grace, MaxGrace)
	}
	if !n.Deleted() {
		n.Deletion.Time = now.UnixNano()
	}
	n.Deletion.Until = now.Add(grace).UnixNano()
	return nil
}

// Undelete undoes Delete.
func (n *Namespace) Undelete() error {
	if !n.Deleted() {
		return fmt.Errorf("meta: undelete namespace %s: %w: it isn't deleted", n.Name, ErrStale)
	}
	n.Deletion = Deletion{}
	return nil
}

// Deleted reports whether the namespace is deleted.
func (n *Namespace) Deleted() bool { return n.Deletion != Deletion{} }

// WhyDeleted tells a client of a deleted namespace what happened and how to undo it.
func (n *Namespace) WhyDeleted() string {
	return fmt.Sprintf("namespace %s was deleted. Its data is kept until %s; until then placedriver ctl namespace undelete %s brings it back",
		n.Name, time.Unix(0, n.Deletion.Until).UTC().Format(time.RFC3339), n.Name)
}

// Purge orders data nodes to delete their data of a namespace that was deleted for good. It
// concerns only the namespace with this magic code, not an earlier or later one of the same name.
type Purge struct {
	Name       string `json:"Name"`
	MagicCode  int64  `json:"MagicCode"`
	MinGID     uint64 `json:"MinGID"`
	Partitions int    `json:"PartitionNum"`
	// Time is when the namespace was purged, in ns since 1970.
	Time int64 `json:"Time"`
	// Nodes are those that may still have data of the namespace. The last one to confirm removes
	// the order.
	Nodes []NodeID `json:"Nodes"`
	// Version is one above the namespace's last Version. It is 0 in the orders of earlier releases.
	Version uint64 `json:"SettingsVersion,omitempty"`
	// Stamp is the deletion's time among the namespace's LocalStamps, or 0.
	Stamp int64 `json:"Stamp,omitempty"`
}

// Predates reports whether the namespace was brought back after the deletion that led to this order.
// Then the order was given by a store that was restored from a backup, and must not be followed.
func (p *Purge) Predates(ns *Namespace) bool {
	if at := ns.LocalStamps[deletionSetting]; p.Stamp != 0 && at != p.Stamp {
		return at > p.Stamp && !ns.Deleted()
	}
	return p.Version != 0 && ns.Version >= p.Version && !ns.Deleted()
}

// NewPurge returns the order for a namespace. ErrStale: the namespace isn't deleted, or its data
// must be kept for longer.
func NewPurge(ns *Namespace, placements []Placement, now time.Time) (*Purge, error) {
	if !ns.Deleted() || now.UnixNano() < ns.Deletion.Until {
		return nil, fmt.Errorf("meta: purge namespace %s: %w: its data must be kept", ns.Name, ErrStale)
	}
	nodes := map[NodeID]bool{}
	for i := range placements {
		p := &placements[i]
		for id := range p.RaftIDs {
			nodes[id] = true
		}
		for id := range p.Removings {
			nodes[id] = true
		}
	}
	return &Purge{
		Name: ns.Name, MagicCode: ns.MagicCode, MinGID: ns.MinGID, Partitions: ns.Partitions, Time: now.UnixNano(), Nodes: slices.Sorted(maps.Keys(nodes)),
		Version: ns.Version + 1, Stamp: ns.LocalStamps[deletionSetting],
	}, nil
}

// Confirmed returns the order without a node, or nil if no other node is left.
func (p *Purge) Confirmed(node NodeID) *Purge {
	left := *p
	left.Nodes = slices.DeleteFunc(slices.Clone(p.Nodes), func(id NodeID) bool { return id == node })
	if len(left.Nodes) == 0 {
		return nil
	}
	return &left
}

// Purged returns the order to delete the data of the namespace with this magic code, or nil if
// there is none. A namespace that exists overrides such an order.
func (v *View) Purged(magic int64) *Purge {
	p := v.Purges[magic]
	if p == nil {
		return nil
	}
	if ns := v.Namespaces[p.Name]; ns != nil && ns.MagicCode == magic {
		return nil
	}
	return p
}
