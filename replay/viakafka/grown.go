package viakafka

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
)

// grownSince reports whether a record is of the partitions that a namespace had before it grew to so many. A new
// partition has its parent's time of birth, and a rebuilt one is younger than the record.
func grownSince(tail *header, places *replaypb.PlacesResponse, partitions uint32) bool {
	return tail != nil && tail.history.Differs(event.History(places.GetHistory())) && places.GetBorn() <= tail.written &&
		0 < tail.partitions && tail.partitions < partitions && partitions%tail.partitions == 0
}

// formerCount returns the partitions that a namespace's log topic is made for, if it has grown since. Otherwise it
// returns 0, and the callers' own checks say what is wrong with the topic.
func (p *Producer) formerCount(ctx context.Context, namespace string, partitions uint32) uint32 {
	log, err := p.existing.shelf(ctx, address{kindLog, namespace}, 0, 0)
	if err != nil {
		return 0
	}
	tail, err := log.tail(ctx, p.o.Cluster)
	if err != nil || tail == nil || tail.partitions >= partitions {
		return 0
	}
	if places, err := p.places(ctx, namespace, 0); err != nil || !grownSince(tail, places, partitions) {
		return 0
	}
	return tail.partitions
}

// logShelf opens a partition of a namespace's log. After a growth, it adds the partitions that the topics lack.
func (p *Producer) logShelf(ctx context.Context, namespace string, partition, partitions uint32) (*shelf, error) {
	log := address{kindLog, namespace}
	s, refusal := p.topics.shelf(ctx, log, partition, partitions)
	if !errors.Is(refusal, kafka.ErrRefused) || p.formerCount(ctx, namespace, partitions) == 0 {
		return s, refusal
	}
	for _, a := range []address{{kindState, namespace}, log} { // the log comes last, because its refusal leads here
		if err := p.topics.client.AddPartitions(ctx, p.topics.name(a), partitions); err != nil {
			p.log.Warn("a topic can't get the partitions of a namespace that has grown", "topic", p.topics.name(a), "err", err)
			return nil, refusal
		}
	}
	return p.topics.shelf(ctx, log, partition, partitions)
}
