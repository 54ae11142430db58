package diff

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// ways knows how far each side has the other's changes.
type ways struct {
	live     [2]*contents.Live // nil for a side that isn't a running cluster
	ids      [2]string
	patience time.Duration
	// watermark is the one to begin with. It is above all times if a side keeps no tombstones.
	watermark int64
	reach     [2]*contents.Reach
	seen      [2]map[contents.Stream]progress
}

// progress is the time that a stream has reached, and since when it has stood there.
type progress struct {
	reached int64
	since   time.Time
}

func findWays(ctx context.Context, a, b contents.Side, patience time.Duration) (*ways, error) {
	w := &ways{ids: [2]string{a.Cluster(), b.Cluster()}, patience: patience}
	for i, s := range []contents.Side{a, b} {
		w.live[i], _ = s.(*contents.Live)
		w.seen[i] = map[contents.Stream]progress{}
	}
	if err := w.look(ctx); err != nil {
		return nil, err
	}
	for _, r := range w.reach {
		if r != nil && !r.Replicates {
			w.watermark = math.MaxInt64
		}
	}
	return w, nil
}

// look asks the clusters how far they are.
func (w *ways) look(ctx context.Context) error {
	for i, l := range w.live {
		if l == nil {
			continue
		}
		r, err := l.Reach(ctx)
		if err != nil {
			return err
		}
		w.reach[i] = r
		now := time.Now()
		for s, reached := range r.Times {
			if before, ok := w.seen[i][s]; !ok || before.reached != reached {
				w.seen[i][s] = progress{reached, now}
			}
		}
	}
	return nil
}

// samePartitions returns an error if a cluster has grown, so that a comparison may have left keys out.
func (w *ways) samePartitions(ctx context.Context) error {
	var group errgroup.Group
	for _, l := range w.live {
		if l != nil {
			group.Go(func() error { return l.SamePartitions(ctx) })
		}
	}
	return group.Wait()
}

// arrived reports whether a write of a key had reached both sides when look was called last. stuck
// reports whether the changes have stood still for too long.
func (w *ways) arrived(key []byte, v contents.Version) (arrived, stuck bool) {
	for i, r := range w.reach {
		if r == nil || v.Cluster == w.ids[i] || v.Cluster == "" {
			continue
		}
		s, ok := r.Of(key, v.Cluster)
		if !ok || r.Times[s] >= v.Time {
			continue
		}
		return false, w.stands(w.seen[i][s])
	}
	return true, false
}

// from returns the index of the side that made a version, or for a third cluster's the side that has
// it.
func (w *ways) from(v contents.Version, has int) int {
	if i := slices.Index(w.ids[:], v.Cluster); i >= 0 {
		return i
	}
	return has
}

// stands reports whether a stream has stopped. An idle syncer still moves it every 10 seconds. So if
// the stream is old when it is seen first, a short wait is enough.
func (w *ways) stands(p progress) bool {
	still := time.Since(p.since)
	return still > w.patience || still > w.patience/6 && time.Since(time.Unix(0, p.reached)) > 2*w.patience
}
