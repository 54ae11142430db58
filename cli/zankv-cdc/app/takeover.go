package app

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// checkTakeover refuses a takeover from a cluster whose partitions are known to differ. It fills in the
// topic's layout, and where a linked cluster was opened.
func checkTakeover(ctx context.Context, c *cli.Context, spec *changefeed.Spec) error {
	if spec.Takeover == nil {
		return nil
	}
	nodes, err := addresses(c)
	if err != nil {
		return err
	}
	cluster := client.Dial(nodes)
	defer cluster.Close()
	top, err := cluster.Topology(ctx, spec.Namespace)
	if err != nil {
		return err
	}
	home := clusterclient.DatabaseOf(top, spec.Namespace).Home
	own, noted, err := cluster.Profile(home).Read(ctx)
	if err != nil {
		return client.Wrong("--take-over", err)
	}
	if from := noted[spec.Takeover.Founder]; from != nil && !from.SamePartitions(own) {
		return failure.New(failure.Invalid, "", "changefeed %s can't take over: %s",
			spec.ID, succession.Unequal(from, own))
	}
	if succession.AdoptLayout(spec, noted); len(noted) == 0 {
		return nil
	}
	sides, err := cluster.Sides(ctx, []string{home}, 0)
	if err != nil {
		return client.Wrong("--take-over", err)
	}
	opened := map[string][]string{}
	for _, p := range sides[home].Partitions {
		opened[p.Namespace] = append(opened[p.Namespace], p.Since.String())
	}
	spec.Takeover.Opened = succession.Positions(spec, opened)
	return nil
}
