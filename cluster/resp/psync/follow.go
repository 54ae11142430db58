package psync

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// errAnew ends a connection whose client has to copy the namespace again.
var errAnew = errors.New("the client begins anew: no command expresses this change")

// follow sends the changes of all partitions, also of those that later databases bring, and of the
// libraries. sent are the libraries in the file. stopReaders ends the waits of the parts' readers.
func (s *Source) follow(ctx context.Context, l *link, parts []*part, sent library.Set, stopReaders func()) error {
	group, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, stopReaders)
	followed := map[int]bool{}
	start := func(parts []*part) {
		for _, p := range parts {
			followed[p.database] = true
			group.Go(func() error {
				return fmt.Errorf("%s: %w", p, s.changes(ctx, l, p))
			})
		}
	}
	start(parts)
	group.Go(func() error { return every(ctx, l.ping) })
	group.Go(func() error {
		return every(ctx, func() error {
			for _, number := range s.directory.Databases(l.replica.Namespace) {
				if followed[number] {
					continue
				}
				if more, err := s.parts(ctx, l.replica.Namespace, number); err == nil { // else they aren't placed yet
					start(more)
				}
			}
			return nil
		})
	})
	group.Go(func() error { return s.followLibraries(ctx, l, parts[0], sent) })
	return group.Wait()
}

// every calls do once a tick, until it fails or ctx ends.
func every(ctx context.Context, do func() error) error {
	t := time.NewTicker(tick)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if err := do(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// subscribe connects p.changes. From then on, a replica keeps its log for the client.
func (s *Source) subscribe(ctx context.Context, p *part, from feed.From) (err error) {
	p.changes, err = feed.Open(ctx, feed.Config{
		Nodes: p.nodes, Namespace: p.namespace, Partition: p.partition, From: from, Follow: true,
		Dial: s.dial, Logger: s.logger,
	})
	if err != nil {
		return err
	}
	return p.changes.Connect()
}

func unsubscribe(parts ...*part) {
	for _, p := range parts {
		if p.changes != nil {
			_ = p.changes.Close()
		}
	}
}

// changes sends a partition's changes. It always ends with an error.
func (s *Source) changes(ctx context.Context, l *link, p *part) error {
	if p.changes == nil { // its database is new
		defer unsubscribe(p)
		if err := s.subscribe(ctx, p, feed.AfterPosition(event.Position{})); err != nil {
			return err
		}
	}
	in := p.changes
	var buf []byte
	for {
		item, err := in.Next()
		if err != nil {
			return err
		}
		if item.Event != nil {
			if buf, err = transaction(buf, item.Event, p.partitions == 1, l.server); err != nil {
				return fmt.Errorf("event %s: %w", item.Stamp.Position, err)
			}
		}
		if len(buf) >= flushBytes || len(buf) > 0 && !in.Buffered() {
			last, _ := in.Position()
			if err := l.commands(p.database, buf, func() { l.progress.positions[p.partID] = last }); err != nil {
				return err
			}
			if buf = buf[:0]; cap(buf) > 4*flushBytes {
				buf = nil
			}
		}
	}
}

// transaction appends the commands that have the effect of an event. alone says that its partition is
// the whole database.
func transaction(dst []byte, ev *event.Event, alone bool, to rdb.Server) ([]byte, error) {
	dst = command(dst, "MULTI")
	for i := range ev.Mutations {
		err := takes(to, &ev.Mutations[i])
		if err == nil {
			dst, err = change(dst, &ev.Mutations[i], alone)
		}
		if err != nil {
			return dst, err
		}
	}
	return command(dst, "EXEC"), nil
}
