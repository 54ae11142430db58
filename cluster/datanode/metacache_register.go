package datanode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// retryMeta is the pause between attempts to reach metadata.
const retryMeta = time.Second

// persist repeats ask until metadata could be reached. what tells the log's reader what the wait is
// for.
func persist(ctx context.Context, logger *slog.Logger, what string, ask func() error) error {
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
		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryMeta):
		}
	}
}

// present registers the node and holds the registration. It returns true if the node must be
// registered again with other content.
func (n *Node) present(ctx context.Context, node meta.Node) (again bool, err error) {
	var session meta.Session
	err = persist(ctx, n.opts.Logger, "this node isn't registered there yet, so that it gets no new partitions", func() (err error) {
		session, err = n.opts.Meta.RegisterNode(ctx, node)
		return err
	})
	if err != nil {
		if ctx.Err() != nil {
			return false, nil
		}
		return false, fmt.Errorf("register node %d: %w", n.id, err)
	}
	select {
	case <-ctx.Done():
	case <-n.known.lostChanged:
		again = true
	case <-session.Lost():
		return false, fmt.Errorf("node %d was registered by another process: two nodes share the id in %s", n.id, n.opts.DataDir)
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
