package viakafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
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

// formerCount returns the fewest partitions that a namespace's topics may have because they are from before a growth.
// Without a growth, or if the log holds the records of a source that was rebuilt since, it returns 0. The callers' own
// checks then say what is wrong with a topic.
func (p *Producer) formerCount(ctx context.Context, e Entry) uint32 {
	tail, err := p.logTail(ctx, e.Name)
	if err != nil {
		return 0
	}
	if tail != nil && tail.partitions != e.Partitions {
		if places, err := p.places(ctx, e.Name, 0); err != nil || !grownSince(tail, places, e.Partitions) {
			return 0
		}
		return tail.partitions
	}
	// No record is from before a growth. A database lists no growth from before its creation, but its home does.
	home, err := p.source.Recent(ctx, e.Home)
	if err != nil || len(home.Growths) == 0 {
		return 0
	}
	return home.Growths[0].GetFrom()
}

// logTail returns the last record in the first partition of a namespace's log, or nil if it has none or is missing.
func (p *Producer) logTail(ctx context.Context, namespace string) (*header, error) {
	log, err := p.existing.shelf(ctx, address{kindLog, namespace}, 0, 0)
	var tail *header
	if err == nil {
		tail, err = log.tail(ctx, p.o.Cluster)
	}
	if errors.Is(err, kafka.ErrNoTopic) {
		return nil, nil
	}
	return tail, err
}

// widen adds the partitions that a namespace's topics lack after a growth. Whoever opens a topic reports a failure.
func (p *Producer) widen(ctx context.Context, e Entry) {
	narrow := p.existing.refusing(ctx, e)
	if len(narrow) == 0 || p.formerCount(ctx, e) == 0 {
		return
	}
	for _, a := range narrow { // the catalog lists a growth when the log has its partitions, so that is last
		if err := p.topics.client.AddPartitions(ctx, p.topics.name(a), e.Partitions); err != nil {
			p.log.Warn("a topic can't get the partitions of a namespace that has grown", "topic", p.topics.name(a), "err", err)
			return
		}
	}
}

// logShelf opens a partition of a namespace's log, and widens its topics.
func (p *Producer) logShelf(ctx context.Context, e Entry, partition uint32) (*shelf, error) {
	log := address{kindLog, e.Name}
	s, err := p.topics.shelf(ctx, log, partition, e.Partitions)
	if err != nil && !errors.Is(err, kafka.ErrRefused) {
		return nil, err
	}
	if p.widen(ctx, e); err == nil { // a log that was created anew is wider than its state topic
		return s, nil
	}
	return p.topics.shelf(ctx, log, partition, e.Partitions)
}

// announceGrowth returns nil when the catalog lists a namespace's new partitions. That comes before their first
// record, because the source may die at any time, and no consumer could apply the record without it.
func announceGrowth(ctx context.Context, p *Producer, e Entry) error {
	var listed Entry
	look := func(c *catalog) []byte { listed, _ = c.entry(e.Name); return nil }
	err := p.publish(ctx, look)
	if err == nil && !listed.equal(e) {
		err = cmp.Or(p.publishDirectory(ctx, nil), p.publish(ctx, look))
	}
	if err == nil && !listed.equal(e) {
		return sourceDown(nil, "the catalog doesn't list the %d partitions of %s yet", e.Partitions, e.Name)
	}
	return err
}

const (
	// roomEvery is how often the partitions of topics are counted that the producer can't add to. rightsEvery is
	// how often it asks whether it can, which a broker may log as a refusal.
	roomEvery   = 5 * time.Second
	rightsEvery = 10 * time.Minute
)

// watchRoom reports to how many partitions a namespace's topics let it grow, until ctx ends.
func watchRoom(ctx context.Context, p *Producer, t *changefeed.Target) {
	var asked time.Time
	refusals := map[kind]error{}
	for ; ctx.Err() == nil; _ = wait.For(ctx, roomEvery) {
		ask := time.Since(asked) >= rightsEvery
		room, err := roomOf(ctx, p.topics, t.Spec.Namespace, refusals, ask)
		if err != nil { // the writer reports the brokers' trouble
			continue
		}
		if was := t.Meter.Room.Load(); was == nil || *was != room {
			t.Meter.Room.Store(&room)
		}
		if ask {
			asked = time.Now()
		}
	}
}

// roomOf returns the room in a namespace's topics. With ask, it updates why they can't get more partitions.
func roomOf(ctx context.Context, all *topics, namespace string, refusals map[kind]error, ask bool,
) (room changefeed.Room, err error) {
	for _, k := range []kind{kindLog, kindState} {
		if !ask && refusals[k] == nil {
			continue
		}
		name := all.name(address{k, namespace})
		topic, err := all.client.Open(ctx, kafka.RawNeeds{Topic: name, Read: true})
		if err != nil {
			return room, err
		}
		n := topic.Partitions()
		if ask {
			refusals[k] = all.client.CheckAddPartitions(ctx, name, n+1)
		}
		if refusals[k] != nil && (room.Partitions == 0 || n < room.Partitions) {
			room = changefeed.Room{Partitions: n,
				Limit: fmt.Sprintf("its producer can't add partitions to topic %s, which has %d: %v",
					name, n, refusals[k]),
				Remedy: "add them with kafka-topics.sh --alter, or restart the producer with the right to do so"}
		}
	}
	return room, nil
}
