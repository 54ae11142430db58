package kafka

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// quotaPatience is how long a Reader waits for one record batch under a quota. A broker never serves a batch that
// exceeds the quota of ten seconds, and a tool should say so.
const quotaPatience = 2 * time.Minute

// Topic reads a topic that a changefeed writes. Its methods may be called from any goroutine.
type Topic struct {
	name       string
	partitions uint32
	cluster    *cluster
}

// OpenTopic opens an existing topic. cluster and namespace fill in the URI's template; they aren't
// needed if the URI names the topic itself. Errors are *changefeed.Error.
func OpenTopic(ctx context.Context, c *Config, cluster, namespace string) (*Topic, error) {
	name, err := c.Topic(cluster, namespace)
	if err != nil {
		return nil, misconfigured(err)
	}
	cl, err := newCluster(c)
	if err != nil {
		return nil, misconfigured(err)
	}
	t := &Topic{name: name, cluster: cl}
	err = retry(ctx, nil, func(ctx context.Context) error {
		r, err := cl.lookUp(ctx, name)
		if err == nil {
			t.partitions = r.partitions()
		}
		return err
	})
	if err != nil {
		cl.Close()
		return nil, problem(err, "topic %s: looking it up", name)
	}
	return t, nil
}

// Name returns the topic's name, and Partitions the number of its partitions.
func (t *Topic) Name() string       { return t.name }
func (t *Topic) Partitions() uint32 { return t.partitions }

// Close closes the connections. Readers fail after that.
func (t *Topic) Close() error { return t.cluster.Close() }

// Range is the range of a partition's offsets, half open.
type Range struct{ First, End int64 }

// Ends returns the range of each partition. Errors are *changefeed.Error.
func (t *Topic) Ends(ctx context.Context) ([]Range, error) {
	ranges := make([]Range, t.partitions)
	for p := range ranges {
		c := batchReader{cluster: t.cluster, topic: t.name, partition: uint32(p)}
		var err error
		if ranges[p].First, err = c.first(ctx); err == nil {
			ranges[p].End, err = c.end(ctx)
		}
		if err != nil {
			return nil, problem(err, "partition %d of topic %s: asking for its offsets", p, t.name)
		}
	}
	return ranges, nil
}

// Reader reads the messages of one partition in order. It skips fences and records that no
// changefeed wrote. It is for one goroutine, and holds one fetch's answer (1 MiB, or one larger
// record batch) and one record in memory.
type Reader struct {
	batches batchReader
	from    int64 // < 0: the partition's first offset, not known yet
	to      int64 // < 0: no end
	started bool
	rec     record
}

// Reader returns a reader for the offsets from (inclusive) to to (exclusive). A negative from
// starts at the beginning, and a negative to never ends.
func (t *Topic) Reader(partition uint32, from, to int64) *Reader {
	return &Reader{batches: batchReader{cluster: t.cluster, topic: t.name, partition: partition}, from: from, to: to}
}

// Next waits for the next message until ctx ends. io.EOF means that the reader reached its end. The
// message is valid until the next call. Other errors are *changefeed.Error, with CodeCorrupt for
// unreadable data. The next call then returns the same error again.
func (r *Reader) Next(ctx context.Context) (*message.Message, error) {
	if err := r.start(ctx); err != nil {
		return nil, r.problem(err)
	}
	for {
		ok, err := r.batches.records.next(&r.rec)
		if err != nil {
			return nil, r.problem(err)
		}
		switch {
		case !ok && r.to >= 0 && r.batches.offset >= r.to:
			return nil, io.EOF
		case !ok:
			if err := r.advance(ctx); err != nil {
				return nil, r.problem(err)
			}
		case r.to >= 0 && r.rec.offset >= r.to:
			return nil, io.EOF
		case r.rec.offset >= r.from && r.rec.ours && !r.rec.fence:
			r.from = r.rec.offset + 1
			return &r.rec.message, nil
		}
	}
}

// start determines the first offset.
func (r *Reader) start(ctx context.Context) (err error) {
	if r.started {
		return nil
	}
	if r.from < 0 {
		if r.from, err = r.batches.first(ctx); err != nil {
			return err
		}
	}
	r.batches.offset, r.started = r.from, true
	return nil
}

// advance waits for the next batch.
func (r *Reader) advance(ctx context.Context) error {
	for {
		if ok, err := r.batches.buffered(); ok || err != nil {
			return err
		}
		answered, err := r.batches.fetch(ctx, time.After(quotaPatience))
		if err != nil {
			return err
		}
		if !answered && r.batches.delayed() && r.batches.cluster.poller.quota.delaying() >= quotaPatience {
			r.batches.close()
			return errReadQuota
		}
	}
}

func (r *Reader) problem(err error) error {
	if err == io.EOF {
		return err
	}
	return problem(err, "partition %d of topic %s: reading it", r.batches.partition, r.batches.topic)
}

// Offset returns the last message's offset.
func (r *Reader) Offset() int64 { return r.rec.offset }

// Origin returns the source of the last message, as its headers name it.
func (r *Reader) Origin() (cluster, namespace string, partition uint32, format changefeed.Format) {
	return r.rec.cluster, r.rec.namespace, r.rec.partition, changefeed.Format(r.rec.format)
}

// String names the topic and partition.
func (r *Reader) String() string {
	return fmt.Sprintf("topic %s, partition %d", r.batches.topic, r.batches.partition)
}
