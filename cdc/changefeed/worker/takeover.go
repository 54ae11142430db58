package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/conflict"
)

// A takeover finds the changes in a partition's log that the stream of another cluster lacks. DESIGN.md has the
// reasons.
type takeover struct {
	w      *worker
	end    *changefeed.Inherited
	writer changefeed.FilteringWriter // may be nil
	// opened is where this cluster was opened to clients; zero if that is unknown.
	opened event.Position
	// linked says that a link has brought the other cluster's changes into this log.
	linked bool
}

// remainder describes the changes that a stream lacks.
type remainder struct {
	// after is the place before the first one, or the log's end if found is false.
	after changefeed.Reached
	found bool
	// gone says why the log may not have them all; "" if it has.
	gone string
}

// searchMargins say how long before the time of a stream's last line the search begins. A heartbeat has the clock of
// a replica, which may be ahead of its leader's. The second margin is for a log that doesn't reach back so far.
var searchMargins = []time.Duration{time.Minute, time.Duration(bookmarkMargin)}

// planTakeover decides how a stream of changes continues if another cluster wrote its last line.
func (a *attempt) planTakeover(s *startPoint, r *changefeed.Resume) error {
	spec := a.w.spec
	if r.Inherited == nil || !s.snapshot || s.rewind || s.grown {
		return nil
	}
	t := newTakeover(a.w, r.Inherited)
	t.writer, _ = a.writer.(changefeed.FilteringWriter)
	unused := t.end.Cluster == "" && !r.Expired && spec.Layout[spec.Namespace] == 0
	switch {
	case unused && (!spec.ContinuesFromLog() || len(spec.Takeover.Opened) == 0 && spec.Parent == ""):
		return nil // the stream begins with this snapshot
	case !spec.ContinuesFromLog():
		a.takeover = t
		return nil
	}
	head, err := a.w.o.Source.Head(a.read, spec.Namespace, a.w.partition)
	if err != nil {
		return ended(a.read, a.w.sourceError(err))
	}
	t.linked = t.linked || unused
	rest, err := t.search(a.read, head.Last)
	if err != nil {
		return err
	}
	if s.at = (changefeed.Place{}); rest.gone != "" {
		return a.w.openGap(event.Position{}, t.end.Time, rest.gone)
	}
	*s = startAfter(rest.after, true)
	if s.began = spec.From; rest.after.Position.IsZero() {
		s.at.From = changefeed.FromFirstWrite
	}
	return t.save(a.read)
}

func newTakeover(w *worker, end *changefeed.Inherited) *takeover {
	t := &takeover{w: w, end: end, linked: len(w.spec.Takeover.Opened) > 0}
	if at, err := forPartition(w.spec.Takeover.Opened[w.spec.Namespace], w.partition, ""); err == nil {
		t.opened, _ = event.ParsePosition(at) // a database that is new since then has none
	}
	return t
}

// save keeps the stream's former end for later owners, which find only this cluster's lines there.
func (t *takeover) save(ctx context.Context) error {
	w := t.w
	w.gapFilled(event.Position{})
	w.mu.Lock()
	w.mu.progress.Inherited = t.end
	w.mu.Unlock()
	w.wake()
	return w.awaitSaved(ctx, func(p *changefeed.Progress) bool { return p.Inherited == t.end })
}

// noteSnapshot records a gap if a snapshot at base takes the place of changes.
func (t *takeover) noteSnapshot(ctx context.Context, after, base event.Position) error {
	rest, err := t.search(ctx, base)
	if err != nil || !rest.found && rest.gone == "" {
		return err
	}
	return t.w.openGap(after, t.end.Time, cmp.Or(rest.gone, "another cluster's stream was taken over with a snapshot"))
}

// search reads the log up to the event at last.
func (t *takeover) search(ctx context.Context, last event.Position) (remainder, error) {
	const takenOver = "a stream was taken over "
	switch {
	case t.end.Broken:
		return remainder{gone: takenOver + "within a snapshot"}, nil
	case !t.linked:
		return remainder{gone: takenOver + "from a cluster whose changes aren't in this log"}, nil
	}
	for _, from := range t.starts() {
		rest, err := t.searchFrom(ctx, from, last)
		e, known := errors.AsType[*changefeed.Error](err)
		if !errors.Is(err, errCompacted) && !(known && e.Code == changefeed.CodeHistory && e.Final) {
			return rest, err
		}
	}
	return remainder{gone: takenOver + "whose end lies before the start of this cluster's log"}, nil
}

// starts returns the places where a search may begin, the safest first.
func (t *takeover) starts() (all []changefeed.Place) {
	if t.end.Cluster == "" || t.end.Cluster == t.w.o.Source.Cluster() { // no other cluster has written since
		return []changefeed.Place{{After: t.end.After, History: t.end.History, From: changefeed.FromFirstWrite}}
	}
	for _, margin := range searchMargins {
		all = append(all, changefeed.Place{From: time.Unix(0, t.end.Time).Add(-margin).UTC().Format(time.RFC3339Nano)})
	}
	return all
}

func (t *takeover) searchFrom(ctx context.Context, from changefeed.Place, last event.Position) (remainder, error) {
	if from.From != changefeed.FromFirstWrite && !t.opened.IsZero() {
		first, err := t.w.beginning(ctx, from.From)
		if err != nil {
			return remainder{}, err
		}
		if t.opened.Compare(first.Position) < 0 { // the other cluster went on writing heartbeats
			from = changefeed.Place{After: t.opened}
		}
	}
	stream, err := t.w.o.Source.Open(ctx, t.w.spec.Namespace, t.w.partition, from)
	if err != nil {
		return remainder{}, ended(ctx, t.w.sourceError(err))
	}
	defer stream.Close()
	var rest remainder
	for {
		item, err := stream.Next(ctx)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return rest, ended(ctx, t.w.sourceError(err))
		}
		if !rest.found {
			rest.after = placeBefore(item)
		}
		if item.Event != nil && item.Position.Compare(last) <= 0 {
			t.examine(item, &rest)
		}
		if rest.gone != "" || item.Position.Compare(last) >= 0 || rest.found && !t.w.spec.ContinuesFromLog() {
			return rest, nil
		}
	}
}

// examine adds an event to the result of a search.
func (t *takeover) examine(item *changefeed.Item, rest *remainder) {
	for i := range item.Event.Mutations {
		switch m := &item.Event.Mutations[i]; {
		case m.Expires() || t.delivered(item, m):
		case m.Command == conflict.TakeoverCommand:
			rest.gone = fmt.Sprintf("a stream was taken over whose next changes came here in a full sync, at %s",
				item.Position)
		case t.writer == nil || t.writer.Passes(m, item.Names):
			rest.found = true
		}
	}
	if st := item.Stamp; !rest.found {
		rest.after.Position, rest.after.Chain = st.Position, st.Chain
	}
}

// delivered reports whether the stream has a mutation. Of a change that the last writer got through a link, that is
// known only if it is from before that writer's turn.
func (t *takeover) delivered(item *changefeed.Item, m *event.Mutation) bool {
	if m.Origin != nil && item.Names.ID(m.Origin.Cluster) == t.end.Cluster {
		return t.end.Has(m, item.Names)
	}
	turn := time.UnixMilli(int64(t.end.Turn)).UnixNano()
	return item.Position.Compare(t.opened) < 0 && m.Version.Time < turn && turn <= t.end.Time &&
		t.end.Cluster != t.w.o.Source.Cluster()
}
