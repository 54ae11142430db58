package imports

import (
	"context"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/command/rdb"
	"github.com/zankv/zankv/cluster/store"
)

const (
	recopyKeys = 256
	// recopyPause and four times a fetch's duration lie between two fetches, which hold up the master.
	recopyPause  = 20 * time.Millisecond
	recopyRights = "give the source's user ~* +@read +@transaction +select +command, and repeat the command: it continues"
)

// recopier replaces stale keys. It fetches them in one transaction with the master's offset, and loads them when
// the stream has reached that offset.
type recopier struct {
	shard *shard
	stale staleKeys
	next  time.Time // of a fetch

	// fetched is nil, or has the keys as they were at master's offset. An absent key has no type.
	fetched []rdb.Key
	master  source.Info
}

// tend is called between two transactions. flush hands on all earlier ones, and returns the progress. tend
// returns when the stream must go on.
func (c *recopier) tend(r *router, offset int64, flush func() (progress, error)) (err error) {
	for ctx := r.pipeline.ctx; len(c.stale.list) > 0 && err == nil; {
		_, end := c.shard.spool.State()
		if c.fetched != nil && c.master.Offset() > offset || c.fetched == nil && end > offset && time.Now().Before(c.next) {
			return nil
		}
		var at progress
		switch at, err = flush(); {
		case err != nil:
		case c.fetched == nil:
			if err = wait.For(ctx, time.Until(c.next)); err == nil {
				err = c.fetch(ctx, r.slots != nil)
			}
		case c.master.Offset() < offset || c.master.ID() != at.ID: // after a failover
			c.fetched = nil
		default:
			if err = c.load(r, at); err == nil {
				_, err = flush()
			}
		}
	}
	return err
}

// fetch fetches some stale keys of one database, and in a cluster of one slot. If the master doesn't answer, it
// fetches nothing.
func (c *recopier) fetch(ctx context.Context, oneSlot bool) error {
	began, first := time.Now(), c.stale.list[0]
	defer func() { c.next = time.Now().Add(recopyPause + 4*time.Since(began)) }()
	var keys []rdb.Key
	for _, k := range c.stale.list {
		together := k.Database == first.Database && (!oneSlot || store.Slot(k.Name) == store.Slot(first.Name))
		if together && len(keys) < recopyKeys {
			keys = append(keys, rdb.Key{Database: uint64(k.Database), Name: k.Name})
		}
	}
	info, payloads, err := c.shard.master.Dump(ctx, keys)
	if redis.HasErrorPrefix(err, "NOPERM") || redis.HasErrorPrefix(err, "unknown command") {
		return failure.New(failure.Refused, recopyRights, "key %.200q can't be copied again: %w", first.Name, err)
	}
	if head, _ := c.shard.spool.State(); err != nil || !info.IsMaster() || info.ID() != head.ID {
		return ctx.Err()
	}
	for i, payload := range payloads {
		if payload == nil {
			continue
		}
		k := &keys[i]
		if k.Value, err = rdb.Decode(payload, limits.MaxEvent); err != nil {
			k.Foreign = err.Error()
		}
		if why := unfit(k, c.shard.limits); why != "" {
			return failure.New(failure.Refused, "remove the key or raise the limit, and repeat the command: it continues",
				"ZanKV can't store %s: %s", convert.KeyName(k.Database, k.Name), why)
		}
	}
	c.fetched, c.master = keys, info
	return nil
}

// load replaces the fetched keys. Its steps lie above those of any earlier attempt at the same offset.
func (c *recopier) load(r *router, at progress) (err error) {
	now := time.Now()
	l := loader{router: r, done: at}
	l.at = place{offset: at.Offset, step: max(now.UnixMicro(), c.shard.furthest.GetStep()), time: now.UnixMilli()}
	for i := 0; i < len(c.fetched) && err == nil; i++ {
		k := &c.fetched[i]
		delete(c.stale.has, keyID{int(k.Database), string(k.Name)})
		if unfit(k, c.shard.limits) != "" { // it is absent, and no partition can have it
			continue
		}
		l.to = partitionID{int(k.Database), r.pipeline.target.cut.PartitionOf(k.Name)}
		if err = l.send(line{[]byte("DEL"), k.Name}); err == nil && k.Type != 0 {
			if err = l.beginKey(int(k.Database), k.Name); err == nil {
				err = commandsOf(k, l.send)
			}
		}
	}
	loaded := func(k staleKey) bool { return !c.stale.has[keyID{k.Database, string(k.Name)}] }
	c.stale, c.fetched = newStaleKeys(slices.DeleteFunc(slices.Clone(c.stale.list), loaded)), nil
	return err
}
