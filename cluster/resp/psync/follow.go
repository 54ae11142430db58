package psync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// errAnew ends a connection whose client has to copy the namespace again.
var errAnew = errors.New("the client begins anew: no command expresses this change")

// follow sends the changes of all partitions.
func (s *Source) follow(ctx context.Context, l *link, namespace string, parts []feed.Partition, from []feed.From) error {
	l.write(command(nil, "SELECT", []byte("0")))
	group, ctx := errgroup.WithContext(ctx)
	for i, p := range parts {
		group.Go(func() error {
			if err := s.changes(ctx, l, namespace, p, from[i], len(parts) == 1); err != nil {
				return fmt.Errorf("partition %d: %w", p.Number, err)
			}
			return nil
		})
	}
	group.Go(func() error { return l.ping(ctx) })
	group.Go(func() error { return s.followLibraries(ctx, l, namespace, parts[0]) })
	return group.Wait()
}

// ping sends a command now and then, because replicas give up a silent master.
func (l *link) ping(ctx context.Context) error {
	t := time.NewTicker(idle / 2)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if l.silent(idle / 2) {
				l.write(command(nil, "PING"))
			}
			if err := l.failed(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Source) changes(ctx context.Context, l *link, namespace string, p feed.Partition, from feed.From, alone bool) error {
	in, err := feed.Open(ctx, feed.Config{Nodes: p.Replicas, Namespace: namespace, Partition: p.Number, From: from, Follow: true, Dial: s.dial, Logger: s.logger})
	if err != nil {
		return err
	}
	defer in.Close()
	var buf []byte
	for {
		item, err := in.Next()
		if err != nil {
			return err
		}
		if item.Event != nil {
			if buf, err = transaction(buf, item.Event, alone); err != nil {
				return fmt.Errorf("event %s: %w", item.Stamp.Position, err)
			}
		}
		if len(buf) >= flushBytes || !in.Buffered() {
			l.write(buf)
			if err := l.failed(); err != nil {
				return err
			}
			if buf = buf[:0]; cap(buf) > 4*flushBytes {
				buf = nil
			}
		}
	}
}

// transaction appends the commands that have the effect of an event. alone says that its partition is
// the whole namespace.
func transaction(dst []byte, ev *event.Event, alone bool) ([]byte, error) {
	dst = command(dst, "MULTI")
	for i := range ev.Mutations {
		var err error
		if dst, err = change(dst, &ev.Mutations[i], alone); err != nil {
			return dst, err
		}
	}
	return command(dst, "EXEC"), nil
}
