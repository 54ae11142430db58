package undo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
)

// change is a mutation, or a row of the backup.
type change struct {
	header
	*event.Mutation
}

// header is the beginning of a record in the spill. An event with the mutation follows, in its logged form.
type header struct {
	Order     uint64 // rises with the changes of a key
	Now       int64  // the leader's clock in ms; 0 for a row
	Pops      uint64 // Mutation.Popped, which the logged form lacks
	Partition uint32
	Verdict   verdict
}

// spill sorts the past of the damaged keys on disk. A range is sorted by its first key.
type spill struct {
	past    *past
	bad     *selection
	records *sorted.Writer
	count   uint64
	buffer  []byte
}

// fill reads the backup first, so that little time passes between the end of the log and the plan.
func (s *spill) fill(ctx context.Context) error {
	if base, cut := s.past.base, s.bad.cut; base != nil {
		err := pitr.Rows(ctx, base, func(key []byte) bool { return s.wants(cut.PartitionOf(key), key) },
			func(m *event.Mutation) error { return s.add(header{Partition: cut.PartitionOf(m.Key)}, m) })
		if err != nil {
			return err
		}
	}
	return s.past.changes(ctx, s.addEvent)
}

func (s *spill) addEvent(partition uint32, in *changefeed.Item, owns func(*event.Mutation) bool) error {
	now := cmp.Or(in.Event.Wall, in.Event.Time/1e6) // an archive has no Wall
	for m, v := range s.bad.judge(partition, in) {
		if !owns(m) || m.Op != event.OpRange && !s.wants(partition, m.Key) {
			continue
		}
		var rest *event.Mutation
		if v.damages() {
			m, rest = s.bad.split(m)
		}
		err := s.add(header{Now: now, Partition: partition, Verdict: v}, m)
		if err == nil && rest != nil {
			err = s.add(header{Now: now, Partition: partition}, rest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// wants takes all keys in a bad range of a truncated log, because replay compares their number with the range's.
func (s *spill) wants(partition uint32, key []byte) bool {
	return s.bad.concerns(partition, key) || s.past.truncated[partition] && s.bad.marked.Has(partition, key)
}

func (s *spill) add(h header, m *event.Mutation) (err error) {
	s.count++
	h.Order, h.Pops = s.count, m.Popped
	if s.buffer, err = binary.Append(s.buffer[:0], binary.LittleEndian, &h); err != nil {
		return err
	}
	s.buffer = event.Append(s.buffer, &event.Event{Mutations: []event.Mutation{*m}})
	return s.records.Add(m.Key, s.buffer)
}

func decodeChange(record []byte) (*change, error) {
	c, ev := &change{}, &event.Event{}
	n, err := binary.Decode(record, binary.LittleEndian, &c.header)
	if err == nil {
		err = event.Decode(record[n:], ev)
	}
	if err != nil {
		return nil, err
	}
	c.Mutation = &ev.Mutations[0]
	c.Popped = c.Pops
	return c, nil
}

// replay calls done with the timeline of each key. It returns how many keys bad ranges have removed beside those.
func (s *spill) replay(done func(*timeline) error) (unnamed uint64, err error) {
	w := &sweep{truncated: s.past.truncated, bad: s.bad, done: done, ranges: map[uint32][]*change{}}
	err = s.records.All(func(_, record []byte) error {
		c, err := decodeChange(record)
		if err != nil {
			return err
		}
		return w.add(c)
	})
	if err == nil {
		err = w.endKey()
	}
	return w.unnamed, err
}

// sweep gets the changes in the order of their keys, and gives each key the ranges that cover it.
type sweep struct {
	truncated map[uint32]bool
	bad       *selection
	done      func(*timeline) error

	ranges  map[uint32][]*change // by partition, in order: those that have begun and not ended
	unnamed uint64

	key       *timeline // the present one, or nil
	partition uint32
	reached   uint64 // the Order of its last change
}

func (w *sweep) add(c *change) error {
	if c.Op == event.OpRange {
		if c.Verdict.damages() && w.truncated[c.Partition] {
			w.unnamed += c.Count
		}
		w.ranges[c.Partition] = slices.Insert(w.ranges[c.Partition], w.rangeAfter(c.Partition, c.Order), c)
		return nil
	}
	if w.key == nil || !bytes.Equal(w.key.key, c.Key) {
		if err := w.endKey(); err != nil {
			return err
		}
		w.key, w.partition, w.reached = newTimeline(c.Key, w.truncated[c.Partition]), c.Partition, 0
		ended := func(r *change) bool { return !r.Concerns(c.Key) }
		w.ranges[c.Partition] = slices.DeleteFunc(w.ranges[c.Partition], ended)
	}
	w.applyRanges(c.Order)
	w.key.apply(c)
	return nil
}

// rangeAfter returns the index of a partition's first range after a change.
func (w *sweep) rangeAfter(partition uint32, order uint64) int {
	all := w.ranges[partition]
	return sort.Search(len(all), func(i int) bool { return all[i].Order > order })
}

// applyRanges applies the ranges between the key's last change and its next one.
func (w *sweep) applyRanges(next uint64) {
	t, p := w.key, w.partition
	for _, r := range w.ranges[p][w.rangeAfter(p, w.reached):w.rangeAfter(p, next)] {
		if !r.Concerns(t.key) {
			continue
		}
		live := t.is.exists() && t.is.kind != anyKind && !t.is.expired(r.Now)
		if r.Verdict.damages() && w.truncated[p] && r.Count > 0 && live {
			r.Count--
			w.unnamed--
		}
		c := *r
		if !w.bad.hasKey(t.key) {
			c.Verdict = good
		}
		t.apply(&c)
	}
	w.reached = next
}

func (w *sweep) endKey() error {
	if w.key == nil {
		return nil
	}
	w.applyRanges(math.MaxUint64)
	return w.done(w.key)
}
