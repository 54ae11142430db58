package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/metadata"
)

const (
	// trustFor is how long a look at the topic's id counts. Produce and Fetch requests name a topic
	// only by its name.
	trustFor = time.Second
	// spreadTime is how long a broker may not know yet of a topic that another one has shown.
	spreadTime = 2 * time.Second
)

// RawTopic is a topic with one id. Once the topic is deleted or recreated, all its readers and
// writers fail with ErrNoTopic. They notice that at any error, and otherwise within a second. Its
// methods may be called from any goroutine.
type RawTopic struct {
	client     *RawClient
	name, id   string
	partitions uint32
	limit      atomic.Int64 // of a record batch, in bytes
	opened     time.Time

	view   atomic.Pointer[view]
	asking chan struct{} // holds a token during a refresh
}

// view is the result of looking a topic up. It is immutable.
type view struct {
	asked    time.Time
	metadata *metadata.Response
	id       string
	err      error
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
	cl := t.client.cluster
	err = t.onLeader(ctx, partition, nil, func(ctx context.Context, leader string) (err error) {
		if r.First, err = cl.offsetAt(ctx, leader, t.name, partition, kafkago.FirstOffset); err == nil {
			r.End, err = cl.offsetAt(ctx, leader, t.name, partition, kafkago.LastOffset)
		}
		return err
	})
	if err != nil {
		return Range{}, t.explain(err, partition, "asking for its offsets")
	}
	return r, nil
}

func (t *RawTopic) explain(err error, partition uint32, doing string) error {
	return t.client.explain(err, "topic %s, partition %d: %s", t.name, partition, doing)
}

// lookUp asks for the topic's leaders and id. The view is never nil.
func (t *RawTopic) lookUp(ctx context.Context) (*view, error) {
	v, cl := &view{asked: time.Now()}, t.client.cluster
	if v.metadata, v.err = cl.metadata(ctx, t.name); v.err == nil {
		v.err = code(v.metadata.Topics[0].ErrorCode)
	}
	if v.err == nil {
		v.id, v.err = cl.topicID(ctx, t.name)
	}
	return v, v.err
}

// refresh returns a view that was asked for after since. All partitions share it, so a broker's
// restart doesn't cost a request for each.
func (t *RawTopic) refresh(ctx context.Context, since time.Time) (*view, error) {
	fresh := func(v *view) bool { return v.asked.After(since) || errors.Is(v.err, ErrNoTopic) }
	if v := t.view.Load(); fresh(v) {
		return v, v.err
	}
	select {
	case t.asking <- struct{}{}:
		defer func() { <-t.asking }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if v := t.view.Load(); fresh(v) {
		return v, v.err
	}
	v, err := t.lookUp(ctx)
	switch {
	case err != nil && ended(ctx) != nil: // says nothing to other callers
		return nil, err
	case errors.Is(err, kafkago.UnknownTopicOrPartition) && time.Since(t.opened) > spreadTime:
		v.err = t.gone("was deleted")
	case err == nil && v.id != t.id && v.id != "" && t.id != "":
		v.err = t.gone("was deleted and created again")
	}
	t.view.Store(v)
	return v, v.err
}

func (t *RawTopic) gone(how string) error {
	return unusable(ErrNoTopic, "topic "+t.name+" "+how, "if nobody meant that, check the brokers' logs")
}

// current returns a view that is at most trustFor old.
func (t *RawTopic) current(ctx context.Context) (*view, error) {
	return t.refresh(ctx, time.Now().Add(-trustFor))
}

// onLeader repeats a request to a partition's leader. It looks at the topic's id after the answer,
// so that a success isn't another topic's, and after a failure, which a new topic would explain.
// onRetry, which may be nil, gets each error that a retry can help with.
func (t *RawTopic) onLeader(ctx context.Context, partition uint32, onRetry func(error),
	do func(ctx context.Context, leader string) error) error {
	if partition >= t.partitions {
		return unusable(ErrRefused, fmt.Sprintf("topic %s has no partition %d", t.name, partition),
			"name the topic that belongs to this namespace")
	}
	done, since := false, time.Now().Add(-trustFor)
	return t.client.retry(ctx, func(ctx context.Context) error {
		v, err := t.refresh(ctx, since)
		if err == nil && !done {
			var leader string
			if leader, err = leaderIn(v.metadata, t.name, partition); err == nil {
				err = do(ctx, leader)
			}
			if done = err == nil; done {
				_, err = t.current(ctx)
			} else if !judge(err).retry {
				if _, e := t.refresh(ctx, time.Now()); errors.Is(e, ErrNoTopic) {
					return e
				}
			}
		}
		if err != nil && onRetry != nil && judge(err).retry {
			onRetry(err)
		}
		since = time.Now()
		return err
	})
}
