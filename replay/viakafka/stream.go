package viakafka

import (
	"context"
	"fmt"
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

// maxFetch bounds a fetch, whatever the share of the budget.
const maxFetch = 2 << 20

// readFrom continues at an offset.
func (f *frames) readFrom(offset int64) {
	if f.reader != nil {
		f.reader.Close()
	}
	f.parts.reset()
	bytes := min(f.share.Limit(), maxFetch)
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
	part    *part
	history event.History
	// at is the position up to which everything was delivered. stamp is that of the last event read.
	at    event.Position
	stamp event.Stamp
	item  changefeed.Item
	// Reading began at the offset from. back is how far it goes back if events are missing.
	from, back int64
	// ready says that item wasn't returned yet. err is the error that Buffered has met.
	ready bool
	err   error
}

// Open returns the events after a place. It looks for the place by bisection.
func (c *Consumer) Open(ctx context.Context, namespace string, partition uint32, at changefeed.Place) (changefeed.Stream, error) {
	p := c.part(namespace, partition)
	log, err := p.shelf(ctx, kindLog)
	if err != nil {
		return nil, err
	}
	from, err := seek(ctx, log, c.Cluster(), at.After)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.mu.after = at.After
	p.mu.Unlock()
	s := &stream{frames: c.newFrames(log), part: p, history: at.History, at: at.After, from: from, back: 16}
	s.stamp = event.Stamp{Cluster: c.Cluster(), Namespace: namespace, Partition: partition}
	s.readFrom(from)
	return s, nil
}

// seek returns the offset of the first record that reaches beyond a position, or else of the last
// one. It is a hint: repetitions disturb the order of positions.
func seek(ctx context.Context, log *shelf, cluster string, after event.Position) (int64, error) {
	low, high := log.First, log.End-1
	for low < high {
		middle := low + (high-low)/2
		h, _, err := log.headerAt(ctx, middle, cluster)
		switch {
		case err != nil:
			return 0, err
		case h == nil || h.reached.Compare(after) > 0:
			high = middle
		default:
			low = middle + 1
		}
	}
	return low, nil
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
	h := &s.head
	covered := func(h *header) bool { return h.reached.Compare(s.at) <= 0 }
	s.parts.drop(covered)
	r, err := s.reader.Next(ctx, time.Minute)
	if err != nil || r == nil {
		return failure(s.shelf.name, err)
	}
	part, err := s.shelf.parse(h, r.Value, s.stamp.Cluster)
	if err != nil {
		return err
	}
	if r.Offset+1 >= s.reader.End() && h.ends(part) {
		s.part.setEnd(s.shelf, r.Offset+1, new(*h))
	}
	switch {
	case h.history.Differs(s.history):
		return s.otherHistory(ctx)
	case covered(h) && len(part) < int(h.size):
		return nil
	case h.prev.Compare(s.at) > 0:
		return s.gap()
	}
	body, complete, err := s.parts.add(ctx, h, part)
	if complete {
		s.body, s.names = body, nil
		s.stamp.History, s.stamp.Position, s.stamp.Chain = h.history, h.prev, h.prevChain
	}
	return err
}

// otherHistory returns an error if the topic has gone over to another history. Otherwise the record is
// a late one of an earlier history's producer, and is skipped.
func (s *stream) otherHistory(ctx context.Context) error {
	tail, err := s.part.end(ctx)
	if tail == nil || !tail.history.Differs(s.history) {
		return err
	}
	return &feed.Error{
		Kind: feed.Mismatch, History: tail.history,
		What: fmt.Sprintf("topic %s holds history %s of %s, not %s", s.shelf.name, tail.history, s.part, s.history),
	}
}

// gap handles a frame that follows an event which wasn't delivered. That event may lie before the
// offset at which reading began, so it is lost only if reading began at the topic's first record.
func (s *stream) gap() error {
	if s.from <= s.shelf.First {
		return &feed.Error{
			Kind: feed.Compacted, Oldest: s.head.prev,
			What: fmt.Sprintf("topic %s lacks the events of %s between %s and %s", s.shelf.name, s.part, s.at, s.head.prev),
		}
	}
	s.from, s.back = max(s.from-s.back, s.shelf.First), 8*s.back
	s.readFrom(s.from)
	return nil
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
