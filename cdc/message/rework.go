package message

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

var _ changefeed.ReworkWriter = (*Writer)(nil)

// carries reports whether the definition gives a key records of state.
func (w *Writer) carries(key []byte) bool { return w.matcher.selects(key) && !w.masks.drops(key) }

// Used implements changefeed.ReworkWriter.
func (w *Writer) Used(ctx context.Context) (used bool, err error) {
	if w.resume.Known {
		return true, nil
	}
	records, err := w.listRecords(ctx)
	if err != nil {
		return false, err
	}
	_, err = records(ctx, func(*Message) error {
		used = true
		return io.EOF
	})
	if used {
		return true, nil
	}
	return false, err
}

// Prune implements changefeed.ReworkWriter.
func (w *Writer) Prune(ctx context.Context) error {
	records, err := w.listRecords(ctx)
	if err != nil {
		return err
	}
	excluded := func(ctx context.Context, visit func(*Message) error) (string, error) {
		return records(ctx, func(m *Message) error {
			if key, _, err := StateHead(m.Value); err == nil && w.carries(key) {
				return nil
			}
			return visit(m)
		})
	}
	given := &w.states.given
	given.Time = cmp.Or(given.Time, time.Now().UnixNano()) // for the removals
	return w.sweep(ctx, excluded, "the filter was narrowed")
}

// Backfill implements changefeed.ReworkWriter.
func (w *Writer) Backfill(ctx context.Context, rows changefeed.Rows, earlier []changefeed.Filter) (err error) {
	matchers := make([]*Matcher, len(earlier))
	for i := range earlier {
		if matchers[i], err = Compile(earlier[i], w.target.Cluster); err != nil {
			return err
		}
	}
	base := *rows.Base()
	for {
		ev, _, err := rows.Next(ctx)
		if err == io.EOF {
			return w.endState(ctx)
		}
		if err != nil {
			return err
		}
		for i := range ev.Mutations {
			m := &ev.Mutations[i]
			if !slices.ContainsFunc(matchers, func(f *Matcher) bool { return !f.selects(m.Key) }) {
				continue
			}
			if err := w.snapshotRow(ctx, m, &base.Stamp, base.Time); err != nil {
				return err
			}
		}
	}
}

// Sync implements changefeed.ReworkWriter.
func (w *Writer) Sync(ctx context.Context) error {
	if w.cur != nil && len(w.cur.Messages) > 0 {
		if err := w.enqueueFull(ctx); err != nil {
			return err
		}
	}
	for !w.idle() {
		if err := w.wait(ctx); err != nil {
			return err
		}
	}
	return w.Err()
}
