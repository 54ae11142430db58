package message

import (
	"bytes"
	"cmp"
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
	// lines says that the sink isn't Kafka: see lines.go. told is the last heartbeat there.
	lines bool
	told  changefeed.Reached
	// sweep says why keys in Kafka may be gone without a record; "" if none is. before lists the
	// records from before the open snapshot. See sweep.go.
	sweep  string
	before Listing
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

// openStates prepares the writer for records of state.
func (w *Writer) openStates(o *Options) {
	spec := o.Target.Spec
	w.states = &states{format: stateFormat(spec), changed: map[string]bool{}, given: w.reached, done: w.reached,
		beats: o.StateHeartbeats, lines: !spec.Keyed()}
	if spec.Schemas {
		w.fixed += 2 << 10
	}
	if r := &w.resume; w.states.lines {
		w.maxBytes = min(w.maxBytes, cmp.Or(o.StateBytes, DefaultStateBytes))
		// These sinks may lose what they acknowledged, so their end counts and not the checkpoint.
		r.Sparse, r.Lags, r.InSnapshot = false, true, r.Known && r.After.IsZero()
	}
	w.resume.MostBytes = uint64(w.maxBytes)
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
	if s.lines && s.given.Position.IsZero() { // the sink didn't tell where it ends
		s.done = changefeed.Reached{Position: st.Prev, Chain: st.PrevChain, History: st.History, Time: ev.Time}
	}
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if i > 0 && m.Group != ev.Mutations[i-1].Group {
			if err := w.writeFolded(ctx, st, ev.Time); err != nil {
				return err
			}
		}
		if !w.matcher.Match(m, names) || m.Op != event.OpRange && w.masks.drops(m.Key) {
			w.counts.filtered++
			continue
		}
		if m.Op == event.OpRange {
			if err := w.removeRange(ctx, st, ev.Time, m); err != nil {
				return err
			}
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
	return w.settleStates(ctx)
}

// removeRange handles a change that removes keys without naming them.
func (w *Writer) removeRange(ctx context.Context, st *event.Stamp, time int64, m *event.Mutation) error {
	s := w.states
	if err := w.writeFolded(ctx, st, time); err != nil {
		return err
	}
	s.old.reset()
	switch {
	case !s.lines:
		s.sweep = fmt.Sprintf("the change at %s removed keys without naming them, as FLUSHDB does", st.Position)
		return nil
	case len(m.Key)+len(m.Value) > 0: // the leader didn't know of the changefeed yet
		return changefeed.ErrNeedsState
	}
	return w.markLine(ctx, StateClear, st, time, &s.done)
}

// settleStates moves the writer's progress on if no record is missing. In lines, a heartbeat follows
// records that name no position, because a stream that ends with those needs a snapshot.
func (w *Writer) settleStates(ctx context.Context) error {
	s := w.states
	if len(s.changed) > 0 || s.sweep != "" || w.snap.open {
		return nil
	}
	if s.lines && s.done.Position.IsZero() {
		if err := w.heartbeatLine(ctx, s.given); err != nil {
			return err
		}
	}
	s.done, w.reached = s.given, s.given
	return nil
}

// stateHeartbeat says up to which position the records are complete, if the sink wants that. It has no
// chain, with which a reader could test guesses of what masks hide.
func (w *Writer) stateHeartbeat(ctx context.Context) error {
	done, t := &w.states.done, &w.target
	if w.states.lines {
		return w.heartbeatLine(ctx, *done)
	}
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
	if len(s.changed) == 0 && s.sweep == "" {
		return nil
	}
	if pause := time.Until(s.readAt.Add(statesEvery)); pause > 0 {
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
	return w.writeStates(ctx)
}

// writeStates appends a record for each key that changed, or is gone with a range.
func (w *Writer) writeStates(ctx context.Context) error {
	s := w.states
	keys := make([][]byte, 0, len(s.changed))
	for _, key := range slices.Sorted(maps.Keys(s.changed)) {
		keys = append(keys, []byte(key))
	}
	if err := w.readStates(ctx, keys, true); err != nil {
		return w.failUnless(ctx, err)
	}
	clear(s.changed)
	s.bytes = 0
	if s.sweep != "" {
		records, err := w.listRecords(ctx)
		if err == nil {
			err = w.sweep(ctx, records, s.sweep)
		}
		if err != nil {
			return w.failUnless(ctx, err)
		}
		s.sweep = ""
	}
	return w.settleStates(ctx)
}

// readStates reads keys, which are in ascending order. It appends a record for each one that is gone,
// and with content also for the others.
func (w *Writer) readStates(ctx context.Context, keys [][]byte, content bool) error {
	if len(keys) == 0 {
		return nil
	}
	s, begin := w.states, time.Now()
	rows, err := w.target.States(ctx, keys, s.given.Position)
	if err != nil {
		return err
	}
	defer rows.Close()
	s.row.open = false // a read that broke off may have left a part of a value
	s.row.content.Begin()
	s.readAt = time.Now()
	w.meter.WaitSource.Add(int64(s.readAt.Sub(begin)))
	return w.copyStates(ctx, rows, keys, content)
}

// copyStates appends the records of readStates. Keys without a row are gone, and so are excluded ones.
func (w *Writer) copyStates(ctx context.Context, rows changefeed.Rows, keys [][]byte, content bool) error {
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
			if content {
				if err := w.beginState(ctx, m, &at, w.states.given.Time, false); err != nil {
					return err
				}
			}
			below, found := slices.BinarySearchFunc(keys, m.Key, bytes.Compare)
			if err := gone(below); err != nil {
				return err
			}
			if found && w.carries(m.Key) {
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
	limit, err := w.limitOf(ctx, r.Key)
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
	if size := len(r.Content) + w.fixed + len(r.Key); there && (r.Content == nil || size > limit) {
		if w.large == changefeed.Fail {
			return w.tooLarge(r.Key, uint64(max(size, r.bytes)), limit, r.At.Position)
		}
		w.meter.TooLarge.Add(1)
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

// stateMessage returns a message which says that those before it are complete up to done.
func (w *Writer) stateMessage(kind Kind, at event.Position, time int64, done *changefeed.Reached) Message {
	m := Message{Kind: kind, Position: at, Prev: done.Position, Chain: done.Chain, History: done.History, Time: time}
	if w.masks != nil { // with the chain, a reader could test guesses of what is hidden
		m.Chain = event.Chain{}
	}
	return m
}

// state appends the record of a key. In Kafka, a record without a value follows if the key is gone.
func (w *Writer) state(ctx context.Context, r *event.StateRow) error {
	format, lines := w.states.format, w.states.lines
	m := w.stateMessage(State, r.At.Position, r.Time, &w.states.done)
	if table, ok := event.Table(r.Key); ok {
		m.Table = table
	}
	key := r.Key
	if !lines {
		key = format.AppendKey(nil, key)
	} else if r.Content == nil {
		m.Kind = StateGone
	}
	limit, err := w.limitOf(ctx, r.Key)
	if err != nil {
		return err
	}
	key = ShortKey(key, limit)
	if r.Content != nil || format.Debezium || format.Old || lines {
		size := int64(w.fixed + len(key) + len(r.Content))
		if size+int64(len(r.Old)) > int64(limit) {
			r.Old = nil
		}
		size += int64(max(len(r.Old), 2*len(key)))
		err := w.appendLine(ctx, &m, key, false, size, &eventProgress{}, func(dst []byte) []byte { return append(format.AppendValue(dst, r), '\n') })
		if err != nil {
			return err
		}
	}
	if r.Content == nil && !lines {
		m.Kind = StateGone
		return w.tombstone(ctx, &m, key)
	}
	return nil
}

// beginStateSnapshot begins with the whole state. Readers of lines drop their keys first. In Kafka,
// the keys that were there before are checked at the end.
func (w *Writer) beginStateSnapshot(ctx context.Context, base *changefeed.Base) (err error) {
	s := w.states
	clear(s.changed)
	s.bytes, s.row.open, s.sweep = 0, false, ""
	s.row.content.Begin()
	w.snap = snapshotState{open: true, base: base.Stamp, time: base.Time}
	if s.lines {
		s.done, s.told = changefeed.Reached{}, changefeed.Reached{}
		return w.markLine(ctx, StateClear, &base.Stamp, base.Time, &s.done)
	}
	s.before, err = w.listRecords(ctx)
	return err
}

func (w *Writer) stateRows(ctx context.Context, ev *event.Event) error {
	for i := range ev.Mutations {
		if err := w.snapshotRow(ctx, &ev.Mutations[i], &w.snap.base, w.snap.time); err != nil {
			return w.failUnless(ctx, err)
		}
	}
	return nil
}

// snapshotRow takes a row of a snapshot or a backfill.
func (w *Writer) snapshotRow(ctx context.Context, m *event.Mutation, at *event.Stamp, time int64) error {
	if !w.carries(m.Key) {
		return nil
	}
	return w.beginState(ctx, m, at, time, true)
}

func (w *Writer) endStateSnapshot(ctx context.Context) error {
	if err := w.endState(ctx); err != nil {
		return w.failUnless(ctx, err)
	}
	s, base := w.states, &w.snap.base
	s.given = changefeed.Reached{Position: base.Position, Chain: base.Chain, History: base.History, Time: w.snap.time}
	if !s.lines {
		why := fmt.Sprintf("the state at %s replaces the changes before it", base.Position)
		if err := w.sweep(ctx, s.before, why); err != nil {
			return w.failUnless(ctx, err)
		}
	}
	w.snap.open, s.before = false, nil
	return w.settleStates(ctx)
}
