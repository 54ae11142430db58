package contents

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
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

// arrivalsRead is the number of mutations after which ArrivedAfterSwitch gives up.
const arrivalsRead = 1 << 20

// ArrivedAfterSwitch reports whether the log shows a write of another cluster since the database was last opened.
// opened (ns) stands in for that position where the log lacks it. Without such a write, checked says that all of the
// log since then was read.
func (l *Live) ArrivedAfterSwitch(ctx context.Context, cluster string, opened int64) (arrived, checked bool, _ error) {
	cut, err := l.switched(ctx)
	if err != nil {
		return false, false, err
	}
	var dropped atomic.Bool
	read, enough := 0, errors.New("enough was read")
	err = l.Events(ctx, func(number uint32) feed.From {
		p, switched := cut[number]
		if !switched {
			return feed.Earliest()
		}
		from := l.Retained(ctx, number, feed.At(p.Position))
		if from == feed.Earliest() {
			dropped.Store(true)
		}
		return from
	}, func(item *feed.Item) error {
		if _, switched := cut[item.Stamp.Partition]; switched || item.Event.Time > opened {
			arrived = arrived || slices.ContainsFunc(item.Event.Mutations, func(m event.Mutation) bool {
				return m.Origin != nil && item.Names.ID(m.Version.Cluster) == cluster
			})
		}
		if read += len(item.Event.Mutations); arrived || read > arrivalsRead {
			return enough
		}
		return nil
	})
	if errors.Is(err, enough) {
		return arrived, false, nil
	}
	return false, !dropped.Load(), err
}
