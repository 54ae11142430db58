package app

import (
	"context"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
)

// databasesOf returns the further databases of a changefeed's namespace.
func databasesOf(ctx context.Context, c *cli.Context, service *admin.Client, s *feeds.Status,
) ([]feeds.Database, error) {
	nodes, err := addresses(c)
	if err != nil {
		return nil, err
	}
	coverage := feeds.Coverage{Cluster: client.Dial(nodes), Service: service}
	defer coverage.Cluster.Close()
	return coverage.Of(ctx, s)
}

// databasesAfterChange is databasesOf for a changefeed that was just defined. A failure is only a warning,
// because the exit code says whether the change was made.
func databasesAfterChange(c *cli.Context, service *admin.Client, s *feeds.Status) []feeds.Database {
	all, err := databasesOf(c.Context, c, service, s)
	if err != nil {
		fmt.Fprintf(c.App.ErrWriter, "warning: %v\n", err)
	}
	return all
}
