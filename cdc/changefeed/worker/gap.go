package worker

import (
	"context"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// A gap is saved before the snapshot that replaces it begins. The next owner continues at the sink's end, and
// wouldn't see it again. A saved *changefeed.Gap is never changed, only replaced.

// beginGap records that the changes after the attempt's position are gone. It returns an error if the
// changefeed has to stop for that.
func (a *attempt) beginGap() error {
	w := a.w
	if a.joinsLate() {
		return nil
	}
	if err := a.flushBeforeGap(); err != nil {
		return err
	}
	return w.openGap(a.at.After, w.checkpoint().Time, "")
}

// flushBeforeGap makes the sink's events durable if the changefeed is about to stop. The log may not have them later.
func (a *attempt) flushBeforeGap() error {
	if a.w.spec.OnGap != changefeed.GapFail {
		return nil
	}
	if err := a.flush(); err != nil {
		return err
	}
	return a.wait(a.read, a.w.track.lastEvent())
}

// openGap records that the sink lacks the changes after a position, which has the time from. why is Gap.Why. It returns
// an error if the changefeed has to stop for that, unless an operator has asked for the snapshot.
func (w *worker) openGap(after event.Position, from int64, why string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.mu.progress
	p.Gap = withGap(w.spec, p, changefeed.Gap{After: after, From: from, Why: why})
	return w.stopAtGap(p)
}

// stopAtGap returns an error if the changefeed may not go beyond a partition's gap.
func (w *worker) stopAtGap(p *changefeed.Progress) error {
	if w.spec.OnGap != changefeed.GapFail || w.spec.OpenGap(p) == nil || p.Snapshot {
		return nil
	}
	t := p.Gap.Trouble(w.spec)
	return &changefeed.Error{Stage: t.Stage, Code: t.Code, Final: true, What: t.Reason, Action: t.Action}
}

// planGap records a gap if the attempt begins with a snapshot in place of changes.
func (a *attempt) planGap(s *startPoint, before *changefeed.Progress, r *changefeed.Resume) error {
	switch spec := a.w.spec; {
	case !s.snapshot || spec.SnapshotEndsGap():
	case s.rewind && spec.Restorable(): // other sinks' gaps end by the operator's word, which this order is
		return a.w.openGap(s.at.After, r.Time, "the checkpoint was set to a snapshot")
	case s.emptied:
		return a.w.openGap(s.at.After, 0, whyEmptied(before, r))
	case !s.rewind && !s.grown && r.Inherited == nil:
		a.repeats = r.InSnapshot && (!r.After.IsZero() || spec.Takeover != nil)
	}
	return nil
}

// noteSnapshot records a gap that only a snapshot's position reveals.
func (a *attempt) noteSnapshot(base *changefeed.Base) error {
	takeover, repeats := a.takeover, a.repeats
	switch a.takeover, a.repeats = nil, false; {
	case takeover != nil:
		return takeover.noteSnapshot(a.read, a.at.After, base.Stamp.Position)
	case repeats && base.Stamp.Position != a.at.After:
		return a.w.openGap(a.at.After, a.w.checkpoint().Time, "a snapshot broke off")
	case a.missesStart(base):
		return a.beginGap()
	}
	return nil
}

// missesStart reports whether a snapshot absorbs the first changes after a growth, because no replica has the first
// state.
func (a *attempt) missesStart(base *changefeed.Base) bool {
	return a.grown && base.Stamp.Position != a.at.After && a.w.checkpoint().Position.Compare(a.at.After) < 0
}

// withGap returns a partition's record of gaps with one more, of which After, From and Why are set.
func withGap(spec *changefeed.Spec, p *changefeed.Progress, next changefeed.Gap) *changefeed.Gap {
	gap := next
	gap.Count, gap.Found = 1, foundNow(spec)
	switch was, open := p.Gap, spec.OpenGap(p) != nil; {
	case was == nil:
	case next.After.Compare(was.LastAfter) <= 0 && (open || was.Until == 0 && was.Why == next.Why):
		gap = *was // the same gap; the sink may end earlier
		if was.Until == 0 {
			gap.Why = next.Why
		}
	case open:
		gap.After, gap.From, gap.Count = was.After, was.From, was.Count+1
	}
	if gap.LastAfter = next.After; next.After.Compare(gap.After) < 0 {
		gap.After, gap.From = next.After, next.From
	}
	return &gap
}

// foundNow returns the time for a new gap. Even with a slow clock, no earlier acceptance covers it.
func foundNow(spec *changefeed.Spec) int64 { return max(time.Now().UnixNano(), spec.GapsAccepted+1) }

// joinsLate reports whether a database's first writes had left the log before its changefeed was created. The
// hold from that creation is still good then.
func (a *attempt) joinsLate() bool {
	spec := a.w.spec
	if spec.Parent == "" || a.at.From != changefeed.FromFirstWrite {
		return false
	}
	head, err := a.w.o.Source.Head(a.read, spec.Namespace, a.w.partition)
	_, lost := head.Lost[spec.Consumer()]
	return err == nil && !lost
}

// saveGapEnd records the snapshot that follows a gap, if the attempt stands at one, and waits for the save.
func (a *attempt) saveGapEnd(base *changefeed.Base) error {
	w := a.w
	was := w.checkpoint().Gap
	if was == nil || was.LastAfter != a.at.After || was.Until != 0 && was.Found <= w.spec.GapsAccepted {
		return nil
	}
	gap := *was
	if gap.Until != 0 && gap.Through != base.Stamp.Position { // a snapshot broke off, so the gap has grown
		gap.Found = foundNow(w.spec)
	}
	gap.Through, gap.Until = base.Stamp.Position, base.Time
	return w.saveGap(a.read, &gap)
}

func (w *worker) saveGap(ctx context.Context, gap *changefeed.Gap) error {
	w.mu.Lock()
	w.mu.progress.Gap = gap
	w.mu.Unlock()
	w.wake()
	return w.awaitSaved(ctx, func(p *changefeed.Progress) bool { return p.Gap == gap || w.mu.progress.Gap != gap })
}

// gapFilled forgets a gap at which the changefeed had stopped, because the changes after that position have
// turned up in an archive or on a replica.
func (w *worker) gapFilled(after event.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.mu.progress.Gap; g != nil && g.Until == 0 && g.After == after {
		w.mu.progress.Gap = nil
	}
}
