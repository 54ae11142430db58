package conflicts

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/conflict"
)

// Whole reports whether a row is settled by writing the whole key.
func Whole(row *client.Row) bool { return row.Record == nil || row.Record.NeedsWholeKey() }

// Pair is one database in the cluster of a conflict log, which is A, and in the cluster that the changes came
// from, which is B. There and B are nil if that cluster isn't asked.
type Pair struct {
	apply.Sides
	Here, There *Log
	Source      string // B's id
}

// Plan returns a line of a plan for each row's key. With Newest, the side that was written last wins.
func (p *Pair) Plan(ctx context.Context, rows []*client.Row, side Side) ([]*plan.Entry, error) {
	keys := make([][]byte, len(rows))
	for i, r := range rows {
		keys[i] = r.Key()
	}
	states := [2][]contents.State{1: make([]contents.State, len(keys))}
	group, asking := errgroup.WithContext(ctx)
	for i, live := range []*contents.Live{p.A, p.B} {
		if live != nil {
			group.Go(func() (err error) {
				states[i], err = live.States(asking,
					contents.Scope{Watermark: math.MaxInt64, Wall: time.Now().UnixMilli()},
					keys, 0)
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	var logged map[string]int64
	if side == Newest {
		var err error
		if logged, err = p.forgotten(ctx, keys, states[0]); err != nil {
			return nil, err
		}
	}
	all := make([]*plan.Entry, len(rows))
	for i, r := range rows {
		here, there := &states[0][i], &states[1][i]
		all[i] = &plan.Entry{Choice: plan.TakeA, Key: keys[i], Database: p.Here.Database, A: here.Present(),
			B: there.Present()}
		if side == There || side == Newest &&
			max(written(there), r.Diverged.Latest.Time) > max(written(here), logged[string(keys[i])]) {
			all[i].Choice = plan.TakeB
		}
	}
	return all, nil
}

// written returns the time (ns) of a key's last write. The expiry doesn't count, because both clusters take it.
func written(s *contents.State) int64 { return max(s.Version.Time, s.Floor.Time) }

// forgotten returns the latest times (ns) that the log has of A's writes, for the keys whose tombstones are gone.
func (p *Pair) forgotten(ctx context.Context, keys [][]byte, states []contents.State) (map[string]int64, error) {
	var gone [][]byte
	for i := range states {
		if written(&states[i]) == 0 {
			gone = append(gone, keys[i])
		}
	}
	at := map[string]int64{}
	return at, ofKeys(ctx, p.A, gone, func(r *client.Row) {
		if rec := r.Record; rec != nil && rec.Register != conflict.RegisterExpiry {
			at[string(rec.Key)] = max(at[string(rec.Key)], rec.Here.Version.Time)
		}
	})
}

// ofKeys calls f with all rows about some keys, from one goroutine at a time.
func ofKeys(ctx context.Context, in *contents.Live, keys [][]byte, f func(*client.Row)) error {
	wanted := make(map[string]bool, len(keys))
	for _, key := range keys {
		wanted[string(key)] = true
	}
	var mu sync.Mutex
	return inParallel(ctx, 2, func(ctx context.Context, diverged int) error {
		return in.Conflicts(ctx, keys, diverged == 1, func(r *client.Row) {
			mu.Lock()
			defer mu.Unlock()
			if wanted[string(r.Key())] {
				f(r)
			}
		})
	})
}

// obsolete reports whether a record was decided up to a time (ns), or tells that content of that time was
// overwritten. The write that resolves a key leaves such a record where it arrives.
func obsolete(rec *conflict.Record, until int64) bool {
	return rec.DecidedAt <= until || rec.Action == conflict.Overwrite && rec.Here.Version.Time <= until
}

// Forget removes the history of resolved keys from both logs, up to a time (ns), and returns the number of rows
// that A's log had. The record of a diverged key is never removed: the write that resolves the key does that. So
// Forget marks each key as left that still has one.
func (p *Pair) Forget(ctx context.Context, group []*apply.Outcome, until int64, both bool) (uint64, error) {
	resolved := map[string]*apply.Outcome{}
	var keys [][]byte
	for _, o := range group {
		if o.Left == "" {
			resolved[string(o.Entry.Key)], keys = o, append(keys, o.Entry.Key)
		}
	}
	logs, sources := []*Log{p.Here}, []string{p.Source, p.A.Cluster()}
	if both {
		logs = append(logs, p.There)
	}
	var rows [2][]*client.Row
	var open [2][][]byte
	err := inParallel(ctx, len(logs), func(ctx context.Context, i int) error {
		return ofKeys(ctx, []*contents.Live{p.A, p.B}[i], keys, func(r *client.Row) {
			switch {
			case r.Diverged != nil && r.Diverged.Source == sources[i]:
				open[i] = append(open[i], r.Key())
			case r.Diverged == nil && obsolete(r.Record, until): // without its content
				rows[i] = append(rows[i], &client.Row{Partition: r.Partition, RowID: r.RowID,
					Record: &conflict.Record{Key: r.Key()}})
			}
		})
	})
	if err != nil {
		return 0, err
	}
	for _, key := range append(open[0], open[1]...) {
		resolved[string(key)].Left = "it has diverged again"
	}
	var removed [2]uint64
	err = inParallel(ctx, len(logs), func(ctx context.Context, i int) (err error) {
		removed[i], err = logs[i].Purge(ctx, slices.DeleteFunc(rows[i], func(r *client.Row) bool {
			return resolved[string(r.Key())].Left != ""
		}))
		return err
	})
	return removed[0], err
}
