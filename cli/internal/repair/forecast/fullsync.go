package forecast

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/conflict"
)

// FullSync returns the effects of a full sync on some keys. It holds the source's rows of all of them in memory.
func (l *Link) FullSync(ctx context.Context, keys [][]byte) ([]*Effect, error) {
	sent := map[string]*contents.KeyRows{}
	err := l.source.Rows(ctx, keys, func(k *contents.KeyRows) error {
		l.translate(k)
		sent[string(k.Key)] = k
		return nil
	})
	if err != nil {
		return nil, err
	}
	return l.each(ctx, keys, func(t *trial) error {
		t.merge(sent[string(t.effect.Key)])
		return nil
	})
}

// WrittenAfter returns those of some unequal keys that the source has written or deleted after a time (ns).
func (l *Link) WrittenAfter(ctx context.Context, keys [][]byte, time int64) (written [][]byte, err error) {
	var absent [][]byte
	err = l.source.Rows(ctx, keys, func(k *contents.KeyRows) error {
		if l.translate(k); len(k.Rows) == 0 && k.Base.Born <= time { // a rebuilt partition has lost the key
			absent = append(absent, k.Key)
		} else if lastUnsent(k.Rows, time) != 0 {
			written = append(written, k.Key)
		}
		return nil
	})
	if err != nil || len(absent) == 0 {
		return written, err
	}
	// The source drops a tombstone once the target has it, and the target may have put the key back since.
	err = l.target.Rows(ctx, absent, func(k *contents.KeyRows) error {
		if l.translate(k); len(k.Rows) > 0 && !l.byClients(k.Rows[0].Version) {
			written = append(written, k.Key)
		}
		return nil
	})
	return written, err
}

// merger returns the merger for a snapshot. A failback runs both links, so the source gets the target's changes.
func (t *trial) merger(of *feed.SnapshotBase) *conflict.SnapshotMerger {
	m := &conflict.SnapshotMerger{Env: &t.env, Told: true, Base: event.Version{Time: of.Time, Cluster: sourceNumber}}
	for _, id := range t.env.Names {
		m.Horizons, m.Gaps = append(m.Horizons, of.Horizons[id]), append(m.Gaps, of.Gaps[id])
		m.Known, m.Missing = append(m.Known, t.base.Horizons[id]), append(m.Missing, t.base.Gaps[id])
	}
	m.Horizons[sourceNumber] = max(m.Horizons[sourceNumber], of.Time)
	return m
}

// merge makes the calls that conflict.SnapshotMerger asks for.
func (t *trial) merge(sent *contents.KeyRows) {
	m, st, rows := t.merger(sent.Base), t.key.stored(), joined(sent.Rows)
	carryOut := func() {
		for _, c := range m.Conflicts {
			t.note(c.Mutation, &c.Outcome, c.Outcome.Action == conflict.Ignore) // no row names its command
		}
		t.apply(m.Emit)
	}
	var head event.Meta
	if len(rows) > 0 {
		m.CutText(&rows[0], st)
		head = conflict.HeadOf(&rows[0])
	}
	if len(rows) > 0 && m.Disputed(&rows[0], st) {
		m.Hold(sent.Key, st, &rows[0])
	} else {
		m.Begin(sent.Key, st, head)
	}
	if carryOut(); m.Sweeps() {
		m.Sweep(t.key.sorted(true, true))
		carryOut()
	}
	for i := range rows {
		row := &rows[i]
		if row.Op.Removes() {
			m.Row(row, row.Elements, t.key.named(row))
		} else {
			m.Row(row, registersOf(row), t.key.sorted(st.Type == row.Type, row.Type != event.TypeBitmap))
		}
		carryOut()
	}
	m.End()
	carryOut()
	e := t.effect
	e.Flushes, e.Ordered = head.Type == event.TypeNone, head.Type.Undivided()
	e.Last = lastUnsent(rows, m.Known[sourceNumber])
}

// joined returns a key's rows with the existing elements in one row, unless it is a list or a stream.
func joined(rows []event.Mutation) (all []event.Mutation) {
	for i, row := range rows {
		if i == 0 || row.Op.Removes() || row.Type.Undivided() {
			all = append(all, row)
		} else {
			all[0].Elements, all[0].Count = append(all[0].Elements, row.Elements...), row.Count
		}
	}
	return all
}

// lastUnsent returns the time of the source's last write in some rows if that is after known, and otherwise 0.
func lastUnsent(rows []event.Mutation, known int64) (last int64) {
	see := func(versions ...event.Version) {
		for _, v := range versions {
			if v.Cluster == sourceNumber && v.Time > known {
				last = max(last, v.Time)
			}
		}
	}
	for i := range rows {
		see(rows[i].Version, rows[i].Floor, rows[i].ExpiryVersion)
		for _, e := range rows[i].Elements {
			see(e.Prev)
		}
	}
	return last
}
