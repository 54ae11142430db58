package etcdmeta

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/wait"
)

// leaderPause is the pause before a request goes to the next member.
const leaderPause = 20 * time.Millisecond

var errDropped = errors.New("a member of etcd has failed")

// send makes a request within Options.RequestTimeout. A member without a leader refuses it before it has any effect,
// so send repeats it then.
func send[T any](ctx context.Context, s *Store, what string, do func(context.Context) (T, error)) (r T, err error) {
	ctx, cancel := s.request(ctx)
	defer cancel()
	if _, err := s.etcd(ctx); err != nil {
		return r, err
	}
	for {
		if r, err = do(clientv3.WithRequireLeader(ctx)); err == nil {
			return r, nil
		}
		if !errors.Is(err, rpctypes.ErrNoLeader) && !errors.Is(err, errDropped) || wait.For(ctx, leaderPause) != nil {
			return r, s.unavailable(what, err)
		}
	}
}

// sendRepeatable is send for a request that may take effect twice. It doesn't wait for a member that has failed since.
func sendRepeatable[T any](ctx context.Context, s *Store, what string, do func(context.Context) (T, error)) (T, error) {
	return send(ctx, s, what, func(ctx context.Context) (T, error) {
		ctx, cancel := s.endpoints.dropped.until(ctx, errDropped)
		defer cancel()
		r, err := do(ctx)
		if err != nil && errors.Is(context.Cause(ctx), errDropped) {
			err = errDropped
		}
		return r, err
	})
}

func (s *Store) get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return sendRepeatable(ctx, s, "get "+key, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return s.client.Get(ctx, key, opts...)
	})
}

func (s *Store) txn(ctx context.Context, what string, cmps []clientv3.Cmp, then, otherwise []clientv3.Op,
) (*clientv3.TxnResponse, error) {
	commit := func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return s.client.Txn(ctx).If(cmps...).Then(then...).Else(otherwise...).Commit()
	}
	if slices.ContainsFunc(slices.Concat(then, otherwise), func(op clientv3.Op) bool { return !op.IsGet() }) {
		return send(ctx, s, what, commit)
	}
	return sendRepeatable(ctx, s, what, commit)
}

// grant requests a lease. If etcd grants two, the unused one expires.
func (s *Store) grant(ctx context.Context, ttl time.Duration) (clientv3.LeaseID, error) {
	r, err := sendRepeatable(ctx, s, "lease", func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		return s.client.Grant(ctx, int64(ttl/time.Second))
	})
	if err != nil {
		return 0, err
	}
	return r.ID, nil
}

// keepAlive renews a lease. The error wraps rpctypes.ErrLeaseNotFound if the lease has ended.
func (s *Store) keepAlive(ctx context.Context, id clientv3.LeaseID) error {
	_, err := sendRepeatable(ctx, s, "keep lease alive", func(ctx context.Context) (any, error) {
		return s.client.KeepAliveOnce(ctx, id)
	})
	return err
}

// revoke ends a lease, unless it has ended.
func (s *Store) revoke(ctx context.Context, what string, id clientv3.LeaseID) error {
	_, err := sendRepeatable(ctx, s, what, func(ctx context.Context) (any, error) { return s.client.Revoke(ctx, id) })
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}
