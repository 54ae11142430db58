package message

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// states makes records of changefeed.States. It collects the keys that change and reads them together,
// so that each gets one record with its whole value. A key may have changed further by then; that
// change then gives it another record.
//
// Every record names the position up to which the records before it are complete. A new owner begins
// there, and repeats some.
//
// Besides its batches, a writer holds one value while it reads: at most Appender.MaxBytes, twice.
type states struct {
	format  event.StateFormat
	changed map[string]bool // whether each key existed before its first change
	bytes   int             // of these keys
	given   changefeed.Reached
	done    changefeed.Reached // the records are complete up to here
	readAt  time.Time
	row     stateRow
	value   []byte // scratch
	old     oldValues
	beats   bool // Options.StateHeartbeats
}

// stateRow is the key whose rows are being read.
type stateRow struct {
	event.StateRow
	open    bool
	content event.Fold
	bytes   int
	seen    uint64 // number of elements
	kind    event.Type
}

const (
	// statesAtOnce and stateKeyBytes bound the keys that are collected.
	statesAtOnce  = 1000
	stateKeyBytes = 1 << 20
	// statesEvery is the least time between two reads of fewer keys. A read costs about a millisecond,
	// and a key that changes all the time needs no record for each change.
	statesEvery = 50 * time.Millisecond
	// keptState bounds the memory that is kept for the next value.
	keptState = 64 << 10
)

func newStates(spec *changefeed.Spec, at changefeed.Reached) *states {
	return &states{format: stateFormat(spec), changed: map[string]bool{}, given: at, done: at}
}

func stateFormat(s *changefeed.Spec) event.StateFormat {
	return event.StateFormat{Debezium: s.Format == changefeed.Debezium, Schemas: s.Schemas, Old: s.OldValue}
}

// StateKey returns the key that a changefeed's record of a Redis key has.
func StateKey(s *changefeed.Spec, key []byte) []byte { return stateFormat(s).AppendKey(nil, key) }

// collect remembers the keys that an event changes.
func (w *Writer) collect(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	s := w.states
	defer s.old.reset()
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if i > 0 && m.Group != ev.Mutations[i-1].Group {
			if err := w.writeFolded(ctx, st, ev.Time); err != nil {
				return err
			}
		}
		if !w.matcher.Match(m, names) || w.masks.drops(m.Key) {
			w.counts.filtered++
			continue
		}
		if m.Op == event.OpRange {
			w.staleKeys(fmt.Sprintf("the change at %s removed keys without naming them, as FLUSHDB does", st.Position))
			continue
		}
		if _, known := s.changed[string(m.Key)]; !known && !(s.format.Old && w.fold(m)) {
			s.changed[string(m.Key)] = m.Before.Exists
			s.bytes += len(m.Key)
		}
	}
	if err := w.writeFolded(ctx, st, ev.Time); err != nil {
		return err
	}
	w.counts.events++
	w.counts.mutations += uint64(len(ev.Mutations))
	s.given = changefeed.Reached{Position: st.Position, Chain: st.Chain, History: st.History, Time: ev.Time}
	if len(s.changed) >= statesAtOnce || s.bytes >= stateKeyBytes {
		return w.writeStates(ctx)
	}
	w.settleStates()
	return nil
}

// staleKeys tells people that the sink keeps keys that are gone.
func (w *Writer) staleKeys(why string) {
	w.meter.Doubt.Store(&changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkBehind,
		What:   why + ": the sink may keep the last record of keys that are gone",
		Action: "have the changefeed write into a new topic, or remove the keys from what was made of it"})
}

// settleStates moves the writer's progress on if no record is missing.
func (w *Writer) settleStates() {
	if s := w.states; len(s.changed) == 0 && !w.snap.open {
		s.done, w.reached = s.given, s.given
	}
}

// stateHeartbeat says up to which position the records are complete, if the sink wants that. It has no
// chain, with which a reader could test guesses of what masks hide.
func (w *Writer) stateHeartbeat(ctx context.Context) error {
	done, t := &w.states.done, &w.target
	if !w.states.beats || done.Position.IsZero() {
		return nil
	}
	m := Message{Kind: Heartbeat, Position: done.Position, History: done.History, Time: done.Time}
	at := event.Stamp{Cluster: t.Cluster, Namespace: t.Spec.Namespace, Partition: t.Partition, History: done.History, Position: done.Position}
	key := fmt.Appendf(nil, "%s-%d", at.Namespace, at.Partition)
	err := w.appendLine(ctx, &m, key, false, int64(w.fixed), &eventProgress{}, func(dst []byte) []byte { return event.AppendStateHeartbeat(dst, &at, done.Time) })
	if err != nil {
		return w.failUnless(ctx, err)
	}
	w.linger()
	return nil
}

// flushStates writes the records that are missing. It waits for a moment if it has just done so.
func (w *Writer) flushStates(ctx context.Context) error {
	s := w.states
	if len(s.changed) == 0 {
		return nil
	}
	if pause := time.Until(s.readAt.Add(statesEvery)); pause > 0 {
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
	return w.writeStates(ctx)
}

// writeStates reads the changed keys and appends a record for each.
func (w *Writer) writeStates(ctx context.Context) error {
	s := w.states
	keys := make([][]byte, 0, len(s.changed))
	for _, key := range slices.Sorted(maps.Keys(s.changed)) {
		keys = append(keys, []byte(key))
	}
	begin := time.Now()
	rows, err := w.target.States(ctx, keys, s.given.Position)
	if err != nil {
		return w.failUnless(ctx, err)
	}
	defer rows.Close()
	s.row.open = false // a read that broke off may have left a part of a value
	s.row.content.Begin()
	s.readAt = time.Now()
	w.meter.WaitSource.Add(int64(s.readAt.Sub(begin)))
	if err := w.copyStates(ctx, rows, keys); err != nil {
		return w.failUnless(ctx, err)
	}
	clear(s.changed)
	s.bytes = 0
	w.settleStates()
	return nil
}

// copyStates appends a record for each of keys. Those without a row are gone.
func (w *Writer) copyStates(ctx context.Context, rows changefeed.Rows, keys [][]byte) error {
	at := rows.Base().Stamp
	gone := func(n int) error {
		for _, key := range keys[:n] {
			if err := w.state(ctx, &event.StateRow{Key: key, At: &at, Time: w.states.given.Time}); err != nil {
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
			if err := w.beginState(ctx, m, &at, w.states.given.Time, false); err != nil {
				return err
			}
			below, found := slices.BinarySearchFunc(keys, m.Key, bytes.Compare)
			if err := gone(below); err != nil {
				return err
			}
			if found {
				keys = keys[1:]
			}
		}
	}
	if err := w.endState(ctx); err != nil {
		return err
	}
	return gone(len(keys))
}

// beginState takes a row of a state. A row of another key than the last one ends that key.
func (w *Writer) beginState(ctx context.Context, m *event.Mutation, at *event.Stamp, time int64, snapshot bool) error {
	r := &w.states.row
	if !r.open || !bytes.Equal(r.Key, m.Key) {
		if err := w.endState(ctx); err != nil {
			return err
		}
		r.StateRow = event.StateRow{Key: bytes.Clone(m.Key), At: at, Time: time, Snapshot: snapshot, Existed: w.states.changed[string(m.Key)]}
		r.open, r.bytes, r.seen, r.kind = true, 0, 0, m.Type
	}
	r.bytes += contentBytes(m)
	r.seen += uint64(len(m.Elements))
	switch {
	case m.Type == event.TypeBitmap: // its rows leave zeros out
		r.bytes = int(m.Count)
	case !m.Type.OneValue() && m.Count > r.seen: // the source stopped at the limit
		r.bytes = max(r.bytes, w.maxBytes+1)
	}
	if r.bytes <= w.maxBytes {
		r.content.Apply(w.masks.hide(m))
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

// endState appends the record of the key whose rows were read last.
func (w *Writer) endState(ctx context.Context) error {
	s := w.states
	r := &s.row
	if !r.open {
		return nil
	}
	r.open = false
	defer r.content.Begin()
	r.Content = nil
	there := true
	if r.bytes <= w.maxBytes {
		if r.Content, there = r.content.AppendState(s.value[:0], r.Key, s.format.Schemas); !there {
			r.Content = nil // all fields are dropped
		}
		s.value = r.Content
	}
	if size := len(r.Content) + w.fixed + len(r.Key); there && (r.Content == nil || size > w.maxBytes) {
		if w.large == changefeed.Fail {
			return w.tooLarge(r.Key, uint64(max(size, r.bytes)), r.At.Position)
		}
		r.Content = event.AppendLargeState(nil, r.Key, r.kind)
		if w.large == changefeed.Reference {
			r.Content = append(event.AppendRead(r.Content[:len(r.Content)-1], r.kind, r.Key), '}')
		}
	}
	if cap(s.value) > keptState {
		s.value = nil
	}
	return w.state(ctx, &r.StateRow)
}

// state appends the record of a key, and a record without a value after that if the key is gone.
func (w *Writer) state(ctx context.Context, r *event.StateRow) error {
	format, done := w.states.format, &w.states.done
	m := Message{Kind: State, Position: r.At.Position, Prev: done.Position, Chain: done.Chain, History: done.History, Time: r.Time}
	if w.masks != nil { // with the chain, a reader could test guesses of what is hidden
		m.Chain = event.Chain{}
	}
	if table, ok := event.Table(r.Key); ok {
		m.Table = table
	}
	key := ShortKey(format.AppendKey(nil, r.Key), w.maxBytes)
	if r.Content != nil || format.Debezium || format.Old {
		size := int64(w.fixed + len(key) + len(r.Content))
		if size+int64(len(r.Old)) > int64(w.maxBytes) {
			r.Old = nil
		}
		size += int64(max(len(r.Old), 2*len(key)))
		err := w.appendLine(ctx, &m, key, false, size, &eventProgress{}, func(dst []byte) []byte { return append(format.AppendValue(dst, r), '\n') })
		if err != nil {
			return err
		}
	}
	if r.Content == nil {
		m.Kind = StateGone
		return w.tombstone(ctx, &m, key)
	}
	return nil
}

// beginStateSnapshot begins with the whole state. Keys that the sink has and the state hasn't stay
// there.
func (w *Writer) beginStateSnapshot(base *changefeed.Base) {
	s := w.states
	if !s.done.Position.IsZero() {
		w.staleKeys(fmt.Sprintf("the changes between %s and %s are missing, and the state replaces them", s.done.Position, base.Stamp.Position))
	}
	clear(s.changed)
	s.bytes, s.row.open = 0, false
	s.row.content.Begin()
	w.snap = snapshotState{open: true, base: base.Stamp, time: base.Time}
}

func (w *Writer) stateRows(ctx context.Context, ev *event.Event, names event.Names) error {
	for i := range ev.Mutations {
		if m := &ev.Mutations[i]; w.matcher.Match(m, names) && !w.masks.drops(m.Key) {
			if err := w.beginState(ctx, m, &w.snap.base, w.snap.time, true); err != nil {
				return w.failUnless(ctx, err)
			}
		}
	}
	return nil
}

func (w *Writer) endStateSnapshot(ctx context.Context) error {
	if err := w.endState(ctx); err != nil {
		return w.failUnless(ctx, err)
	}
	s, base := w.states, &w.snap.base
	w.snap.open = false
	s.given = changefeed.Reached{Position: base.Position, Chain: base.Chain, History: base.History, Time: w.snap.time}
	w.settleStates()
	return nil
}
