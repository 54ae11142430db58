package changefeed

import (
	"context"
	"strings"

	"github.com/zankv/zankv/cdc/event"
)

// Lineage describes a partition of a namespace that has grown since a changefeed was created.
type Lineage struct {
	// Growth is the latest one.
	Growth event.Growth
	// First is the partition that had the keys when the changefeed was created. There were FirstOf partitions then.
	First, FirstOf uint32
	// Has reports whether a key belongs to the partition.
	Has func(key []byte) bool
}

// GrowingSource is a Source whose namespaces may grow.
type GrowingSource interface {
	// Lineage returns nil if the namespace hasn't grown since the changefeed was created. It doesn't block.
	Lineage(spec *Spec, partition uint32) *Lineage
}

// GrowingSink is a Sink that has to prepare for more partitions.
type GrowingSink interface {
	// CheckGrowth returns an error if it couldn't take so many. It changes nothing.
	CheckGrowth(ctx context.Context, cluster, namespace string, partitions uint32) error
}

// HurriedWriter is a Writer that may delay a flushed batch, to add later events to it.
type HurriedWriter interface {
	// Hurry sends the delayed batches at once.
	Hurry()
}

// KeepsPartitions reports whether each key's records stay in their partition of a Kafka topic when the namespace grows.
// In another one, a reader could apply an old record after a newer one.
func (s *Spec) KeepsPartitions() bool {
	return s.Keyed() && s.Records == States && s.Partitioner != Murmur2
}

// IsConsumer reports whether a consumer of the feed is a changefeed.
func IsConsumer(id string) bool { return strings.HasPrefix(id, ConsumerID("")) }
