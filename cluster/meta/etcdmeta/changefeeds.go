package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// Changefeeds is a cluster's changefeed.Registry in etcd. See Store.Changefeeds.
type Changefeeds struct {
	*meta.FeedPublisher
	store  *Store
	tenure *claimKeeper
}

var _ meta.FeedRegistry = (*Changefeeds)(nil)

// Changefeeds returns the cluster's registry of changefeeds. All calls return the same one, and the
// first starts to follow the changefeeds. Closing the store closes the registry. Claims that
// weren't released end with their lease then.
func (s *Store) Changefeeds() meta.FeedRegistry {
	s.feedsOnce.Do(func() {
		s.feeds = &Changefeeds{FeedPublisher: meta.NewFeedPublisher(), store: s, tenure: newTenure(s)}
		f := &follower{
			Store: s, what: "changefeeds", from: s.keys.feeds(), to: s.keys.afterFeeds(),
			picture: &feedPicture{store: s, tenure: s.feeds.tenure, publish: s.feeds.Publish},
		}
		s.wg.Go(f.follow)
		s.wg.Go(s.feeds.tenure.keep)
	})
	if s.feeds == nil { // the store was closed before the first call
		closed := &Changefeeds{FeedPublisher: meta.NewFeedPublisher(), store: s, tenure: newTenure(s)}
		closed.FeedPublisher.Close()
		return closed
	}
	return s.feeds
}

// close marks every claim as lost, because no one renews the lease any more.
func (r *Changefeeds) close() {
	if l := r.tenure.held(); l != nil {
		r.tenure.end(l, "closed")
	}
	r.FeedPublisher.Close()
}

// SetProgress implements changefeed.Registry.
func (r *Changefeeds) SetProgress(ctx context.Context, id string, partition uint32, p changefeed.Progress) error {
	if err := meta.ValidateFeedPartition(id, partition); err != nil {
		return err
	}
	value, err := meta.EncodeFeedValue(&p)
	if err != nil {
		return err
	}
	keys, at := r.store.keys, feedPartition{id, partition}
	done, err := r.store.txn(ctx, "set progress of "+at.String(), []clientv3.Cmp{
		clientv3.Compare(clientv3.Version(keys.spec(id)), ">", 0),
		clientv3.Compare(clientv3.Version(keys.owner(at)), "=", 0),
	}, []clientv3.Op{clientv3.OpPut(keys.progress(at), string(value))},
		[]clientv3.Op{clientv3.OpGet(keys.spec(id), clientv3.WithCountOnly())})
	if err != nil || done.Succeeded {
		return err
	}
	if done.Responses[0].GetResponseRange().Count == 0 {
		return fmt.Errorf("set progress of %s: %w", at, changefeed.ErrNotFound)
	}
	return fmt.Errorf("set progress of %s: %w", at, changefeed.ErrTaken)
}

// Claim implements changefeed.Registry. It takes two round trips, and the first claim of a process
// a third one.
func (r *Changefeeds) Claim(ctx context.Context, id string, partition uint32, process string) (changefeed.Claim, error) {
	if err := meta.ValidateFeedPartition(id, partition); err != nil {
		return nil, err
	}
	at := feedPartition{id, partition}
	if !r.tenure.begin(at) {
		return nil, fmt.Errorf("claim %s: %w: this one", at, changefeed.ErrTaken)
	}
	c, err := r.claim(ctx, at, process)
	r.tenure.finish(at, c)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// claim retries until it succeeds, another process has the partition, or etcd can't be reached.
func (r *Changefeeds) claim(ctx context.Context, at feedPartition, process string) (*claim, error) {
	for {
		l, err := r.tenure.current(ctx)
		if err != nil {
			return nil, err
		}
		old, err := r.readVacant(ctx, at, l)
		if err != nil {
			return nil, err
		}
		c, err := r.take(ctx, at, process, l, old)
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			r.tenure.end(l, "etcd ended the lease")
			continue
		}
		if c != nil || err != nil {
			return c, err
		}
	}
}

// vacant describes a partition that can be claimed: the revisions of its keys (0: the key doesn't
// exist), the last epoch, and the progress.
type vacant struct {
	owner, epochKey, progressKey int64
	epoch                        uint64
	progress                     changefeed.Progress
}

// readVacant checks that a partition can be claimed. An Owner key under this process's own lease
// doesn't count: it comes from an earlier attempt whose answer was lost.
func (r *Changefeeds) readVacant(ctx context.Context, at feedPartition, l *lease) (v vacant, err error) {
	keys := r.store.keys
	got, err := r.store.txn(ctx, "check "+at.String(), nil, []clientv3.Op{
		clientv3.OpGet(keys.spec(at.id), clientv3.WithCountOnly()),
		clientv3.OpGet(keys.owner(at)), clientv3.OpGet(keys.epoch(at)), clientv3.OpGet(keys.progress(at)),
	}, nil)
	if err != nil {
		return v, err
	}
	if got.Responses[0].GetResponseRange().Count == 0 {
		return v, fmt.Errorf("claim %s: %w", at, changefeed.ErrNotFound)
	}
	if kvs := got.Responses[1].GetResponseRange().Kvs; len(kvs) > 0 {
		if v.owner = kvs[0].ModRevision; clientv3.LeaseID(kvs[0].Lease) != l.id {
			// The name is only for the message. An unreadable owner has none.
			o, _ := decodeOwner(kvs[0].Value)
			return v, fmt.Errorf("claim %s: %w: %s", at, changefeed.ErrTaken, o.Process)
		}
	}
	if kvs := got.Responses[2].GetResponseRange().Kvs; len(kvs) > 0 {
		v.epochKey = kvs[0].ModRevision
		if v.epoch, err = strconv.ParseUint(string(kvs[0].Value), 10, 64); err != nil {
			return v, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, keys.epoch(at), err)
		}
	}
	if kvs := got.Responses[3].GetResponseRange().Kvs; len(kvs) > 0 {
		v.progressKey = kvs[0].ModRevision
		if v.progress, err = decodeProgress(kvs[0].Value); err != nil {
			return v, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, keys.progress(at), err)
		}
	}
	return v, nil
}

// take writes the claim. If a key has changed since vacancy read it, take writes nothing and
// returns nil.
func (r *Changefeeds) take(ctx context.Context, at feedPartition, process string, l *lease, v vacant) (*claim, error) {
	keys := r.store.keys
	// Sinks refuse an owner whose epoch is below the last one's. Using the clock keeps epochs
	// growing even after etcd was restored from an older backup.
	owner := ownerValue{Process: process, Epoch: max(v.epoch+1, uint64(time.Now().Unix()))}
	value, err := meta.EncodeFeedValue(&owner)
	if err != nil {
		return nil, err
	}
	same := func(key string, revision int64) clientv3.Cmp {
		return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
	}
	done, err := r.store.txn(ctx, "claim "+at.String(), []clientv3.Cmp{
		clientv3.Compare(clientv3.Version(keys.spec(at.id)), ">", 0),
		same(keys.owner(at), v.owner), same(keys.epoch(at), v.epochKey), same(keys.progress(at), v.progressKey),
	}, []clientv3.Op{
		clientv3.OpPut(keys.owner(at), string(value), clientv3.WithLease(l.id)),
		clientv3.OpPut(keys.epoch(at), strconv.FormatUint(owner.Epoch, 10)),
	}, nil)
	if err != nil || !done.Succeeded {
		return nil, err
	}
	return &claim{
		registry: r, feedPartition: at, revision: done.Header.Revision, lease: l.id, epoch: owner.Epoch, progress: v.progress, lost: make(chan struct{}),
	}, nil
}

// claim is the ownership of a changefeed's partition. It is valid while the Owner key has this
// revision.
type claim struct {
	registry      *Changefeeds
	feedPartition feedPartition
	revision      int64
	lease         clientv3.LeaseID
	epoch         uint64
	progress      changefeed.Progress
	lost          chan struct{}
	loseOnce      sync.Once
}

// Epoch implements changefeed.Claim.
func (c *claim) Epoch() uint64 { return c.epoch }

// Progress implements changefeed.Claim.
func (c *claim) Progress() changefeed.Progress { return c.progress }

// Lost implements changefeed.Claim.
func (c *claim) Lost() <-chan struct{} { return c.lost }

// Save implements changefeed.Claim.
func (c *claim) Save(ctx context.Context, p changefeed.Progress) error {
	fenced := fmt.Errorf("save progress of %s: %w", c.feedPartition, changefeed.ErrFenced)
	select {
	case <-c.lost:
		return fenced
	default:
	}
	value, err := meta.EncodeFeedValue(&p)
	if err != nil {
		return err
	}
	s := c.registry.store
	done, err := s.txn(ctx, "save progress of "+c.feedPartition.String(),
		[]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(s.keys.owner(c.feedPartition)), "=", c.revision)},
		[]clientv3.Op{clientv3.OpPut(s.keys.progress(c.feedPartition), string(value))}, nil)
	if err != nil {
		return err
	}
	if !done.Succeeded {
		c.registry.tenure.lose(c)
		return fenced
	}
	return nil
}

// Release implements changefeed.Claim. If etcd can't be reached, the next renewal of the lease
// removes the Owner key.
func (c *claim) Release(ctx context.Context) error {
	c.registry.tenure.lose(c)
	return c.registry.store.disown(ctx, c.feedPartition, c.revision)
}
