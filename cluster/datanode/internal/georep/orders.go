package georep

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
)

// ordersEvery is how often a node looks for records that it leads, and that some partition may not follow yet.
const ordersEvery = time.Second

// agreement names an order that all partitions of some databases have taken.
type agreement struct {
	revision  uint64
	databases uint16
}

// Run sends the order of each record that this node leads to all partitions, until they agree. So a namespace
// that was half switched when a tool or a node died finishes by itself, and a new database gets the generation.
func (s *Switches) Run(ctx context.Context) error {
	agreed := map[int64]agreement{} // by magic code
	for wait.For(ctx, ordersEvery) == nil {
		view, still := s.meta.View(), map[int64]agreement{}
		for name, ns := range view.Namespaces {
			due := agreement{s.ordered(name), metacache.DatabasesOf(view, name)}
			if due.revision != 0 && (agreed[ns.MagicCode] == due || s.agree(ctx, name)) {
				still[ns.MagicCode] = due
			}
		}
		agreed = still
	}
	return nil
}

// ordered returns the revision of the last order of a record that this node leads, or 0.
func (s *Switches) ordered(namespace string) uint64 {
	ns := s.table.Lookup(namespace)
	if ns == nil || ns.Meta.Database != 0 || len(ns.Replicas) == 0 {
		return 0
	}
	if r := ns.Replicas[0].Load(); r != nil && r.Leading() {
		return r.Switch().Ordered()
	}
	return 0
}

// agree sends a record's order once, and reports whether all partitions have it.
func (s *Switches) agree(ctx context.Context, namespace string) bool {
	f, ok := s.family(namespace, ordersEvery)
	if !ok {
		return false
	}
	side := f.push(ctx)
	return side.Agreed()
}
