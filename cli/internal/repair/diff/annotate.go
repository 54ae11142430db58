package diff

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// annotate adds to differences where their last writes were made, and whether a conflict is
// recorded.
func (r *run) annotate(ctx context.Context, all []*Difference) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, l := range r.ways.live {
		if l != nil {
			group.Go(func() error { return positions(ctx, l, all) })
		}
	}
	group.Go(func() error {
		// A diverged key counts as such, however many conflicts it has. So those needn't be read.
		if err := r.conflicts(ctx, all, "diverged"); err != nil {
			return err
		}
		return r.conflicts(ctx, all, "conflict")
	})
	return group.Wait()
}

// conflicts sets Conflict to kind in the differences that have none, if a cluster has a row of that kind.
func (r *run) conflicts(ctx context.Context, all []*Difference, kind string) error {
	byKey := map[string]*Difference{}
	var keys [][]byte
	for _, d := range all {
		if d.Conflict == "" {
			byKey[string(d.Key)], keys = d, append(keys, d.Key)
		}
	}
	var mu sync.Mutex
	return r.both(ctx, func(ctx context.Context, _ contents.Side, i int) error {
		if r.ways.live[i] == nil {
			return nil
		}
		return r.ways.live[i].Conflicts(ctx, keys, kind == "diverged", func(row *client.Row) {
			mu.Lock()
			defer mu.Unlock()
			if d := byKey[string(row.Key())]; d != nil {
				d.Conflict = kind
			}
		})
	})
}

// positions adds the positions of the writes that a cluster made.
func positions(ctx context.Context, l *contents.Live, all []*Difference) error {
	var made []contents.Made
	var states []*contents.State
	for _, d := range all {
		for _, s := range []*contents.State{&d.A, &d.B} {
			if v := s.Newest(); v.Cluster == l.Cluster() {
				made, states = append(made, contents.Made{Key: d.Key, Time: v.Time}), append(states, s)
			}
		}
	}
	found, err := l.Positions(ctx, made)
	for i, s := range states {
		s.Position = found[i]
	}
	return err
}
