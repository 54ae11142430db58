package worker

import (
	"cmp"
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// settleBegin determines where a partition begins if the registry has no position for it, and saves
// that before the sink is opened. The definition's From may mean another position later; "latest"
// always does. Suppose an owner gave the sink events that never arrived, or is still waiting for
// the sink. Without the saved start, the next owner or attempt would begin further on and skip
// those events. The log is held from there at once.
func (w *worker) settleBegin(ctx context.Context) error {
	p := w.checkpoint()
	if p.Began == "" && !p.Position.IsZero() || p.Snapshot {
		return nil
	}
	s, err := startFrom(w.spec, w.partition)
	if err != nil || s.first {
		return err
	}
	from := cmp.Or(s.at.From, "earliest")
	var place changefeed.Reached
	began := ""
	if _, err := event.ParsePosition(from); err != nil { // a position always means the same
		if began = from; p.Began != from {
			place, err = w.beginning(ctx, from)
			if err == nil && from == "earliest" && !w.spec.IsLink() {
				place, err = w.earliestAtCreation(ctx, place)
			}
			if errors.Is(err, errCompacted) {
				began, err = "", nil // an archive or a snapshot comes first
			}
			if err != nil {
				return err
			}
		}
	}
	if began != p.Began {
		w.mu.Lock()
		p := &w.mu.progress
		p.Position, p.Chain, p.History, p.Time, p.Began = place.Position, place.Chain, place.History, place.Time, began
		w.mu.Unlock()
		w.wake()
	}
	// The keeper saves it. While the registry can't be reached, nothing is written.
	err = w.awaitSaved(ctx, func(p *changefeed.Progress) bool { return p.Began == began })
	if p = w.checkpoint(); err == nil && began != "" && !w.spec.IsLink() && !w.holdsLog() {
		w.hold(ctx, cmp.Or(p.Position, event.LogStart), p.Chain)
	}
	return err
}

// earliestAtCreation returns where the log began when the changefeed was created, given where it begins today. If
// the two differ, reading from there reveals the gap.
func (w *worker) earliestAtCreation(ctx context.Context, today changefeed.Reached) (changefeed.Reached, error) {
	if today.Position.IsZero() {
		return today, nil
	}
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	head, err := w.o.Source.Head(call, w.spec.Namespace, w.partition)
	if err != nil {
		return today, ended(ctx, w.sourceError(err))
	}
	switch held, lost := head.Lost[w.spec.Consumer()]; {
	case !lost || held.Index >= today.Position.Index:
		return today, nil
	case held == event.LogStart:
		return changefeed.Reached{History: today.History}, nil
	default:
		return changefeed.Reached{Position: held, History: today.History}, nil
	}
}

// sameHistory checks that the source's log is the one that the checkpoint belongs to. A sink that
// decides reports a position without a chain. If the namespace was recreated and its log has grown
// that long, the same position names another event there, and the events before it would count as
// delivered.
func (w *worker) sameHistory(ctx context.Context, before *changefeed.Progress) error {
	// there is nothing to compare, or the sink has compared history ids
	if before.Forced || before.Position.IsZero() || before.Chain.IsZero() || before.History != 0 {
		return nil
	}
	at := changefeed.Place{After: before.Position, Chain: before.Chain, ChainKnown: true}
	stream, err := w.o.Source.Open(ctx, w.spec.Namespace, w.partition, at)
	if err == nil {
		defer stream.Close()
		_, err = stream.Next(ctx)
	}
	if err == nil {
		return nil
	}
	err = w.sourceError(err)
	if errors.Is(err, errCompacted) {
		return nil // reading finds out whether the log still has the position
	}
	return ended(ctx, err)
}

// beginning returns the position before the first item that the source delivers.
func (w *worker) beginning(ctx context.Context, from string) (changefeed.Reached, error) {
	fail := func(err error) (changefeed.Reached, error) {
		return changefeed.Reached{}, ended(ctx, w.sourceError(err))
	}
	stream, err := w.o.Source.Open(ctx, w.spec.Namespace, w.partition, changefeed.Place{From: from})
	if err != nil {
		return fail(err)
	}
	defer stream.Close()
	item, err := stream.Next(ctx)
	if err != nil {
		return fail(err)
	}
	return placeBefore(item), nil
}

// placeBefore returns the place before an event, or that of a bookmark.
func placeBefore(item *changefeed.Item) changefeed.Reached {
	st := item.Stamp
	if item.Event != nil {
		return changefeed.Reached{Position: st.Prev, Chain: st.PrevChain, History: st.History, Time: item.Event.Time}
	}
	return changefeed.Reached{Position: item.Position, Chain: st.Chain, History: st.History, Time: item.Time}
}
