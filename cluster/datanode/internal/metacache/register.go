package metacache

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// retryMeta is the pause between attempts to reach metadata.
const retryMeta = time.Second

// Persist repeats ask until metadata could be reached. what tells the log's reader what the wait is
// for.
func Persist(ctx context.Context, logger *slog.Logger, what string, ask func() error) error {
	trouble := ""
	for {
		err := ask()
		if !errors.Is(err, meta.ErrUnavailable) || ctx.Err() != nil {
			if err == nil && trouble != "" {
				logger.Info("etcd answers again", "after", what)
			}
			return err
		}
		if err.Error() != trouble {
			trouble = err.Error()
			logger.Warn("waiting for etcd: "+what, "err", err)
		}
		if wait.For(ctx, retryMeta) != nil {
			return err
		}
	}
}

// AllocateID returns the id for a new node. It waits for the store as long as necessary.
func AllocateID(ctx context.Context, store meta.Store, logger *slog.Logger) (id meta.NodeID, err error) {
	err = Persist(ctx, logger, "a new node needs an id from etcd", func() (err error) {
		id, err = store.AllocateNodeID(ctx)
		return err
	})
	return id, err
}

// Register keeps the node registered in metadata until ctx ends.
func (k *Cache) Register(ctx context.Context, node meta.Node) error {
	for ctx.Err() == nil {
		node.Lost = k.lostNames(ctx)
		if again, err := k.present(ctx, node); err != nil || !again {
			return err
		}
	}
	return nil
}

// present registers the node and holds the registration. It returns true if the node must be
// registered again with other content.
func (k *Cache) present(ctx context.Context, node meta.Node) (again bool, err error) {
	var session meta.Session
	err = Persist(ctx, k.logger, "this node isn't registered there yet, so that it gets no new partitions",
		func() (err error) {
			session, err = k.RegisterNode(ctx, node)
			return err
		})
	if err != nil {
		if ctx.Err() != nil {
			return false, nil
		}
		return false, fmt.Errorf("register node %d: %w", k.memory.self, err)
	}
	select {
	case <-ctx.Done():
	case <-k.lostChanged:
		again = true
	case <-session.Lost():
		return false, fmt.Errorf("node %d was registered by another process: two nodes share the id in %s",
			k.memory.self, k.dir)
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	return again, ignoreTimeout(session.Close(closing))
}

// ignoreTimeout drops the error if metadata couldn't be reached in time. The registration then
// expires by itself.
func ignoreTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, meta.ErrUnavailable) {
		return nil
	}
	return err
}
