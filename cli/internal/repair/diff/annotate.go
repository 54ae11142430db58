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
	byKey := make(map[string]*Difference, len(all))
	keys := make([][]byte, len(all))
	for i, d := range all {
		byKey[string(d.Key)], keys[i] = d, d.Key
	}
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	for _, l := range r.ways.live {
		if l == nil {
			continue
		}
		group.Go(func() error { return positions(ctx, l, all) })
		for _, kind := range []string{"conflict", "diverged"} {
			group.Go(func() error {
				return l.Conflicts(ctx, keys, kind == "diverged", func(row *client.Row) {
					mu.Lock()
					defer mu.Unlock()
					if d := byKey[string(row.Key())]; d != nil && d.Conflict != "diverged" { // that counts more
						d.Conflict = kind
					}
				})
			})
		}
	}
	return group.Wait()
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
