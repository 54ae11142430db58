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
// topic's layout.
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
	own, noted, err := cluster.Profile(clusterclient.DatabaseOf(top, spec.Namespace).Home).Read(ctx)
	if err != nil {
		return client.Wrong("--take-over", err)
	}
	if from := noted[spec.Takeover.Founder]; from != nil && !from.SamePartitions(own) {
		return failure.New(failure.Invalid, "", "changefeed %s can't take over: %s",
			spec.ID, succession.Unequal(from, own))
	}
	succession.AdoptLayout(spec, noted)
	return nil
}
