package diff

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/failure"
)

const (
	// atOnce is how many partitions' logs are read at the same time.
	atOnce = 256
	// giveUp is how long a partition's replicas are looked for.
	giveUp = 15 * time.Second
)

// place is the end of a partition's log, or a position up to which its changes were compared.
type place struct {
	last    event.Position // of the last event
	history event.History
	from    feed.From // goes on after it
	// reader stays open between calls: connecting would take most of the time of a call.
	reader *feed.Reader
}

func placeOf(p *replaypb.PlacesResponse) place {
	at := place{last: event.Position{Term: p.GetLastEvent().GetTerm(), Index: p.GetLastEvent().GetIndex()}, history: event.History(p.GetHistory())}
	if at.last.IsZero() {
		at.from = feed.Earliest()
	} else {
		at.from = feed.AfterPosition(at.last).Of(at.history)
	}
	return at
}

// close ends the readers of all logs.
func (c *Recheck) close() {
	for i := range c.logs {
		for n := range c.logs[i] {
			if at := &c.logs[i][n]; at.reader != nil {
				_ = at.reader.Close() // nothing was written
				at.reader = nil
			}
		}
	}
}

// read calls changed with the key of each change in both logs up to these ends, and moves the places there.
// With all, it also connects to the logs without changes.
func (c *Recheck) read(ctx context.Context, ends [2][]place, all bool, changed func(key string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, c.stop)() // ends waits of the readers
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	changes, ended := make(chan string, batch), make(chan error, 1)
	go func() {
		for i := range ends {
			for number, end := range ends[i] {
				if at := &c.logs[i][number]; all || at.last.Compare(end.last) < 0 || at.history != end.history {
					group.Go(func() error {
						err := c.readLog(reading, i, uint32(number), at, end.last, changes)
						if err != nil {
							c.stop()
						}
						return err
					})
				}
			}
		}
		ended <- group.Wait()
		close(changes)
	}()
	var failed error
	for key := range changes {
		if failed == nil {
			if failed = changed(key); failed != nil {
				cancel()
			}
		}
	}
	return errors.Join(failed, <-ended)
}

// readLog reads a partition's log from at to the event at end.
func (c *Recheck) readLog(ctx context.Context, side int, number uint32, at *place, end event.Position, changes chan<- string) error {
	l := c.sides[side]
	if at.reader == nil {
		r, err := feed.Open(c.life, feed.Config{
			Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, From: at.from,
			// A replica that answers may be behind the leader: wait for it.
			Follow: true, Linger: time.Millisecond, GiveUp: giveUp,
		})
		if err != nil {
			return err
		}
		at.reader = r
	}
	for {
		item, err := at.reader.Next()
		if err != nil {
			return lost(fmt.Errorf("the log of %s-%d in cluster %s: %w", l.Namespace, number, l.Cluster(), err))
		}
		if item.Event != nil {
			if err := send(ctx, item.Event.Mutations, changes); err != nil {
				return err
			}
		}
		if item.Bookmark.Compare(end) >= 0 {
			at.last = item.Bookmark
			return nil
		}
	}
}

func send(ctx context.Context, mutations []event.Mutation, changes chan<- string) error {
	for i := range mutations {
		if mutations[i].Op == event.OpRange { // only a namespace that doesn't replicate has it
			return failure.New(failure.Refused, "repeat the command", "a range of keys was removed while the clusters were compared")
		}
		select {
		case changes <- string(mutations[i].Key):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// lost explains that a log no longer has the changes since the last comparison.
func lost(err error) error {
	if gone, ok := errors.AsType[*feed.Error](err); ok && (gone.Kind == feed.Compacted || gone.Kind == feed.Mismatch) {
		return failure.New(failure.Unavailable, "repeat the command", "%w", err)
	}
	return err
}
