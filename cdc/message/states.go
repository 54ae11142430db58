package message

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// stateWriter makes records of changefeed.States. It collects the keys that change and reads them together,
// so that each gets one record with its whole value. A key may have changed further by then; that
// change then gives it another record.
//
// Every record names the position up to which the records before it are complete. A new owner begins
// there, and repeats some.
//
// Besides its batches, a writer holds one value while it reads: at most Appender.MaxBytes, twice.
type stateWriter struct {
	out     *filler
	target  *changefeed.Target
	matcher *Matcher
	masks   *masks // nil if nothing is hidden
	large   changefeed.Large
	fixed   int // see fixedBytes
	// lister and tables are nil unless the sink's Appender implements them.
	lister Lister
	tables TableLimiter

	snap    snapshotState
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
	// sweepReason says why keys in Kafka may be gone without a record; "" if none is. before lists the
	// records from before the open snapshot. See sweep.go.
	sweepReason string
	before      Listing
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

// newStateWriter returns a writer that continues at out.reached. Outside Kafka it lowers out.maxBytes.
func newStateWriter(o *Options, out *filler, matcher *Matcher, hidden *masks) *stateWriter {
	target, spec := o.Target, o.Target.Spec
	s := &stateWriter{
		out: out, target: &target, matcher: matcher, masks: hidden, large: spec.FittingLarge(),
		fixed: fixedBytes(&target), format: stateFormat(spec), beats: o.StateHeartbeats, lines: !spec.Keyed(),
		changed: map[string]bool{}, given: out.reached, done: out.reached,
	}
	s.lister, _ = o.Appender.(Lister)
	s.tables, _ = o.Appender.(TableLimiter)
	if spec.Schemas {
		s.fixed += 2 << 10
	}
	if s.lines {
		out.maxBytes = min(out.maxBytes, cmp.Or(o.StateBytes, DefaultStateBytes))
	}
	return s
}

// amend adds to r what holds only for records of state.
func (s *stateWriter) amend(r *changefeed.Resume) {
	if s.lines {
		// These sinks may lose what they acknowledged, so their end counts and not the checkpoint.
		r.Sparse, r.Lags, r.InSnapshot = false, true, r.Known && r.After.IsZero()
	}
	r.MostBytes = uint64(s.out.maxBytes)
}

func stateFormat(s *changefeed.Spec) event.StateFormat {
	return event.StateFormat{Debezium: s.Format == changefeed.Debezium, Schemas: s.Schemas, Old: s.OldValue}
}

// StateKey returns the key that a changefeed's record of a Redis key has.
func StateKey(s *changefeed.Spec, key []byte) []byte { return stateFormat(s).AppendKey(nil, key) }

// collect remembers the keys that an event changes.
func (s *stateWriter) collect(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	defer s.old.reset()
	if s.lines && s.given.Position.IsZero() { // the sink didn't tell where it ends
		s.done = changefeed.Reached{Position: st.Prev, Chain: st.PrevChain, History: st.History, Time: ev.Time}
	}
	for i := range ev.Mutations {
		m := &ev.Mutations[i]
		if i > 0 && m.Group != ev.Mutations[i-1].Group {
			if err := s.writeFolded(ctx, st, ev.Time); err != nil {
				return err
			}
		}
		if !s.matcher.Match(m, names) || m.Op != event.OpRange && s.masks.drops(m.Key) {
			s.out.counts.filtered++
			continue
		}
		if m.Op == event.OpRange {
			if err := s.removeRange(ctx, st, ev.Time, m); err != nil {
				return err
			}
			continue
		}
		if _, known := s.changed[string(m.Key)]; !known && !(s.format.Old && s.fold(m)) {
			s.changed[string(m.Key)] = m.Before.Exists
			s.bytes += len(m.Key)
		}
	}
	if err := s.writeFolded(ctx, st, ev.Time); err != nil {
		return err
	}
	s.out.counts.events++
	s.out.counts.mutations += uint64(len(ev.Mutations))
	s.given = changefeed.Reached{Position: st.Position, Chain: st.Chain, History: st.History, Time: ev.Time}
	if len(s.changed) >= statesAtOnce || s.bytes >= stateKeyBytes {
		return s.writeChanged(ctx)
	}
	return s.settle(ctx)
}

// removeRange handles a change that removes keys without naming them.
func (s *stateWriter) removeRange(ctx context.Context, st *event.Stamp, time int64, m *event.Mutation) error {
	if err := s.writeFolded(ctx, st, time); err != nil {
		return err
	}
	s.old.reset()
	switch {
	case !s.lines:
		s.sweepReason = fmt.Sprintf("the change at %s removed keys without naming them, as FLUSHDB does", st.Position)
		return nil
	case len(m.Key)+len(m.Value) > 0: // the leader didn't know of the changefeed yet
		return changefeed.ErrNeedsState
	}
	return s.markLine(ctx, StateClear, st, time, &s.done)
}

// settle moves the writer's progress on if no record is missing. In lines, a heartbeat follows
// records that name no position, because a stream that ends with those needs a snapshot.
func (s *stateWriter) settle(ctx context.Context) error {
	if len(s.changed) > 0 || s.sweepReason != "" || s.snap.open {
		return nil
	}
	if s.lines && s.done.Position.IsZero() {
		if err := s.heartbeatLine(ctx, s.given); err != nil {
			return err
		}
	}
	s.done, s.out.reached = s.given, s.given
	return nil
}

// heartbeat says up to which position the records are complete, if the sink wants that. It has no
// chain, with which a reader could test guesses of what masks hide.
func (s *stateWriter) heartbeat(ctx context.Context, given changefeed.Reached) error {
	if given.Position.Compare(s.given.Position) >= 0 {
		s.given = given
		if err := s.settle(ctx); err != nil {
			return err
		}
	}
	done, t := &s.done, s.target
	if s.lines {
		return s.heartbeatLine(ctx, *done)
	}
	if !s.beats || done.Position.IsZero() {
		return nil
	}
	m := Message{Kind: Heartbeat, Position: done.Position, History: done.History, Time: done.Time}
	at := event.Stamp{Cluster: t.Cluster, Namespace: t.Spec.Namespace, Partition: t.Partition, History: done.History, Position: done.Position}
	key := fmt.Appendf(nil, "%s-%d", at.Namespace, at.Partition)
	err := s.out.appendLine(ctx, &m, key, false, int64(s.fixed), &eventProgress{},
		func(dst []byte) []byte { return event.AppendStateHeartbeat(dst, &at, done.Time) })
	if err != nil {
		return s.out.sender.failUnless(ctx, err)
	}
	s.out.linger()
	return nil
}

// flush writes the records that are missing. It waits for a moment if it has just done so.
func (s *stateWriter) flush(ctx context.Context) error {
	if len(s.changed) == 0 && s.sweepReason == "" {
		return nil
	}
	if pause := time.Until(s.readAt.Add(statesEvery)); pause > 0 {
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
	return s.writeChanged(ctx)
}

// writeChanged appends a record for each key that changed, or is gone with a range.
func (s *stateWriter) writeChanged(ctx context.Context) error {
	keys := make([][]byte, 0, len(s.changed))
	for _, key := range slices.Sorted(maps.Keys(s.changed)) {
		keys = append(keys, []byte(key))
	}
	if err := s.readKeys(ctx, keys, true); err != nil {
		return s.out.sender.failUnless(ctx, err)
	}
	clear(s.changed)
	s.bytes = 0
	if s.sweepReason != "" {
		records, err := s.listRecords(ctx)
		if err == nil {
			err = s.sweep(ctx, records, s.sweepReason)
		}
		if err != nil {
			return s.out.sender.failUnless(ctx, err)
		}
		s.sweepReason = ""
	}
	return s.settle(ctx)
}
