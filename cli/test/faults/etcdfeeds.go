package faults

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// feedRegistry is the registry of changefeeds as one process sees it.
type feedRegistry struct {
	*meta.FeedPublisher
	client *EtcdClient

	// Etcd.mu guards the fields below.
	followed *changefeed.View   // the store's view that FeedPublisher shows
	claims   []changefeed.Claim // under its lease, also those for syncers
}

func (r *feedRegistry) followLocked() {
	reaches, shown := r.client.reachesLocked(), r.View()
	v := r.followed
	if reaches {
		v = r.client.etcd.mu.store.Changefeeds().View()
	}
	if v != nil && (v != r.followed || shown.Frozen == reaches) {
		next := *v
		r.followed, next.Revision, next.Frozen = v, shown.Revision+1, !reaches
		r.Publish(&next)
	}
}

// expireLocked ends the claims of the process.
func (r *feedRegistry) expireLocked() {
	for _, c := range r.claims {
		_ = c.Release(context.Background()) // it may have ended
	}
	r.claims = nil
}

// do makes one request.
func (r *feedRegistry) do(request func(meta.FeedRegistry) error) error {
	store, err := r.client.reach()
	if err != nil {
		return err
	}
	return request(store.Changefeeds())
}

func (r *feedRegistry) Create(ctx context.Context, s changefeed.Spec) error {
	return r.do(func(inner meta.FeedRegistry) error { return inner.Create(ctx, s) })
}

func (r *feedRegistry) Update(ctx context.Context, s changefeed.Spec) (changefeed.Spec, error) {
	err := r.do(func(inner meta.FeedRegistry) (err error) { s, err = inner.Update(ctx, s); return err })
	return s, err
}

func (r *feedRegistry) Remove(ctx context.Context, id string) error {
	return r.do(func(inner meta.FeedRegistry) error { return inner.Remove(ctx, id) })
}

func (r *feedRegistry) SetProgress(ctx context.Context, id string, partition uint32, p changefeed.Progress) error {
	return r.do(func(inner meta.FeedRegistry) error { return inner.SetProgress(ctx, id, partition, p) })
}

func (r *feedRegistry) Adopt(ctx context.Context, id string) error {
	return r.do(func(inner meta.FeedRegistry) error { return inner.Adopt(ctx, id) })
}

func (r *feedRegistry) PutBack(ctx context.Context, id string, changed int64, f *changefeed.Feed) error {
	if err := r.client.etcd.refusal(); err != nil {
		return err
	}
	return r.do(func(inner meta.FeedRegistry) error { return inner.PutBack(ctx, id, changed, f) })
}

func (r *feedRegistry) Claim(ctx context.Context, id string, partition uint32, process string,
) (c changefeed.Claim, err error) {
	r.client.etcd.change(func() {
		if err = meta.ErrUnavailable; r.client.reachesLocked() {
			c, err = r.client.etcd.mu.store.Changefeeds().Claim(ctx, id, partition, process)
		}
		if err == nil {
			r.claims = append(r.claims, c)
		}
	})
	return c, err
}
