package metacache

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/meta"
)

// Announcer writes to metadata which node leads each partition. Only the latest announcement of a
// partition is queued. So the queue is bounded by the number of partitions, however long etcd is
// away.
type Announcer struct {
	sync.Mutex
	waiting map[meta.PartitionID]announcement
	wake    chan struct{}
}

// announcement names its namespace's magic code, because the name may be used again while it is queued.
type announcement struct {
	meta.Leader
	magic int64
}

func (a *Announcer) init() {
	a.waiting = make(map[meta.PartitionID]announcement)
	a.wake = make(chan struct{}, 1)
}

// Announce queues an announcement. It doesn't block.
func (a *Announcer) Announce(ns *meta.Namespace, l meta.Leader) {
	a.Lock()
	if old := a.waiting[l.Partition]; old.magic != ns.MagicCode || old.Term <= l.Term {
		a.waiting[l.Partition] = announcement{l, ns.MagicCode}
	}
	a.Unlock()
	a.poke()
}

// poke makes run check the queue.
func (a *Announcer) poke() { wakeup.Send(a.wake) }

func (a *Announcer) takeQueued() map[meta.PartitionID]announcement {
	a.Lock()
	defer a.Unlock()
	taken := a.waiting
	a.waiting = make(map[meta.PartitionID]announcement)
	return taken
}

// Run sends announcements until ctx ends. If one fails, it and the rest of the batch wait for
// retryMeta. So while etcd is away, only one partition at a time is tried.
func (a *Announcer) Run(ctx context.Context, registry meta.Store, logger *slog.Logger) error {
	well := true
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.wake:
		}
		err := a.announceAll(ctx, registry)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			if well {
				logger.Warn("can't announce leaders; retrying; clients of other nodes may be forwarded once more",
					"error", err)
			}
			time.AfterFunc(retryMeta, a.poke)
		} else if !well {
			logger.Info("leaders are announced again")
		}
		well = err == nil
	}
}

// announceAll stops at the first announcement that fails, and queues the remaining ones again.
func (a *Announcer) announceAll(ctx context.Context, registry meta.Store) error {
	taken := a.takeQueued()
	for id, l := range taken {
		if ns := registry.View().Namespaces[id.Namespace]; ns != nil && ns.MagicCode != l.magic {
			continue // its term would keep the later namespace's leaders from being announced
		}
		err := registry.SetLeader(ctx, l.Leader)
		if err != nil && !errors.Is(err, meta.ErrStale) && !errors.Is(err, meta.ErrNotFound) {
			a.requeue(taken)
			return err
		}
		delete(taken, id)
	}
	return nil
}

// requeue queues announcements again, except where a newer one is queued.
func (a *Announcer) requeue(all map[meta.PartitionID]announcement) {
	a.Lock()
	defer a.Unlock()
	for id, l := range all {
		if newer, ok := a.waiting[id]; !ok || newer.magic == l.magic && newer.Term < l.Term {
			a.waiting[id] = l
		}
	}
}
