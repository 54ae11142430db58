package message

import (
	"bytes"
	"context"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// stateRow is the key whose rows are being read.
type stateRow struct {
	event.StateRow
	open    bool
	content event.Fold
	bytes   int
	seen    uint64 // number of elements
	kind    event.Type
}

// readKeys reads keys, which are in ascending order. It appends a record for each one that is gone,
// and with content also for the others.
func (s *stateWriter) readKeys(ctx context.Context, keys [][]byte, content bool) error {
	if len(keys) == 0 {
		return nil
	}
	begin := time.Now()
	rows, err := s.target.States(ctx, keys, s.given.Position)
	if err != nil {
		return err
	}
	defer rows.Close()
	s.row.open = false // a read that broke off may have left a part of a value
	s.row.content.Begin()
	s.readAt = time.Now()
	s.target.Meter.WaitSource.Add(int64(s.readAt.Sub(begin)))
	return s.copyRows(ctx, rows, keys, content)
}

// copyRows appends the records of readKeys. Keys without a row are gone, and so are excluded ones.
func (s *stateWriter) copyRows(ctx context.Context, rows changefeed.Rows, keys [][]byte, content bool) error {
	at := rows.Base().Stamp
	gone := func(n int) error {
		for _, key := range keys[:n] {
			if err := s.record(ctx, &event.StateRow{Key: key, At: &at, Time: s.given.Time}); err != nil {
				return err
			}
		}
		keys = keys[n:]
		return nil
	}
	for {
		ev, _, err := rows.Next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		for i := range ev.Mutations {
			m := &ev.Mutations[i]
			if content {
				if err := s.addRow(ctx, m, &at, s.given.Time, false); err != nil {
					return err
				}
			}
			below, found := slices.BinarySearchFunc(keys, m.Key, bytes.Compare)
			if err := gone(below); err != nil {
				return err
			}
			if found && s.carries(m.Key) {
				keys = keys[1:]
			}
		}
	}
	if err := s.endKey(ctx); err != nil {
		return err
	}
	return gone(len(keys))
}

// addRow takes a row of a state. A row of another key than the last one ends that key.
func (s *stateWriter) addRow(ctx context.Context, m *event.Mutation, at *event.Stamp, time int64, snapshot bool) error {
	r := &s.row
	if !r.open || !bytes.Equal(r.Key, m.Key) {
		if err := s.endKey(ctx); err != nil {
			return err
		}
		r.StateRow = event.StateRow{Key: bytes.Clone(m.Key), At: at, Time: time, Snapshot: snapshot,
			Existed: s.changed[string(m.Key)]}
		r.open, r.bytes, r.seen, r.kind = true, 0, 0, m.Type
	}
	r.bytes += contentBytes(m)
	r.seen += uint64(len(m.Elements))
	switch {
	case m.Type == event.TypeBitmap: // its rows leave zeros out
		r.bytes = int(m.Count)
	case !m.Type.OneValue() && m.Count > r.seen: // the source stopped at the limit
		r.bytes = max(r.bytes, s.out.maxBytes+1)
	}
	if r.bytes <= s.out.maxBytes {
		r.content.Apply(s.masks.hide(m))
	}
	return nil
}

// contentBytes returns the size of the content that a mutation writes.
func contentBytes(m *event.Mutation) int {
	n := len(m.Value)
	for i := range m.Elements {
		n += len(m.Elements[i].Sub) + len(m.Elements[i].Value)
	}
	return n
}

// endKey appends the record of the key whose rows were read last.
func (s *stateWriter) endKey(ctx context.Context) error {
	r := &s.row
	if !r.open {
		return nil
	}
	r.open = false
	defer r.content.Begin()
	limit, err := s.limitOf(ctx, r.Key)
	if err != nil {
		return err
	}
	r.Content = nil
	there := true
	if r.bytes <= limit {
		if r.Content, there = r.content.AppendState(s.value[:0], r.Key, s.format.Schemas); !there {
			r.Content = nil // all fields are dropped
		}
		s.value = r.Content
	}
	if size := len(r.Content) + s.fixed + len(r.Key); there && (r.Content == nil || size > limit) {
		if s.large == changefeed.Fail {
			return tooLarge(r.Key, uint64(max(size, r.bytes)), limit, r.At.Position)
		}
		s.target.Meter.TooLarge.Add(1)
		r.Content = event.AppendLargeState(nil, r.Key, r.kind)
		if s.large == changefeed.Reference {
			r.Content = append(event.AppendRead(r.Content[:len(r.Content)-1], r.kind, r.Key), '}')
		}
	}
	if cap(s.value) > keptState {
		s.value = nil
	}
	return s.record(ctx, &r.StateRow)
}

// message returns a message which says that those before it are complete up to done.
func (s *stateWriter) message(kind Kind, at event.Position, time int64, done *changefeed.Reached) Message {
	m := Message{Kind: kind, Position: at, Prev: done.Position, Chain: done.Chain, History: done.History, Time: time}
	if s.masks != nil { // with the chain, a reader could test guesses of what is hidden
		m.Chain = event.Chain{}
	}
	return m
}

// record appends the record of a key. In Kafka, a record without a value follows if the key is gone.
func (s *stateWriter) record(ctx context.Context, r *event.StateRow) error {
	format, lines := s.format, s.lines
	m := s.message(State, r.At.Position, r.Time, &s.done)
	if table, ok := event.Table(r.Key); ok {
		m.Table = table
	}
	key := r.Key
	if !lines {
		key = format.AppendKey(nil, key)
	} else if r.Content == nil {
		m.Kind = StateGone
	}
	limit, err := s.limitOf(ctx, r.Key)
	if err != nil {
		return err
	}
	key = ShortKey(key, limit)
	if r.Content != nil || format.Debezium || format.Old || lines {
		size := int64(s.fixed + len(key) + len(r.Content))
		if size+int64(len(r.Old)) > int64(limit) {
			r.Old = nil
		}
		size += int64(max(len(r.Old), 2*len(key)))
		err := s.out.appendLine(ctx, &m, key, false, size, &eventProgress{},
			func(dst []byte) []byte { return append(format.AppendValue(dst, r), '\n') })
		if err != nil {
			return err
		}
	}
	if r.Content == nil && !lines {
		m.Kind = StateGone
		return s.out.tombstone(ctx, &m, key)
	}
	return nil
}
