package kafka

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	kafkago "github.com/segmentio/kafka-go"
)

// spreadTime is how long a broker may not know yet of a topic that another one has shown.
const spreadTime = 2 * time.Second

// RawTopic is a topic with one id. Once the topic is deleted or recreated, all its readers and
// writers fail with ErrNoTopic. They notice that at any error, and otherwise within two seconds.
// A broker that doesn't answer can add the timeout of a request. Its methods may be called from any
// goroutine.
type RawTopic struct {
	client     *RawClient
	name, id   string
	partitions uint32
	limit      atomic.Int64 // of a record batch, in bytes
	opened     time.Time

	lost atomic.Pointer[error] // why the topic is gone
}

// ID tells the topic from earlier ones with its name. It is "" before Kafka 2.8.
func (t *RawTopic) ID() string { return t.id }

// Partitions returns the number of partitions that the topic had when it was opened.
func (t *RawTopic) Partitions() uint32 { return t.partitions }

// MaxBytes returns the size of the largest value of a record. It shrinks when an Append fails because the
// topic's limit was lowered.
func (t *RawTopic) MaxBytes() int { return int(t.limit.Load()) - batchHeader - varRecord }

// Range returns the offsets that a partition has.
func (t *RawTopic) Range(ctx context.Context, partition uint32) (r Range, err error) {
	c := t.batches(partition, 0, 0)
	if r.First, err = c.first(ctx); err == nil {
		r.End, err = c.end(ctx)
	}
	if err != nil {
		return Range{}, t.explain(err, partition, "asking for its offsets")
	}
	return r, nil
}

func (t *RawTopic) batches(partition uint32, offset int64, bytes int) batchReader {
	return batchReader{
		cluster: t.client.cluster, topic: t.name, partition: partition, offset: offset, bytes: bytes,
		vet: t.vet, codecs: t.client.codecs,
	}
}

func (t *RawTopic) explain(err error, partition uint32, doing string) error {
	return t.client.explain(err, "topic %s, partition %d: %s", t.name, partition, doing)
}

// vet implements leaderCall.vet.
func (t *RawTopic) vet(r *route) error {
	switch {
	case errors.Is(r.err, kafkago.UnknownTopicOrPartition) && time.Since(t.opened) > spreadTime:
		t.lost.CompareAndSwap(nil, new(t.gone("was deleted")))
	case r.id != t.id && r.id != "" && t.id != "":
		t.lost.CompareAndSwap(nil, new(t.gone("was deleted and created again")))
	}
	if lost := t.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}

func (t *RawTopic) gone(how string) error {
	return unusable(ErrNoTopic, "topic "+t.name+" "+how, "if nobody meant that, check the brokers' logs")
}
