package changefeed

import (
	"context"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// Lineage describes a partition of a namespace that has grown since a changefeed's stream began.
type Lineage struct {
	// Growth is the latest one. It is zero if only the changefeed's predecessors in other clusters have seen one.
	Growth event.Growth
	// First is the partition that had the keys when the changefeed was created, or in its Spec.Layout. There were
	// FirstOf partitions then.
	First, FirstOf uint32
	// Hash is the namespace's partition_hash.
	Hash string
	// Has reports whether a key belongs to the partition.
	Has func(key []byte) bool
}

// IfGrown returns l if it has a Growth, and otherwise nil. l may be nil.
func (l *Lineage) IfGrown() *Lineage {
	if l == nil || l.Growth.To == 0 {
		return nil
	}
	return l
}

// GrowingSource is a Source whose namespaces may grow.
type GrowingSource interface {
	// Lineage returns nil if the namespace hasn't grown since the changefeed's stream began. It doesn't block.
	Lineage(spec *Spec, partition uint32) *Lineage
}

// GrowingSink is a Sink whose RemoteSink.Check doesn't suit partitions that don't exist yet.
type GrowingSink interface {
	// CheckGrowth returns an error if it couldn't take so many. It changes nothing.
	CheckGrowth(ctx context.Context, cluster, namespace string, partitions uint32) error
}

// HurriedWriter is a Writer that may delay a flushed batch, to add later events to it.
type HurriedWriter interface {
	// Hurry sends the delayed batches at once.
	Hurry()
}

// IsConsumer reports whether a consumer of the feed is a changefeed.
func IsConsumer(id string) bool { return strings.HasPrefix(id, ConsumerID("")) }
