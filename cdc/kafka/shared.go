package kafka

import (
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// This file lets several streams of changes share a Kafka partition, after a growth in which the topic has kept its
// partitions. A stream is named by its partition and the namespace's number of partitions, which is 0 in the records
// of the first ancestor. DESIGN.md has the reasons.

// shares reports whether a partition's changes go into the Kafka partition of an ancestor.
func shares(t *changefeed.Target) bool { return pinned(t) && t.Spec.Records != changefeed.States }

// keySuffix ends the record keys that aren't derived from a Redis key. Otherwise compaction would replace a stream's
// last record by a sibling's.
func (id *identity) keySuffix() string {
	if id.partitions == 0 {
		return ""
	}
	return fmt.Sprintf("/%dof%d", id.partition, id.partitions)
}

// relatives describes the changefeed's other streams at the end of a Kafka partition.
type relatives struct {
	// ancestor says that a record is from before the last growth.
	ancestor bool
	// passed says that one is a change or a part of a snapshot. A growth waits for those, so our stream has nothing
	// before it. Heartbeats and fences may come late.
	passed bool
	// partitions is the highest number that a record names.
	partitions uint32
}

// note takes a record of the changefeed, and reports whether it belongs to another stream than own.
func (rel *relatives) note(own *identity, r *record) bool {
	rel.partitions = max(rel.partitions, r.partitions)
	if r.partitions < own.partitions {
		rel.ancestor = true
		rel.passed = rel.passed || !r.fence && r.message.Kind != message.Heartbeat
	}
	return own.spread == "" && (r.partitions != own.partitions || r.partition != own.partition)
}

// outgrown returns the error for a writer that finds streams of more partitions than it knows.
func (rel *relatives) outgrown(at string) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced,
		What: fmt.Sprintf("%s has kept its keys while the namespace grew to %d partitions", at, rel.partitions),
		Action: "Nothing, if the namespace has just grown. Otherwise this changefeed lacks the topic's layout, or " +
			"this cluster has too few partitions: name another topic in the sink's URI."}
}

// inherit lets a stream without any record continue its ancestor's.
func (t *tail) inherit(target *changefeed.Target, end *message.Tail) {
	l := target.Lineage.IfGrown()
	if l == nil || !shares(target) || t.found || !t.relatives.ancestor && !t.expired {
		return
	}
	// A later checkpoint means that records were lost, unless the filter has dropped all changes.
	if target.Acknowledged.Position.Compare(l.Growth.Start) <= 0 || !target.Spec.Filter.IsZero() {
		end.Inherits, end.Expired = true, true
	}
}

// Partitioning returns the namespace's number of partitions and its partition_hash, if the last message's stream
// shares its Kafka partition. Otherwise partitions is 0.
func (r *Reader) Partitioning() (partitions uint32, hash string) {
	if r.rec.partitions == 0 {
		return 0, ""
	}
	return r.rec.partitions, r.rec.hash
}
