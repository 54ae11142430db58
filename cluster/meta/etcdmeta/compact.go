package etcdmeta

import (
	"context"
	"errors"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// compactor makes etcd discard old revisions. By default etcd keeps them for ever: each change of a
// key takes the key's full size again, and a full etcd refuses writes.
//
// Every node runs a compactor. They coordinate through the key Compaction, which holds a revision.
// When a compactor has seen that key unchanged for CompactAfter, by its own clock, it replaces the
// revision by the current one. If no other compactor was faster, it compacts up to the old
// revision. So history is kept for at least CompactAfter, and for at most about twice as long.
//
// Compaction affects the whole etcd. If other applications have keys in it, the compactor does
// nothing, because its operator has to decide how much history they need.
type compactor struct {
	*Store
	seen   int64 // revision of the key at the last look
	since  time.Time
	shared bool // it was already logged that others use this etcd
}

func newCompactor(s *Store) *compactor { return &compactor{Store: s, seen: -1} }

func (c *compactor) run() {
	ticker := time.NewTicker(c.opts.CompactAfter / 4)
	defer ticker.Stop()
	trouble := ""
	for {
		err := c.round(time.Now())
		if c.ctx.Err() != nil {
			return
		}
		if err != nil && err.Error() != trouble {
			c.log.Warn("etcd's history can't be compacted; it grows until etcd is full", "err", err)
		}
		if trouble = ""; err != nil {
			trouble = err.Error()
		}
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// round reads the key, and compacts if it is time and no other compactor was faster.
func (c *compactor) round(now time.Time) error {
	key := c.keys.compaction()
	r, err := c.get(c.ctx, key)
	if err != nil {
		return err
	}
	var revision, upTo int64
	if len(r.Kvs) > 0 {
		revision = r.Kvs[0].ModRevision
		// An unreadable value counts as 0 and is replaced.
		upTo, _ = strconv.ParseInt(string(r.Kvs[0].Value), 10, 64)
	}
	if revision != c.seen {
		c.seen, c.since = revision, now
		if revision != 0 {
			return nil
		}
	}
	if revision != 0 && now.Sub(c.since) < c.opts.CompactAfter {
		return nil
	}
	if alone, err := c.alone(); err != nil || !alone {
		return err
	}
	put, err := c.txn(c.ctx, "put "+key, []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)},
		[]clientv3.Op{clientv3.OpPut(key, strconv.FormatInt(r.Header.Revision, 10))}, nil)
	// In a full etcd no compactor can write the key, so all of them compact.
	full := errors.Is(err, meta.ErrFull)
	if err != nil && !full || !full && !put.Succeeded || upTo <= 0 {
		return err
	}
	return c.compact(upTo)
}

func (c *compactor) compact(upTo int64) error {
	what := "compact up to revision " + strconv.FormatInt(upTo, 10)
	_, err := send(c.ctx, c.Store, what, func(ctx context.Context) (any, error) { return c.client.Compact(ctx, upTo) })
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return err
}

// alone reports whether etcd holds only metadata of ZanKV clusters. It returns false if the user
// may not read the other keys: then the user isn't entitled to decide about their history either.
func (c *compactor) alone() (bool, error) {
	r, err := c.txn(c.ctx, "count keys", nil, []clientv3.Op{
		clientv3.OpGet("\x00", clientv3.WithFromKey(), clientv3.WithCountOnly()),
		clientv3.OpGet(root, clientv3.WithPrefix(), clientv3.WithCountOnly()),
	}, nil)
	denied := errors.Is(err, rpctypes.ErrPermissionDenied)
	if err != nil && !denied {
		return false, err
	}
	alone := !denied && r.Responses[0].GetResponseRange().Count == r.Responses[1].GetResponseRange().Count
	if !alone && !c.shared {
		c.log.Info("etcd holds keys of others, or this user may not see whether it does. So its history isn't " +
			"compacted from here: check that it compacts itself (--auto-compaction-retention)")
	}
	c.shared = !alone
	return alone, nil
}
