package message

import (
	"bytes"
	"context"
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// snapshotState is the progress of the snapshot that is being written.
type snapshotState struct {
	open    bool
	broken  bool // a call ended within the rows: the snapshot must be started again
	base    event.Stamp
	time    int64
	rows    uint64
	rolling event.Chain
}

// snapshot returns the progress of the snapshot, for either kind of records.
func (w *Writer) snapshot() *snapshotState {
	if w.states != nil {
		return &w.states.snap
	}
	return &w.snap
}

// Heartbeat accepts a report that all events up to position were given. last is the last event. A
// heartbeat is left out if it says nothing new, or if a snapshot or an event is incomplete.
func (w *Writer) Heartbeat(ctx context.Context, position event.Position, last *event.Stamp, time int64) error {
	if err := w.sender.usable(); err != nil {
		return err
	}
	if w.states != nil {
		given := changefeed.Reached{Position: position, Chain: last.Chain, History: last.History, Time: time}
		return w.states.heartbeat(ctx, given)
	}
	e := &w.end
	behind := e.lastKnown && last.Position.Compare(e.last) < 0 || position.Index < w.out.reached.Position.Index
	if behind || w.snap.open || e.resume.InSnapshot || e.open || position == e.beat.Position && time <= e.beat.Time {
		return nil
	}
	if e.lastKnown && last.Position != e.last {
		return w.doesntJoin(last, fmt.Sprintf("a heartbeat names it as the last event, but that is %s", e.last))
	}
	if w.chain && last.Chain != w.out.reached.Chain {
		return w.doesntJoin(last, fmt.Sprintf("a heartbeat says that the chain after it is %s, but it is %s",
			last.Chain, w.out.reached.Chain))
	}
	m := Message{Kind: Heartbeat, Position: position, Prev: last.Position, Chain: last.Chain, History: last.History, Time: time}
	if err := w.control(ctx, &m, func(dst []byte) []byte { return event.AppendHeartbeat(dst, last, position, time, &w.scratch) }); err != nil {
		return err
	}
	e.last, e.lastKnown, w.chain, w.started = last.Position, true, true, true
	w.out.reached = changefeed.Reached{Position: position, Chain: last.Chain, History: last.History, Time: time}
	e.beat = w.out.reached
	w.out.linger()
	return nil
}

// control appends a message about the stream itself.
func (w *Writer) control(ctx context.Context, m *Message, encode func(dst []byte) []byte) error {
	line := func(dst []byte) []byte { return w.namePredecessor(encode(dst)) }
	if err := w.out.appendLine(ctx, m, nil, true, int64(w.fixed), &eventProgress{}, line); err != nil {
		return w.sender.failUnless(ctx, err)
	}
	w.predecessor = nil
	return nil
}

// BeginSnapshot starts a snapshot because the source can't continue from the last event. The events
// between that one and the base are missing, and the state at the base follows.
//
// The begin gives up an earlier incomplete snapshot, and an event of which only a part was written.
// If the earlier snapshot had the same base, the new begin gets a time that is one nanosecond
// later. So a reader can distinguish it from a repeated begin.
func (w *Writer) BeginSnapshot(ctx context.Context, of *changefeed.Base) error {
	if w.predecessor != nil {
		// Readers drop the predecessor's changes here, so they need those again that a link brings later.
		w.target.Inherited = nil
	}
	base, time := &of.Stamp, of.Time
	if err := w.sender.usable(); err != nil {
		return err
	}
	if w.states != nil {
		if err := w.states.beginSnapshot(ctx, of); err != nil {
			return w.sender.failUnless(ctx, err)
		}
		return nil
	}
	e := &w.end
	if old := &w.ignoredEnd; !w.started && old.lastKnown && !base.History.Differs(old.resume.History) && base.Position.Compare(old.last) >= 0 {
		*e = *old
	}
	if e.lastKnown && base.Position.Compare(e.last) < 0 {
		return w.doesntJoin(base, fmt.Sprintf("a snapshot is of the state there, but the last event is %s", e.last))
	}
	st := *base
	if st.Prev = (event.Position{}); e.lastKnown {
		st.Prev = e.last
	}
	line := event.AppendSnapshotBegin(nil, &st, time, &w.scratch)
	if !bytes.Equal(bytes.TrimSuffix(line, []byte("\n")), e.begun) {
		if st.Position == e.attempt.Position && time <= e.attempt.Time {
			time = e.attempt.Time + 1
			line = event.AppendSnapshotBegin(nil, &st, time, &w.scratch)
		}
		m := Message{Kind: SnapshotBegin, Position: st.Position, Prev: st.Prev, Chain: st.Chain, History: st.History, Time: time}
		if err := w.control(ctx, &m, func(dst []byte) []byte { return append(dst, line...) }); err != nil {
			return err
		}
	}
	e.open, e.begun, e.resume.InSnapshot = false, nil, false
	e.attempt = changefeed.Reached{Position: st.Position, Time: time}
	w.snap = snapshotState{open: true, base: st, time: time, rolling: event.SnapshotChain(&st, time, &w.scratch)}
	w.out.linger()
	return nil
}

// Rows accepts rows of the snapshot and leaves out those that the filter excludes. If ctx ends
// during the call, the snapshot must be started again.
func (w *Writer) Rows(ctx context.Context, ev *event.Event, names event.Names) error {
	if err := w.sender.usable(); err != nil {
		return err
	}
	s := w.snapshot()
	if !s.open || s.broken {
		return w.misuse("rows of a snapshot that wasn't begun, or was broken off")
	}
	if w.states != nil {
		err := w.states.snapshotRows(ctx, ev)
		w.out.linger()
		return err
	}
	err := w.out.counts.timed(len(ev.Mutations), func() error {
		for i := range ev.Mutations {
			if m := &ev.Mutations[i]; w.matcher.Match(m, names) {
				if err := w.row(ctx, m, names); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		s.broken = true
		return err
	}
	w.out.linger()
	return nil
}

func (w *Writer) row(ctx context.Context, m *event.Mutation, names event.Names) error {
	s := &w.snap
	if s.rows > math.MaxUint32 {
		return w.sender.fail(&changefeed.Error{Stage: changefeed.StageDecode, Code: changefeed.CodeSinkConfig,
			Final:  true,
			What:   fmt.Sprintf("the snapshot of partition %d has more than %d rows", w.target.Partition, uint32(math.MaxUint32)),
			Action: "filter the changefeed, or split the namespace into more partitions"})
	}
	row := *m
	row.Row, row.PlainKey = true, w.target.Spec.PlainKeys
	rolling := event.RowChain(s.rolling, &row, names, &w.scratch)
	n := uint32(s.rows)
	message := Message{Kind: SnapshotRow, Position: s.base.Position, Prev: s.base.Prev, Chain: s.base.Chain, History: s.base.History, Seq: n, Time: s.time}
	key := ShortKey(m.Key, w.out.maxBytes)
	err := w.appendMutation(ctx, &message, key, &row, &rolling, &eventProgress{}, names, func(dst []byte) []byte {
		if w.debezium {
			return event.AppendDebeziumRow(dst, &s.base, s.time, n, &row, names, rolling)
		}
		return event.AppendSnapshotRow(dst, &s.base, s.time, n, &row, names, rolling)
	})
	if err != nil {
		return w.sender.failUnless(ctx, err)
	}
	s.rows, s.rolling = s.rows+1, rolling
	return nil
}

// EndSnapshot says that all rows were given. Events after the base follow.
func (w *Writer) EndSnapshot(ctx context.Context) error {
	if err := w.sender.usable(); err != nil {
		return err
	}
	s := w.snapshot()
	if !s.open || s.broken {
		return w.misuse("the end of a snapshot that wasn't begun, or was broken off")
	}
	if w.states != nil {
		err := w.states.endSnapshot(ctx)
		if err == nil && w.resume.Lost != "" {
			err = w.Sync(ctx)
		}
		w.out.linger()
		return err
	}
	m := Message{Kind: SnapshotEnd, Position: s.base.Position, Prev: s.base.Prev, Chain: s.base.Chain, History: s.base.History, Time: s.time}
	if err := w.control(ctx, &m, func(dst []byte) []byte { return event.AppendSnapshotEnd(dst, &s.base, s.time, s.rows, s.rolling) }); err != nil {
		return err
	}
	s.open = false
	w.end.last, w.end.lastKnown, w.chain, w.started = s.base.Position, true, true, true
	w.out.reached = changefeed.Reached{
		Position: s.base.Position, Chain: s.base.Chain, History: s.base.History, Time: s.time,
	}
	w.out.linger()
	return nil
}
