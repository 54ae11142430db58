package kafka

import (
	"bytes"
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

const (
	actionForeign = "Name a topic in the sink's URI that nothing else writes to."
	actionOlder   = "Nothing, if another node owns the partition by now. If the cluster's metadata was recreated, " +
		"so that claims count from the beginning again: create the changefeed under another id, for another " +
		"topic."
)

// tail describes the end of a partition: the stream's last record, and the producers that wrote
// there.
type tail struct {
	own   identity
	found bool
	last  message.Message // a copy
	// expired says that no record was found because the topic's retention removed all.
	expired bool
	// writer is the producer id of the stream's last batch. epochs has the highest epoch of each
	// producer, fences included.
	writer int64
	epochs map[int64]int16
	// epoch is the highest epoch of our claims in the last batch and in the fences after it.
	epoch uint64
	// other describes the stream's source if it isn't ours. Fences of other sources are ignored,
	// because their owners were refused. Only if the partition has nothing but fences does the
	// first one count, as opener.
	other  string
	opened int64 // offset of the first fence found; -1 if there is none
	opener string
	// stranger is the founder of a stream that another cluster has written here, if that isn't ours.
	stranger string
	// predecessor is the cluster that wrote last in an earlier turn; "" if ours has written since.
	// successor is one that has a later turn.
	predecessor, successor string
	predecessorTurn        uint64
	relatives              relatives
}

func newTail(own identity) *tail {
	return &tail{own: own, writer: noProducer, epochs: map[int64]int16{}, opened: -1}
}

// read records the producer of a reader's batch, and the records before the offset to.
func (t *tail) read(c *batchReader, to int64) error {
	b := &c.info
	if b.offset >= to || b.control {
		return nil
	}
	t.epochs[b.producer.id] = max(t.epochs[b.producer.id], b.producer.epoch)
	var r record
	for {
		ok, err := c.records.next(&r)
		if err != nil || !ok {
			return err
		}
		if r.offset < to {
			t.record(&r, b)
		}
	}
}

// record records a record's content.
func (t *tail) record(r *record, b *batchInfo) {
	if !r.ours {
		return
	}
	other := t.foreign(r)
	if other == "" && t.relatives.note(&t.own, r) && r.turn <= t.own.turn {
		return
	}
	if r.changefeed != "" && other == "" && r.turn == t.own.turn && r.partition == t.own.partition {
		t.epoch = max(t.epoch, r.epoch)
	}
	t.noteTurn(r, other != "")
	if r.fence {
		if t.opened < 0 || r.offset < t.opened {
			t.opened, t.opener = r.offset, other
		}
		return
	}
	if other != "" {
		t.other = other
	}
	t.found, t.writer = true, b.producer.id
	key, value := t.last.Key, t.last.Value
	t.last = r.message
	t.last.Key, t.last.Value = copyInto(key, r.message.Key), copyInto(value, r.message.Value)
}

// foreign describes a record's source; "" if it is ours. Only some records name a changefeed.
func (t *tail) foreign(r *record) string {
	// A successor's namespace may have grown.
	alone := t.own.spread == "" && t.own.partitions == 0 && r.partitions == 0 && r.turn <= t.own.turn
	switch {
	case !t.own.sharesStream(r) || r.namespace != t.own.namespace || r.partition != t.own.partition && alone:
		return fmt.Sprintf("cluster %s, namespace %s, partition %d", r.cluster, r.namespace, r.partition)
	case r.changefeed != "" && r.changefeed != t.own.changefeed:
		return "changefeed " + r.changefeed
	}
	return ""
}

// complete reports whether earlier records can't matter.
func (t *tail) complete() bool {
	return t.found || t.relatives.passed || t.relatives.partitions > t.own.partitions
}

// copyInto copies b into dst's memory. nil stays nil.
func copyInto(dst, b []byte) []byte {
	if b == nil {
		return nil
	}
	if dst == nil {
		return bytes.Clone(b)
	}
	return append(dst[:0], b...)
}

// check returns an error if this owner must not continue here.
func (t *tail) check(s *stream) error {
	at := fmt.Sprintf("partition %d of topic %s", s.partition, s.topic)
	other := t.other
	if !t.found && !t.relatives.ancestor {
		other = t.opener
	}
	switch {
	case t.successor != "":
		return t.takenOver(at)
	case other != "":
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, Action: t.remedy(),
			What: fmt.Sprintf("%s has the stream of %s, not that of changefeed %s of cluster %s, namespace %s: two in one topic can't be told apart",
				at, other, t.own.changefeed, t.own.cluster, t.own.namespace)}
	case t.relatives.partitions > t.own.partitions:
		return t.relatives.outgrown(at)
	case t.epoch > t.own.epoch:
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, Action: actionOlder,
			What: fmt.Sprintf("%s was taken over by the claim of epoch %d: this one is of epoch %d", at, t.epoch, t.own.epoch)}
	case t.epochs[s.producer.id] > s.producer.epoch:
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, Action: actionFenced,
			What: fmt.Sprintf("%s was taken over by another owner meanwhile", at)}
	}
	return nil
}

// unfenced returns the producer that wrote last, if that isn't ours and isn't fenced yet. The
// result has the epoch and the sequence number for a fence against it.
func (t *tail) unfenced(own int64) (producer, bool) {
	if !t.found || t.writer == own || t.writer == noProducer {
		return producer{}, false
	}
	epoch := t.epochs[t.writer]
	if epoch == 1<<15-1 { // the last epoch: Kafka issues no more for this id
		return producer{}, false
	}
	return producer{id: t.writer, epoch: epoch + 1}, true
}

// fenced records that a producer can't write any more. If another batch of it turns up, read
// notices.
func (t *tail) fenced(p producer) {
	t.epochs[p.id] = p.epoch
	t.writer = noProducer
}

// scan reads the offsets from from to before to into a tail, and returns the partition's first
// offset.
func (s *stream) scan(ctx context.Context, t *tail, from, to int64) (first int64, err error) {
	c := batchReader{cluster: s.sink.cluster, topic: s.topic, partition: s.partition, offset: from, meter: s.meter}
	defer c.close()
	first, err = c.first(ctx)
	if err != nil {
		return 0, problem(err, "partition %d of topic %s: asking where it begins", s.partition, s.topic)
	}
	c.offset = max(from, first)
	if err := c.each(ctx, to, func() error { return t.read(&c, to) }); err != nil {
		return 0, problem(err, "partition %d of topic %s: reading its end", s.partition, s.topic)
	}
	return first, nil
}
