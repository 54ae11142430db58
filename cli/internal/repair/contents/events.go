package contents

import (
	"context"
	"errors"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Events calls visit for each event from a place to the end of its log, one call at a time. It reads the partitions
// in parallel. The item is valid during the call.
func (l *Live) Events(ctx context.Context, from func(partition uint32) feed.From, visit func(*feed.Item) error) error {
	var visiting sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(feedsAtOnce)
	for number := range l.cut.Partitions {
		group.Go(func() error {
			r, err := feed.Open(ctx, feed.Config{
				Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, From: from(number), GiveUp: rowsWithin,
			})
			if err != nil {
				return err
			}
			defer r.Close()
			for err == nil {
				var item *feed.Item
				if item, err = r.Next(); errors.Is(err, io.EOF) {
					return nil
				} else if err == nil && item.Event != nil {
					visiting.Lock()
					err = visit(item)
					visiting.Unlock()
				}
			}
			return err
		})
	}
	return group.Wait()
}

// TimeAfter returns the time (ns) of a partition's first event after a position, or 0 if none can be read.
func (l *Live) TimeAfter(ctx context.Context, partition uint32, after event.Position) int64 {
	at, _, _ := l.eventAt(ctx, partition, feed.AfterPosition(after))
	return at
}

// Retained returns a place in a partition's log if the log can be read from there, and otherwise its beginning.
func (l *Live) Retained(ctx context.Context, partition uint32, from feed.From) feed.From {
	if _, _, err := l.eventAt(ctx, partition, from); err != nil && !errors.Is(err, io.EOF) {
		return feed.Earliest()
	}
	return from
}
