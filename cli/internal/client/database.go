package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// OpenDatabase creates a database of the namespace home, unless it exists, and returns when it is
// ready. It fails with failure.NotFound if the namespace is missing or it or the database is deleted,
// with failure.NotSupported if the nodes are of an earlier release, and with failure.Error if a
// namespace that is no database has the name.
func (c *Cluster) OpenDatabase(ctx context.Context, home string, number int) error {
	what := fmt.Sprintf("create database %d of namespace %s in cluster %s", number, home, c)
	err := c.nodes.Retry(ctx, nil, func() error { return c.nodes.OpenDatabase(ctx, home, number) })
	if errors.Is(err, client.ErrOldRelease) {
		action := fmt.Sprintf("upgrade that cluster, or create the database there: redis-cli -n %d dbsize", number)
		return failure.New(failure.NotSupported, action, "%s: %w", what, err)
	}
	return Wrong(what, err)
}
