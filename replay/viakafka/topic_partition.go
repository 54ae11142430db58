package viakafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
)

// shelf is a partition of a topic, with the offsets that it had when it was looked up.
type shelf struct {
	address
	*kafka.RawTopic
	kafka.Range
	client    *kafka.RawClient
	name      string
	partition uint32
}

// parse reads a record into h, and checks that it belongs here. cluster is the source's id, or ""
// for any.
func (s *shelf) parse(h *header, record []byte, cluster string) (part []byte, err error) {
	part, err = h.parse(record)
	switch {
	case err != nil:
		return nil, failure(s.name, err)
	case cluster != "" && h.cluster != cluster:
		return nil, misplaced(s.name, "belongs to cluster %s, not to %s", h.cluster, cluster)
	case h.kind != s.kind || h.namespace != s.namespace || h.partition != s.partition:
		return nil, misplaced(s.name, "has the records of another topic or partition in partition %d", s.partition)
	}
	return part, nil
}

// probeWithin is how long a broker may take to show a record that it has.
const probeWithin = 30 * time.Second

// probe returns the header of the record at an offset. ends says that the record is the last one of
// its frame.
func (s *shelf) probe(ctx context.Context, offset int64, cluster string) (h *header, ends bool, err error) {
	reader := s.Reader(s.partition, offset, 1) // one record batch
	defer reader.Close()
	r, err := reader.Next(ctx, probeWithin)
	for err == nil && r == nil && s.client.Throttled() != nil {
		r, err = reader.Next(ctx, probeWithin)
	}
	if err == nil && r == nil {
		err = fmt.Errorf("the broker doesn't show offset %d of partition %d", offset, s.partition)
	}
	if err != nil {
		return nil, false, failure(s.name, err)
	}
	h = new(header)
	part, err := s.parse(h, r.Value, cluster)
	return h, h.ends(part), err
}

// stored makes the positions of a frame's header say how far the topic reaches with one of its
// records.
func (h *header) stored(ends bool) *header {
	if !ends {
		h.last, h.reached = h.prev, h.prev
	}
	return h
}

// tail returns the header of the last record, or nil if there is none. If its frame is incomplete,
// the positions are those before the frame.
func (s *shelf) tail(ctx context.Context, cluster string) (tail *header, err error) {
	// Other programs' topics may end with markers of transactions, which take offsets.
	for back := int64(1); s.End > s.First && tail == nil && err == nil && back <= lastRecords; back *= 2 {
		err = s.Scan(ctx, s.partition, s.End-back, s.End, func(r *kafka.RawRecord) error {
			h := new(header)
			part, err := s.parse(h, r.Value, cluster)
			tail = h.stored(h.ends(part))
			return err
		})
	}
	if err != nil {
		return nil, failure(s.name, err)
	}
	return tail, nil
}

// lastRecords is the number of records at a topic's end among which its furthest one is looked for.
// The very last ones may be late repetitions of a former owner.
const lastRecords = 32

// furthest returns tail, or a record shortly before it that reaches further.
func (s *shelf) furthest(ctx context.Context, tail *header) (*header, error) {
	for back := int64(2); back <= lastRecords && s.End-back >= s.First; back *= 2 {
		h, ends, err := s.probe(ctx, s.End-back, tail.cluster)
		if err != nil {
			return nil, err
		}
		if h.history == tail.history && h.stored(ends).reached.Compare(tail.reached) > 0 {
			tail = h
		}
	}
	return tail, nil
}

// seek looks before the offset below for the first record that reaches beyond a place. The result
// is a hint, because repetitions disturb the order of positions.
func (s *shelf) seek(ctx context.Context, cluster string, of identity, after event.Position,
	below int64) (offset int64, found bool, err error) {
	beyond := func(offset int64) bool {
		var h *header
		h, _, err = s.probe(ctx, offset, cluster)
		return err == nil && (of.endedBefore(h) || !h.history.Differs(of.history) && h.reached.Compare(after) > 0)
	}
	low, high := s.First, below
	for back := int64(1); !found; back *= 2 {
		if high <= low || err != nil {
			return 0, false, err
		}
		high = max(below-back, low)
		found = beyond(high)
	}
	for low < high && err == nil {
		if middle := low + (high-low)/2; beyond(middle) {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return high, err == nil, err
}

// poster writes single frames to a partition, and waits until they are stored.
type poster struct {
	head   header
	topic  *kafka.RawTopic
	writer *kafka.RawWriter
}

func (p *poster) post(ctx context.Context, s *shelf, cluster string, body []byte) (err error) {
	if p.topic != s.RawTopic {
		p.head = header{kind: s.kind, writer: rand.Uint64(), cluster: cluster}
		if p.writer, err = s.Writer(ctx, s.partition); err != nil {
			return failure(s.name, err)
		}
	}
	var b batch
	p.head.written = time.Now().UnixNano()
	_ = p.head.parts(body, s.MaxBytes(), func(part []byte) error { b.add(&p.head, part); return nil })
	p.head.number++
	p.topic = s.RawTopic
	if _, err = p.writer.Append(ctx, b.records...); err != nil {
		p.topic = nil
	}
	return failure(s.name, err)
}
