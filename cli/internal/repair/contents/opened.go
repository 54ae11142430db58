package contents

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/failure"
)

// FirstAfterSwitch returns the time (ns) of the first event since the database was last opened or closed. That is
// above all times if there is none, and 0 if it was never switched. It fails with failure.Compacted if the log
// begins later.
func (l *Live) FirstAfterSwitch(ctx context.Context) (int64, error) {
	cut, err := l.switched(ctx)
	if err != nil || len(cut) == 0 {
		return 0, err
	}
	var mu sync.Mutex
	first := int64(math.MaxInt64)
	group, ctx := errgroup.WithContext(ctx)
	for number, p := range cut {
		group.Go(func() error {
			at, _, err := l.eventAt(ctx, number, feed.At(p.Position).Of(p.History))
			if errors.Is(err, io.EOF) {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			first = min(first, at)
			return err
		})
	}
	err = group.Wait()
	if compacted(err) {
		return 0, failure.New(failure.Compacted, "", "the last switch: %v", err)
	}
	return first, err
}
