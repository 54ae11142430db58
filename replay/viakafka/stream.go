package viakafka

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/kafka"
)

// frames reads the frames of a partition, and the items in them.
type frames struct {
	shelf  *shelf
	share  *changefeed.Share
	reader *kafka.RawReader
	parts  assembler
	// head is the header of the last record, and body the rest of the last frame.
	head  header
	body  []byte
	names event.Names
	ev    event.Event
}

const (
	// A fetch takes usualFetch. With a large share of the budget it takes up to maxFetch, which a far broker needs.
	usualFetch = 1 << 20
	maxFetch   = 4 << 20
	// stallsAfter is the pause within a frame after which its writer may be dead.
	stallsAfter = 2 * time.Second
)

// readFrom continues at an offset.
func (f *frames) readFrom(offset int64) {
	if f.reader != nil {
		f.reader.Close()
	}
	f.parts.reset()
	bytes := min(f.share.Limit(), max(f.share.Limit()/4, usualFetch), maxFetch)
	f.share.Take(bytes - f.share.Held())
	f.reader, f.body = f.shelf.Reader(f.shelf.partition, offset, int(bytes)), nil
}

func (c *Consumer) newFrames(s *shelf) frames {
	return frames{shelf: s, share: c.o.Budget.Join(), parts: assembler{budget: c.o.Budget}}
}

// Close ends the reading.
func (f *frames) Close() error {
	f.reader.Close()
	f.parts.reset()
	f.share.Leave()
	return nil
}

// stream is the changefeed.Stream of a partition's log in a topic.
type stream struct {
	frames
	part *part
	identity
	// next is the offset of the next record.
	next int64
	// at is the position up to which everything was delivered. stamp is that of the last event
	// read.
	at    event.Position
	stamp event.Stamp
	item  changefeed.Item
	// searched is the offset from which on the missing events of a gap were looked for.
	searched int64
	// ready says that item wasn't returned yet. err is the error that Buffered has met.
	ready bool
	err   error
}

// Open returns the events after a place. It looks for the place by bisection.
func (c *Consumer) Open(ctx context.Context, namespace string, partition uint32,
	at changefeed.Place) (changefeed.Stream, error) {
	p := c.part(namespace, partition)
	return p.open(ctx, identity{history: at.History, partitions: p.moment().Partitions}, at.After)
}

func (p *part) open(ctx context.Context, of identity, after event.Position) (changefeed.Stream, error) {
	c := p.c
	log, err := p.shelf(ctx, kindLog)
	if err != nil {
		return nil, err
	}
	from, found, err := log.seek(ctx, c.Cluster(), of, after, log.End)
	if err != nil {
		return nil, err
	}
	if !found {
		from = max(log.End-1, log.First)
	}
	p.setStreamed(after)
	s := &stream{frames: c.newFrames(log), part: p, identity: of, next: from, at: after, searched: math.MaxInt64}
	s.stamp = event.Stamp{Cluster: c.Cluster(), Namespace: p.namespace, Partition: p.partition}
	s.readFrom(from)
	return s, nil
}

// Buffered reports whether the next item is in the frame at hand.
func (s *stream) Buffered() bool {
	for !s.ready && s.err == nil && len(s.body) > 0 {
		s.ready, s.err = s.step()
	}
	return s.ready
}

func (s *stream) Next(ctx context.Context) (*changefeed.Item, error) {
	for !s.Buffered() {
		if s.err != nil {
			return nil, failure(s.shelf.name, s.err)
		}
		if err := s.nextRecord(ctx); err != nil {
			return nil, err
		}
	}
	s.ready = false
	return &s.item, nil
}

// nextRecord reads a record. If that completes a frame that continues the stream, it sets body.
func (s *stream) nextRecord(ctx context.Context) error {
	if s.former && s.next >= s.shelf.End {
		return io.EOF
	}
	h := &s.head
	covered := func(h *header) bool { return h.reached.Compare(s.at) <= 0 }
	s.parts.drop(covered)
	r, err := s.reader.Next(ctx, stallsAfter)
	if err != nil || r == nil {
		s.parts.releaseBudget()
		return failure(s.shelf.name, err)
	}
	part, err := s.shelf.parse(h, r.Value, s.stamp.Cluster)
	if err != nil {
		return err
	}
	if s.next = r.Offset + 1; s.next >= s.reader.End() && h.ends(part) {
		s.part.setEnd(s.shelf, r.Offset+1, new(*h))
	}
	switch {
	case s.endedBefore(h):
		return io.EOF
	case h.history.Differs(s.history) && (s.former || h.partitions < s.partitions):
		return nil
	case h.history.Differs(s.history):
		return s.otherHistory(ctx)
	case covered(h) && len(part) < int(h.size):
		return nil
	case h.prev.Compare(s.at) > 0:
		return s.gap(ctx, r.Offset)
	}
	body, complete, err := s.parts.add(ctx, h, part)
	if complete {
		if s.body, s.names = body, nil; !covered(h) {
			s.searched = math.MaxInt64
			s.part.setStreamed(h.reached)
		}
		s.stamp.History, s.stamp.Position, s.stamp.Chain = h.history, h.prev, h.prevChain
	}
	return err
}

// otherHistory returns an error if the topic has gone over to another history. Otherwise the record
// is a late one of an earlier history's producer, and is skipped.
func (s *stream) otherHistory(ctx context.Context) error {
	tail, err := s.part.end(ctx)
	if tail == nil || !tail.history.Differs(s.history) {
		return err
	}
	var grown int64
	if tail.partitions > s.partitions { // if the source was rebuilt instead, the next attempt hears so from the target
		grown = tail.written
	}
	return &feed.Error{
		Kind: feed.Mismatch, History: tail.history, Grown: grown,
		What: fmt.Sprintf("topic %s holds history %s of %s, not %s", s.shelf.name, tail.history, s.part, s.history),
	}
}

// gap handles a frame that follows an event which wasn't delivered. A repetition may have misled
// the search for the place, so it first looks for that event among the earlier records.
func (s *stream) gap(ctx context.Context, offset int64) (err error) {
	log := s.shelf
	if log.Range, err = log.RawTopic.Range(ctx, log.partition); err != nil {
		return failure(log.name, err)
	}
	from, found, err := log.seek(ctx, s.stamp.Cluster, s.identity, s.at, min(offset, s.searched))
	if found {
		s.searched, s.next = from, from
		s.readFrom(from)
	}
	if found || err != nil {
		return err
	}
	return &feed.Error{
		Kind: feed.Compacted, Oldest: s.head.prev,
		What: fmt.Sprintf("topic %s lacks the events of %s between %s and %s", log.name, s.part, s.at, s.head.prev),
	}
}

// step reads the next item of the frame, and reports whether it is one to deliver.
func (s *stream) step() (deliver bool, err error) {
	tag, content, rest, err := cutItem(s.body)
	if s.body = rest; err != nil {
		return false, err
	}
	switch tag {
	case tagNames:
		s.names, err = parseNames(content)
		return false, err
	case tagMoment:
		return false, s.part.takeMoment(content)
	case tagEvent:
		return s.event(content)
	case tagBookmark:
		if len(content) != bookmarkBytes {
			return false, badItem(tag)
		}
		at := positionAt(content)
		if at.Compare(s.at) < 0 {
			return false, nil
		}
		s.at = at
		s.item = changefeed.Item{Stamp: &s.stamp, Names: s.names, Position: at, Time: int64(le.Uint64(content[16:]))}
		return true, nil
	}
	return false, unknownItem(tag)
}

func (s *stream) event(content []byte) (deliver bool, err error) {
	at, chain, logged, err := parseEvent(content)
	if err != nil {
		return false, err
	}
	st := &s.stamp
	st.Prev, st.PrevChain, st.Position, st.Chain = st.Position, st.Chain, at, chain
	if at.Compare(s.at) <= 0 {
		return false, nil
	}
	if err := event.Decode(logged, &s.ev); err != nil {
		return false, err
	}
	s.at, s.item = at, changefeed.Item{Event: &s.ev, Stamp: st, Names: s.names, Position: at}
	return true, nil
}
