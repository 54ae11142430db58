package feeds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// unchosen returns the obstacle of a Kafka topic of changes whose operator hasn't said what becomes of it.
func (g Growth) unchosen(spec *changefeed.Spec) []nodeapi.Obstacle {
	if !spec.TakesOnGrowth() || spec.OnGrowth != "" {
		return nil
	}
	id := cmp.Or(spec.Parent, spec.ID)
	nodes := slices.Sorted(slices.Values(metacache.GRPCAddresses(g.sv.o.Meta.View())))
	return []nodeapi.Obstacle{{
		Reason: "changefeed " + id + ": choose whether its topic keeps its partitions (--on-growth keep), " +
			"or gets more (--on-growth add)",
		Remedy: fmt.Sprintf("zankv-cdc changefeed update --nodes %s -c %s --on-growth keep --no-confirm",
			shell.Word(strings.Join(nodes[:min(len(nodes), 3)], ",")), id),
	}}
}

// ordered reports whether a namespace is growing.
func (g Growth) ordered(namespace string) bool {
	view := g.sv.o.Meta.View()
	ns := view.Namespaces[namespace]
	return ns != nil && view.Growing(&ns.Namespace).Partitions != 0
}

// topicReadersSee describes a growth to the consumers of a Kafka topic.
func topicReadersSee(spec *changefeed.Spec) (text string) {
	const (
		kept = "each key's changes stay in their Kafka partition, in order and without a snapshot; " +
			"consumers must apply positions, snapshots and range deletions by the header partition"
		added = "keys move to other Kafka partitions, each of which gets a snapshot; consumers must read new " +
			"partitions from their beginning (auto.offset.reset=earliest), and keep a separate state for each " +
			"partition, because a key's earlier changes may arrive after its later ones"
	)
	switch {
	case spec.OnGrowth == changefeed.KeepPartitions:
		text = kept
	case spec.OnGrowth == changefeed.AddPartitions:
		text = added
	case spec.TakesOnGrowth():
		text = "with keep, " + kept + ". With add, " + added
	default:
		text = "a record for each key, in the partition of the topic that it had"
	}
	if spec.Immovable() == "" {
		text += ". Another cluster can't continue the topic until it has the same number of partitions"
	}
	return text
}
