package feedcache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

const (
	saveProgressEvery = time.Minute
	// retryEvery is the pause between two attempts to correct the registry.
	retryEvery = time.Second
)

// Cache is a registry whose views combine those of the cluster's registry with the node's memory.
type Cache struct {
	meta.FeedRegistry
	views  *meta.FeedPublisher
	file   file
	logger *slog.Logger
	// lacks is what the registry lacked in its latest view. wake has room for one signal that it lacks something.
	lacks atomic.Pointer[lacking]
	wake  chan struct{}
	known *changefeed.View
}

// Open reads the saved changefeeds from a data directory.
func Open(registry meta.FeedRegistry, dir string, logger *slog.Logger) *Cache {
	c := &Cache{
		FeedRegistry: registry, views: meta.NewFeedPublisher(), file: file{dir, logger}, logger: logger,
		wake: make(chan struct{}, 1),
	}
	c.known = c.file.load()
	c.lacks.Store(new(lacking))
	return c
}

// View implements changefeed.Registry.
func (c *Cache) View() *changefeed.View { return c.views.View() }

// Watch implements changefeed.Registry.
func (c *Cache) Watch(ctx context.Context) <-chan *changefeed.View { return c.views.Watch(ctx) }

// Claim implements changefeed.Registry. It refuses while the registry's checkpoint may belong to another
// definition, or is lost. A claim may see a restored registry before the views do.
func (c *Cache) Claim(ctx context.Context, id string, partition uint32, process string) (changefeed.Claim, error) {
	refusal := fmt.Errorf("claim changefeed %s: %w: etcd has an older state of it", id, meta.ErrUnavailable)
	if c.lacks.Load().older[id] {
		return nil, refusal
	}
	known := c.View().Feeds[id]
	claim, err := c.FeedRegistry.Claim(ctx, id, partition, process)
	if err == nil && known != nil && undone(claim.Progress(), known.Progress[partition]) {
		return nil, errors.Join(refusal, claim.Release(ctx))
	}
	return claim, err
}

// Stale returns the namespaces of the changefeeds that the registry has in an older state. There may be
// duplicates.
func (c *Cache) Stale() (namespaces []string) {
	l := c.lacks.Load()
	for id := range l.older {
		for _, v := range []*changefeed.View{l.known, l.stored} {
			if f := v.Feeds[id]; f != nil {
				namespaces = append(namespaces, f.Spec.Namespace)
			}
		}
	}
	return namespaces
}

// Run follows the registry until ctx ends.
func (c *Cache) Run(ctx context.Context) error {
	defer c.views.Close()
	views, saved := c.FeedRegistry.Watch(ctx), c.known
	save := func() {
		if saved != c.known && len(c.known.Changed) > 0 && c.file.save(c.known) {
			saved = c.known
		}
	}
	defer save()
	ticker := time.NewTicker(saveProgressEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			save()
		case stored, open := <-views:
			if !open {
				return nil
			}
			l := combine(stored, c.known)
			if c.known = l.known; mustSave(saved, c.known) {
				save()
			}
			c.note(l)
			c.views.Publish(doubted(c.known, time.Now()))
		}
	}
}

// note hands the corrections to Correct.
func (c *Cache) note(l *lacking) {
	before := c.lacks.Swap(l)
	for id := range l.older {
		if !before.older[id] {
			c.logger.Warn("etcd has an older state of a changefeed than this node: it was emptied, or restored from "+
				"a backup. The node corrects etcd", "changefeed", id, "removed", l.known.Feeds[id] == nil)
		}
	}
	if len(l.older)+len(l.untimed) > 0 {
		wakeup.Send(c.wake)
	}
}

// Correct corrects the registry whenever it lacks something, until ctx ends.
func (c *Cache) Correct(ctx context.Context) error {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
		case <-again:
		}
		l := c.lacks.Load()
		var errs []error
		for id := range l.older {
			errs = append(errs, c.PutBack(ctx, id, l.known.Changed[id], l.known.Feeds[id]))
		}
		for _, id := range l.untimed {
			errs = append(errs, c.Adopt(ctx, id))
		}
		err := errors.Join(errs...)
		if err != nil && again == nil && ctx.Err() == nil {
			c.logger.Warn("the changefeeds in etcd can't be corrected; retrying", "err", err)
		}
		if again = nil; err != nil {
			again = time.After(retryEvery)
		}
	}
}
