package message

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Event accepts the next event. Events that the stream already has are left out, wholly or in part.
// If ctx ends during the call, the caller may give the same event again.
func (w *Writer) Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	if err := w.sender.usable(); err != nil {
		return err
	}
	if w.states != nil {
		err := w.states.collect(ctx, st, ev, names)
		w.out.linger()
		return err
	}
	if err := w.announce(ctx, st, ev.Time); err != nil {
		return err
	}
	skip, err := w.checkContinues(st)
	if skip || err != nil {
		return err
	}
	err = w.out.counts.timed(len(ev.Mutations), func() error { return w.mutations(ctx, st, ev, names) })
	if err != nil {
		return err
	}
	w.out.counts.events++
	w.out.counts.mutations += uint64(len(ev.Mutations))
	w.end.open, w.end.last, w.end.lastKnown, w.chain, w.started = false, st.Position, true, true, true
	w.out.reached = changefeed.Reached{Position: st.Position, Chain: st.Chain, History: st.History, Time: ev.Time}
	w.out.linger()
	return nil
}

// checkContinues checks that an event continues the stream. It returns skip if the stream already has the
// whole event. Otherwise end.partial says which part is still to be written.
func (w *Writer) checkContinues(st *event.Stamp) (skip bool, err error) {
	e := &w.end
	at := st.Position
	switch {
	case e.lastKnown && at.Compare(e.last) <= 0:
		return true, nil
	case w.snap.open || e.resume.InSnapshot:
		return false, w.misuse("event " + at.String() + " within a snapshot")
	case e.open && at != e.partial.position:
		return false, w.doesntJoin(st, fmt.Sprintf("event %s is incomplete, and wasn't repeated", e.partial.position))
	case e.open && !e.partial.chain.IsZero() && e.partial.chain != st.Chain:
		return false, w.doesntJoin(st, fmt.Sprintf("it has chain %s, but what the sink has of it has %s", st.Chain, e.partial.chain))
	case at.Index <= e.beat.Position.Index:
		return false, w.doesntJoin(st, fmt.Sprintf("a heartbeat had passed it, at %s", e.beat.Position))
	case e.lastKnown && st.Prev != e.last:
		return false, w.doesntJoin(st, fmt.Sprintf("it comes after %s, but the last event there is %s", st.Prev, e.last))
	case w.chain && !st.PrevChain.IsZero() && st.PrevChain != w.out.reached.Chain:
		return false, w.doesntJoin(st, fmt.Sprintf("the chain before it is %s, but the stream's is %s",
			st.PrevChain, w.out.reached.Chain))
	}
	if !e.open {
		e.partial, e.open = eventProgress{position: at}, true
	}
	return false, nil
}

// doesntJoin returns the error for an event that doesn't continue the stream. If it is the writer's
// first event, the sink holds another stream. Otherwise the source skipped something.
func (w *Writer) doesntJoin(st *event.Stamp, why string) error {
	what := fmt.Sprintf("event %s doesn't continue where the sink's stream of partition %d ends: %s",
		st.Position, w.target.Partition, why)
	if !w.started {
		return w.sender.fail(diverged(what, nil))
	}
	return w.sender.fail(&changefeed.Error{Stage: changefeed.StageLogRead, Code: changefeed.CodeCorrupt, What: what,
		Action: "it is read again from the checkpoint; if that continues check the partition with `zankv-cdc verify`"})
}

func (w *Writer) misuse(what string) error {
	return w.sender.fail(&changefeed.Error{Stage: changefeed.StageNone, Code: changefeed.CodeInternal, What: what,
		Action: "report it with the log"})
}

// mutations appends the part of an event that is still to be written.
func (w *Writer) mutations(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	p := &w.end.partial
	w.lines.Begin(st, ev)
	for int(p.seq) < len(ev.Mutations) {
		m := &ev.Mutations[p.seq]
		if p.offset == 0 && !p.tombstone && !w.Passes(m, names) {
			if err := w.filtered(ctx, st, ev, names); err != nil {
				return err
			}
			continue
		}
		if err := w.change(ctx, st, ev, m, names); err != nil {
			return err
		}
	}
	return nil
}

// Passes reports whether a mutation is written: it passes the filter, or it replaces a key that
// does. The cluster that wrote the stream before may have written it already.
func (w *Writer) Passes(m *event.Mutation, names event.Names) bool {
	return (w.matcher.Match(m, names) || w.replacesString(m, names)) && !w.target.Inherited.Has(m, names)
}

// replacesString reports whether m replaces a string that passes the filter by a collection that doesn't. A
// compacted topic would keep the string for ever. So the change is written there, followed by a
// tombstone, and neither key stays.
func (w *Writer) replacesString(m *event.Mutation, names event.Names) bool {
	if !w.compacted || !m.Whole || !m.Before.Exists || !m.Before.Type.OneValue() || w.matcher.Match(m, names) {
		return false
	}
	gone := event.Mutation{Op: event.OpDel, Key: m.Key, Origin: m.Origin}
	return w.matcher.Match(&gone, names)
}

// change appends mutation partial.seq and advances partial.
func (w *Writer) change(ctx context.Context, st *event.Stamp, ev *event.Event, m *event.Mutation, names event.Names) error {
	p := &w.end.partial
	i := int(p.seq)
	message := Message{Kind: Change, Position: st.Position, Prev: st.Prev, Chain: st.Chain, History: st.History, Seq: p.seq, Of: uint32(len(ev.Mutations)), Time: ev.Time,
		Expiry: m.Op.ChangesExpiry()}
	key := ShortKey(m.Key, w.out.maxBytes)
	if m.Op == event.OpRange {
		key = nil
	}
	if !p.tombstone {
		err := w.appendMutation(ctx, &message, key, m, &st.Chain, p, names, func(dst []byte) []byte {
			if w.debezium {
				return event.AppendDebezium(dst, st, ev, i, names)
			}
			return w.lines.Append(dst, i, names)
		})
		if err != nil {
			return w.sender.failUnless(ctx, err)
		}
	}
	if p.offset, p.total = 0, 0; w.tombstones && (m.RemovesKey() || w.replacesString(m, names)) {
		p.tombstone = true
		message.Kind, message.Key, message.Value, message.Offset, message.Total = Tombstone, nil, nil, 0, 0
		if err := w.out.tombstone(ctx, &message, key); err != nil {
			return err
		}
		// The expiry's tombstone comes last: a writer that resumes after the first one skips it.
		if w.compacted && (m.Before.ExpireAt != 0 || m.Op == event.OpExpire) {
			message.Expiry = true
			if err := w.out.tombstone(ctx, &message, key); err != nil {
				return err
			}
		}
	}
	p.tombstone = false
	p.seq++
	return nil
}

// filtered leaves out a run of consecutive mutations from partial.seq on, and advances partial. If
// the changefeed wants digests, they go into one message, which limits the length of the run.
func (w *Writer) filtered(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error {
	p := &w.end.partial
	first, i := p.seq, int(p.seq)
	for ; i < len(ev.Mutations) && (!w.digests || i-int(first) < w.digestsPerLine); i++ {
		if i > int(first) && w.Passes(&ev.Mutations[i], names) {
			break
		}
	}
	if w.digests {
		run := event.DigestsOf(ev.Mutations[first:i], names, &w.scratch)
		of := uint32(len(ev.Mutations))
		message := Message{Kind: Filtered, Position: st.Position, Prev: st.Prev, Chain: st.Chain, History: st.History, Seq: first, Of: of, Time: ev.Time}
		size := int64(event.FilteredBytes(len(run)) + w.fixed)
		err := w.out.appendLine(ctx, &message, nil, true, size, &eventProgress{}, func(dst []byte) []byte {
			return event.AppendFiltered(dst, st, ev.Time, first, of, run)
		})
		if err != nil {
			return w.sender.failUnless(ctx, err)
		}
	}
	w.out.counts.filtered += uint64(i) - uint64(first)
	p.seq = uint32(i)
	return nil
}

// estimate returns an upper bound for the length of a mutation's line. For a small mutation the
// bound is too low if nearly every byte needs an escape.
func (w *Writer) estimate(m *event.Mutation) int64 {
	n := len(m.Key)*3 + len(m.Value) + len(m.Command)
	for i := range m.Elements {
		e := &m.Elements[i]
		n += 2*len(e.Sub) + len(e.Value) + w.elementBytes
	}
	if n < exactFrom {
		return int64(w.fixed + 2*n)
	}
	escapes := 2*countEscapes(m.Key) + countEscapes(m.Value)
	for i := range m.Elements {
		escapes += 2*countEscapes(m.Elements[i].Sub) + countEscapes(m.Elements[i].Value)
	}
	return int64(w.fixed + n + max(n/2, 5*escapes))
}

// exactFrom is the length from which on estimate counts the escapes.
const exactFrom = 8 << 10

// countEscapes returns the number of bytes that may take six bytes in a JSON string.
func countEscapes(s []byte) (n int) {
	for _, c := range s {
		if c < 0x20 || c == '"' || c == '\\' || c == 0x7F || c == 0xC2 {
			n++
		}
	}
	return n
}
