package client

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/meta"
)

// ErrNoRecords means that the cluster keeps no records of restores for this caller.
var ErrNoRecords = errors.New("its nodes are of an earlier release, or the login may not write all keys")

// restoresPause lies between two rounds over the nodes.
const restoresPause = 250 * time.Millisecond

// Restores are the records of a namespace's unfinished restores. A call is repeated until ctx ends.
type Restores struct {
	nodes     *client.Client
	namespace string
}

// Restores returns the records of a namespace, which also has those of its databases.
func (c *Cluster) Restores(namespace string) Restores { return Restores{c.nodes, namespace} }

// List returns the records. stale says that etcd didn't answer, so that the latest changes may be missing.
func (r Restores) List(ctx context.Context) (all meta.Restores, stale bool, err error) {
	var answer *replaypb.RestoresResponse
	err = r.call(ctx, func(ctx context.Context, node replaypb.RestoresClient) (err error) {
		answer, err = node.List(ctx, &replaypb.ListRestoresRequest{Namespace: r.namespace})
		return err
	})
	all = meta.Restores{}
	for id, one := range answer.GetRecords() {
		all[id] = meta.Restore{Run: one.Run, Began: one.Began, Plan: one.Plan}
	}
	return all, answer.GetStale(), err
}

// Change changes a record. If another run has changed it, the error is meta.ErrStale.
func (r Restores) Change(ctx context.Context, c meta.RestoreChange) error {
	return r.call(ctx, func(ctx context.Context, node replaypb.RestoresClient) error {
		_, err := node.Change(ctx,
			&replaypb.ChangeRestoreRequest{Namespace: r.namespace, Id: c.ID, After: c.After, Run: c.Run, Plan: c.Plan})
		return err
	})
}

func (r Restores) call(ctx context.Context, do func(context.Context, replaypb.RestoresClient) error) error {
	what := "the unfinished restores of " + r.namespace
	for {
		err := r.nodes.Any(ctx, func(ctx context.Context, n client.Node) error {
			return do(ctx, replaypb.NewRestoresClient(n.Conn))
		})
		failed, ok := errors.AsType[client.Unanswered](err)
		if !ok {
			return err
		}
		if err := refusalAmong(what, failed); err != nil {
			return err
		}
		switch ended := wait.For(ctx, restoresPause); {
		case errors.Is(ended, context.DeadlineExceeded):
			return failure.New(failure.Unavailable, "check that the nodes and etcd run, and repeat the command",
				"%s: %s", what, err.Error())
		case ended != nil:
			return ended
		}
	}
}

// refusalAmong returns the error that another round over the nodes would bring again, or nil.
func refusalAmong(what string, failed client.Unanswered) (refusal error) {
	for _, e := range failed {
		p, named := problem.Of(e.Err)
		switch code := status.Code(e.Err); {
		case named && p.Kind == problem.Superseded:
			return meta.ErrStale
		case named && p.Kind == problem.Outcome:
			return nil
		case named, code == codes.Unauthenticated:
			return Wrong(what, e.Err)
		case code == codes.Unimplemented, code == codes.PermissionDenied:
			refusal = ErrNoRecords
		}
	}
	return refusal
}
