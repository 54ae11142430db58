package message

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// beginSnapshot begins with the whole state. Readers of lines drop their keys first. In Kafka,
// the keys that were there before are checked at the end.
func (s *stateWriter) beginSnapshot(ctx context.Context, base *changefeed.Base) (err error) {
	clear(s.changed)
	s.bytes, s.row.open, s.sweepReason = 0, false, ""
	s.row.content.Begin()
	s.snap = snapshotState{open: true, base: base.Stamp, time: base.Time}
	if s.lines {
		s.done, s.told = changefeed.Reached{}, changefeed.Reached{}
		return s.markLine(ctx, StateClear, &base.Stamp, base.Time, &s.done)
	}
	s.before, err = s.listRecords(ctx)
	return err
}

func (s *stateWriter) snapshotRows(ctx context.Context, ev *event.Event) error {
	for i := range ev.Mutations {
		if err := s.snapshotRow(ctx, &ev.Mutations[i], &s.snap.base, s.snap.time); err != nil {
			return s.out.sender.failUnless(ctx, err)
		}
	}
	return nil
}

// snapshotRow takes a row of a snapshot or a backfill.
func (s *stateWriter) snapshotRow(ctx context.Context, m *event.Mutation, at *event.Stamp, time int64) error {
	if !s.carries(m.Key) {
		return nil
	}
	return s.addRow(ctx, m, at, time, true)
}

func (s *stateWriter) endSnapshot(ctx context.Context) error {
	if err := s.endKey(ctx); err != nil {
		return s.out.sender.failUnless(ctx, err)
	}
	base := &s.snap.base
	s.given = changefeed.Reached{Position: base.Position, Chain: base.Chain, History: base.History, Time: s.snap.time}
	if !s.lines {
		why := fmt.Sprintf("the state at %s replaces the changes before it", base.Position)
		if err := s.sweep(ctx, s.before, why); err != nil {
			return s.out.sender.failUnless(ctx, err)
		}
	}
	s.snap.open, s.before = false, nil
	return s.settle(ctx)
}
