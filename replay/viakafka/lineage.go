package viakafka

import (
	"bytes"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// After a growth, a partition of a log topic has the records of the former partition with its number, and then those
// of the new one. The catalog's growths say which is which.

// identity names the log that a stream reads.
type identity struct {
	history    event.History
	partitions uint32
	// former says that a growth has replaced the partition, so that the stream ends.
	former bool
}

// endedBefore reports whether a record follows all those of a former partition.
func (id identity) endedBefore(h *header) bool { return id.former && h.partitions > id.partitions }

func (e Entry) equal(other Entry) bool {
	return bytes.Equal(appendJSON(nil, tagDirectory, e), appendJSON(nil, tagDirectory, other))
}

// growthFrom and growthTo return the growth from or to so many partitions, or nil. They leave out those of
// release 1.2.0, which don't say where the former partitions end.
func (e Entry) growthFrom(partitions uint32) *replaypb.Growth {
	return e.growth(func(g *replaypb.Growth) bool { return g.GetFrom() == partitions })
}

func (e Entry) growthTo(partitions uint32) *replaypb.Growth {
	return e.growth(func(g *replaypb.Growth) bool { return g.GetTo() == partitions })
}

func (e Entry) growth(matches func(*replaypb.Growth) bool) *replaypb.Growth {
	for _, g := range e.Growths {
		if matches(g) && 0 < g.GetFrom() && g.From < g.To && len(g.Ends) == int(g.From) && len(g.Histories) == int(g.To) {
			return g
		}
	}
	return nil
}

// descendsFrom reports whether a record is of a partition that a growth of the namespace has replaced.
func (e Entry) descendsFrom(h *header) bool {
	g := e.growthFrom(h.partitions)
	return g != nil && h.partition < g.From && g.Ends[h.partition].GetHistory() == uint64(h.history)
}

// orFirst returns tail, the last record of a topic's partition. If the source's new partition has written none yet,
// it returns the header of its first one. The source may have died in between.
func (e Entry) orFirst(tail *header, cluster string, partition uint32, neverWritten bool) *header {
	g := e.growthTo(e.Partitions)
	if g == nil || partition >= g.To || tail == nil && !neverWritten || tail != nil && !e.descendsFrom(tail) {
		return tail
	}
	after := store.Partitioning{Hash: e.Hash, Partitions: g.To}
	before := store.Partitioning{Hash: e.Hash, Partitions: g.From}
	first := &header{
		cluster: cluster, namespace: e.Name, hash: e.Hash, partition: partition, partitions: g.To, written: g.Time,
		history: event.History(g.Histories[partition]), born: g.Ends[after.Sharing(partition, before).First].GetBorn(),
	}
	first.last, first.reached = positionOf(g.Start), positionOf(g.Start)
	return first
}

// senderCount returns the number of partitions with which a target's partition knows a namespace of a source, or 0.
func senderCount(places *replaypb.PlacesResponse, source, namespace string) (partitions uint32) {
	for _, p := range places.GetSenders() {
		if s := p.GetSender(); s.GetCluster() == source && s.GetNamespace() == namespace {
			partitions = max(partitions, s.GetPartitions())
		}
	}
	return partitions
}

func positionOf(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}
