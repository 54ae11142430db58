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

// Used implements changefeed.ReworkWriter.
func (w *Writer) Used(ctx context.Context) (bool, error) {
	if w.resume.Known {
		return true, nil
	}
	return w.states.used(ctx)
}

// Prune implements changefeed.ReworkWriter.
func (w *Writer) Prune(ctx context.Context) error { return w.states.prune(ctx) }

// Backfill implements changefeed.ReworkWriter.
func (w *Writer) Backfill(ctx context.Context, rows changefeed.Rows, earlier []changefeed.Filter) error {
	return w.states.backfill(ctx, rows, earlier)
}

// Sync implements changefeed.ReworkWriter.
func (w *Writer) Sync(ctx context.Context) error { return w.out.sync(ctx) }

// carries reports whether the definition gives a key records of state.
func (s *stateWriter) carries(key []byte) bool { return s.matcher.selects(key) && !s.masks.drops(key) }

// used reports whether the sink has a record of the partition.
func (s *stateWriter) used(ctx context.Context) (used bool, err error) {
	records, err := s.listRecords(ctx)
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

// prune removes the records of keys that the definition excludes.
func (s *stateWriter) prune(ctx context.Context) error {
	records, err := s.listRecords(ctx)
	if err != nil {
		return err
	}
	excluded := func(ctx context.Context, visit func(*Message) error) (string, error) {
		return records(ctx, func(m *Message) error {
			if key, _, err := StateHead(m.Value); err == nil && s.carries(key) {
				return nil
			}
			return visit(m)
		})
	}
	given := &s.given
	given.Time = cmp.Or(given.Time, time.Now().UnixNano()) // for the removals
	return s.sweep(ctx, excluded, "the filter was narrowed")
}

// backfill appends the records of keys that an earlier filter excluded.
func (s *stateWriter) backfill(ctx context.Context, rows changefeed.Rows, earlier []changefeed.Filter) (err error) {
	matchers := make([]*Matcher, len(earlier))
	for i := range earlier {
		if matchers[i], err = Compile(earlier[i], s.target.Cluster); err != nil {
			return err
		}
	}
	base := *rows.Base()
	for {
		ev, _, err := rows.Next(ctx)
		if err == io.EOF {
			return s.endKey(ctx)
		}
		if err != nil {
			return err
		}
		for i := range ev.Mutations {
			m := &ev.Mutations[i]
			if !slices.ContainsFunc(matchers, func(f *Matcher) bool { return !f.selects(m.Key) }) {
				continue
			}
			if err := s.snapshotRow(ctx, m, &base.Stamp, base.Time); err != nil {
				return err
			}
		}
	}
}
