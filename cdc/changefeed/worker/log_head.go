package worker

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// pollLogHead regularly asks how far the log reaches, and has it keep everything after the saved
// checkpoint.
func (w *worker) pollLogHead(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var before event.Position
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		w.updateHead(ctx)
		w.checkLogEnd(time.Now())
		last := w.track.lastEvent()
		if p, chain, due := w.holdDue(); due {
			w.hold(ctx, p, chain)
		}
		every := w.o.HeadEvery
		if last == before && w.live.Load().Figures.LagEntries == 0 {
			every *= restFactor
		}
		before = last
		timer.Reset(every)
	}
}

// holdDue returns the saved checkpoint, and whether to move the log's hold there. Moving it costs a
// log entry. In an idle partition that entry would move the checkpoint, and so the hold again, for
// ever. So the hold moves only if there is an event in between, which shows as a different chain.
func (w *worker) holdDue() (event.Position, event.Chain, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	saved, chain := w.mu.saved, w.mu.savedChain
	if failed := w.mu.unheldAt; failed.Position.Compare(saved) > 0 { // that of a snapshot, or of the beginning
		return failed.Position, failed.Chain, true
	}
	return saved, chain, saved.Compare(w.mu.held) > 0 && (w.mu.held.IsZero() || chain != w.mu.heldChain)
}

func (w *worker) holdsLog() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.mu.held.IsZero()
}

func (w *worker) updateHead(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	began := time.Now()
	head, err := w.o.Source.Head(ctx, w.spec.Namespace, w.partition)
	if err != nil {
		w.log.Debug("the end of the log is unknown", "err", err)
		return
	}
	if w.asksAgain && !w.spec.Inbound() { // the first call also connects, and a topic's end takes several
		w.meter.ToSource.Observe(time.Since(began))
	}
	w.asksAgain = true
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.head, w.mu.headAt = head, time.Now()
}

// checkLogEnd notices a log that ends before the checkpoint. At first that may be harmless: restarted
// replicas apply their entries again, and the source waits for them. If it lasts, the log was
// restored from an older state.
func (w *worker) checkLogEnd(now time.Time) {
	since := w.waiting.Load()
	w.mu.Lock()
	defer w.mu.Unlock()
	p, applied, h := w.mu.progress.Position, w.mu.head.Applied, &w.mu.health
	waited := now.Sub(time.Unix(0, since))
	if h.beyond = nil; since == 0 || w.mu.headAt.IsZero() || p.Index <= applied.Index || waited < warnAfter {
		return
	}
	h.beyond = &changefeed.Error{
		Stage: changefeed.StageLogRead, Code: changefeed.CodeHistory, Final: waited > patience,
		What: fmt.Sprintf("the log of %s-%d ends at %s, before the changefeed's position, %s",
			w.spec.Namespace, w.partition, applied, p),
	}
	if h.beyond.Final {
		w.stopReading(h.beyond)
	}
}

// unheldFor is the number of failures in a row after which people are told that the log can't be
// held. A change of leader causes one or two.
const unheldFor = 5

// hold has the log keep everything after a position. If that fails, the next round tries again. A
// source ignores a position before the current one, because it takes it for a delayed request. To
// move back, the hold is removed and set again.
func (w *worker) hold(ctx context.Context, p event.Position, chain event.Chain) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	w.mu.Lock()
	back := w.mu.back
	w.mu.Unlock()
	var err error
	tell := func(p event.Position) {
		if err == nil {
			err = w.o.Source.Hold(ctx, w.spec.Namespace, w.partition, w.spec.Consumer(), p)
		}
	}
	if back {
		tell(event.Position{})
	}
	tell(p)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.mu.unheldAt = changefeed.Reached{Position: p, Chain: chain}
		if w.mu.unheld++; w.mu.unheld == unheldFor {
			w.log.Warn("the log can't be told what to keep for a changefeed; it may be truncated before the sink has it", "after", p.String(), "tries", unheldFor, "err", err)
		}
		return
	}
	w.mu.unheld, w.mu.unheldAt = 0, changefeed.Reached{}
	if back {
		w.mu.back = false
	}
	if p.Compare(w.mu.held) > 0 {
		w.mu.held, w.mu.heldChain = p, chain
	}
}

// askForOldValues registers the changefeed before it reads the state, because the leader logs old
// values only from then on. It holds the whole log until the first checkpoint. A hold that is there
// already is further on, and stays.
func (w *worker) askForOldValues(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	head, err := w.o.Source.Head(call, w.spec.Namespace, w.partition)
	if err == nil {
		err = w.o.Source.Hold(call, w.spec.Namespace, w.partition, w.spec.Consumer(), cmp.Or(head.Oldest, event.LogStart))
	}
	if err != nil {
		return ended(ctx, w.sourceError(err))
	}
	return nil
}

// endHold ends the log's hold for this changefeed.
func (w *worker) endHold() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.work), callTimeout)
	defer cancel()
	endHold(ctx, w.o, w.spec, w.partition)
}

func endHold(ctx context.Context, o *Options, spec *changefeed.Spec, partition uint32) {
	consumer := spec.Consumer()
	if err := o.Source.Hold(ctx, spec.Namespace, partition, consumer, event.Position{}); err != nil {
		o.Logger.Warn("the log is still kept for a changefeed that is over; remove its consumer", "namespace", spec.Namespace, "partition", partition, "consumer", consumer, "err", err)
	}
}
