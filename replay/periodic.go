package replay

import (
	"context"
	"time"
)

// pace has the intervals and deadlines of a writer's periodic work.
type pace struct {
	// look is how often a writer checks for due work.
	look time.Duration
	// Sublinks that got no changes are told the stream's position after a pause of quiet in the
	// stream, and at intervals of at least busy while it continues.
	quiet, busy time.Duration
	// confirm is how often the source is told up to which time the target has its changes.
	confirm time.Duration
	// apply is the deadline of an answer, without the time for its bytes.
	apply time.Duration
}

var usualPace = pace{look: 250 * time.Millisecond, quiet: time.Second, busy: time.Second, confirm: 10 * time.Second, apply: 30 * time.Second}

const (
	// movesPerSecond is the target rate of requests without changes for all pairs of partitions
	// while the source is busy. Each costs an entry in a target's log.
	movesPerSecond = 500
	// moveBytes is the size of events after which sublinks that got none of them are told the
	// position.
	moveBytes = 64 << 20
	// confirmWithin is the deadline of a confirmation to the source.
	confirmWithin = 5 * time.Second
)

// tending is the state of tend between two ticks.
type tending struct {
	events  uint64
	settled uint64    // value of events when all sublinks knew the position
	quiet   time.Time // when the last new event was noticed
	// moved: when sublinks were last told a position. told: when all of them were last told a position
	// or a time.
	moved     time.Time
	told      time.Time
	confirmed time.Time
	failing   bool
}

// tend does the periodic work until the writer ends.
func (w *Writer) tend() {
	defer w.work.Done()
	ticker := time.NewTicker(w.sink.pace.look)
	defer ticker.Stop()
	now := time.Now()
	t := tending{quiet: now, moved: now, told: now, confirmed: now}
	for {
		select {
		case <-w.ctx.Done():
			return
		case now := <-ticker.C:
			w.moves(&t, now)
			if now.Sub(t.confirmed) >= w.sink.pace.confirm {
				t.confirmed = now
				w.confirm(&t)
			}
		}
	}
}

// moves advances the checkpoints of sublinks that got no changes.
func (w *Writer) moves(t *tending, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.events != t.events {
		t.events, t.quiet = w.mu.events, now
	}
	all := w.mu.clocked || now.Sub(t.told) >= w.sink.config.Idle
	quiet := now.Sub(t.quiet) >= w.sink.pace.quiet
	if !all && (t.settled == t.events || !quiet && now.Sub(t.moved) < w.interval && w.mu.bytes < moveBytes) {
		return
	}
	if t.moved = now; all {
		t.told = now
	}
	w.mu.bytes, w.mu.clocked, t.settled = 0, false, t.events
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		behind := l.checkpoint.Position.Compare(w.mu.last) < 0
		if behind {
			t.settled = t.events - 1 // check again at the next tick
		}
		if behind || all {
			l.advanceLocked()
		}
	}
}

// confirm tells the source up to which time every target partition has its changes. The answer
// brings the source's clock, which is the only news of it while the partition is idle.
func (w *Writer) confirm(t *tending) {
	w.mu.Lock()
	least := w.mu.sublinks[0].time
	for i := range w.mu.sublinks {
		l := &w.mu.sublinks[i]
		if l.needs || l.syncing {
			least = 0
		}
		least = min(least, l.time)
	}
	w.mu.Unlock()
	ctx, cancel := context.WithTimeout(w.ctx, confirmWithin)
	at, err := w.sink.confirm.Confirm(ctx, w.target.Spec.Namespace, w.target.Partition, w.peer, least)
	cancel()
	if w.ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.confirmedLocked(t, least, err)
	if err == nil && w.checkHistoryLocked(at.History) {
		w.mu.moment = at
		switch {
		case at.Origins == nil:
			w.mu.origins, w.mu.ahead = nil, Moment{}
		case w.mu.ahead.Origins == nil: // a stream that lags would never reach the latest answer
			w.mu.ahead = at
		}
		w.momentLocked()
	}
}

func (w *Writer) confirmedLocked(t *tending, least int64, err error) {
	switch {
	case err == nil:
		w.mu.confirmed = max(w.mu.confirmed, least)
		if t.failing {
			t.failing = false
			w.endRetryLocked()
		}
	default:
		w.meter.Trying.Store(unconfirmed(err, w.target, w.peer))
		if !t.failing {
			t.failing = true
			w.mu.trying++
			w.sink.log.Warn("replay: the source isn't told what the target has: it keeps tombstones for longer", "sender", w.id.String(), "peer", w.peer, "err", err)
		}
	}
}

// endRetryLocked records that one sublink or confirmation stopped retrying.
func (w *Writer) endRetryLocked() {
	if w.mu.trying--; w.mu.trying == 0 {
		w.meter.Trying.Store(nil)
	}
}
