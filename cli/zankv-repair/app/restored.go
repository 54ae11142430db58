package app

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/peer/restored"
)

func restoredCommand() *cli.Command {
	return &cli.Command{
		Name:      "restored",
		Usage:     "decide whether a cluster that was filled from a backup keeps that data",
		UsageText: "zankv-repair restored --nodes HOST:GRPC[,…] [--namespace NAME] [--discard|--keep]",
		Description: `Restored keys are new writes, and would overwrite newer data in another cluster. So the first
links of a namespace that was filled from a backup wait for this decision. It covers all databases. Without --discard
and --keep, the command only shows whether a decision is needed. It never changes a namespace that needs none.`,
		Flags: []cli.Flag{
			clusterFlag("", "the restored cluster"),
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.BoolFlag{Name: "discard",
				Usage: "delete all keys, libraries and indexes of the restored databases, in this cluster only"},
			&cli.BoolFlag{Name: "keep", Usage: "replicate the restored data, which overwrites that of other clusters"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask before --discard or --keep"},
			timeoutFlag(5 * time.Minute), jsonFlag(),
		},
		Action: runRestored,
	}
}

func runRestored(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	if c.Bool("keep") && c.Bool("discard") {
		return misused(c, "keep", errors.New("it contradicts --discard"))
	}
	cluster, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer cluster.Close()
	n := cluster.Restored(c.String("namespace"))
	top, err := cluster.Topology(c.Context, n.Name)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("namespace %s of cluster %s", n.Name, top.Cluster)
	found, err := n.Read(c.Context)
	if err != nil {
		return client.Wrong(what, err)
	}
	state, text := "none", "there is nothing to decide"
	if found.Marked > 0 {
		if state, text, err = decideRestored(c, n, top.Cluster, term.Count(uint64(found.Keys), "key")); err != nil {
			return client.Wrong(what, err)
		}
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer,
			map[string]any{"cluster": top.Cluster, "namespace": n.Name, "state": state, "keys": found.Keys})
	}
	_, err = fmt.Fprintf(c.App.Writer, "%s: %s\n", what, text)
	return err
}

// decideRestored carries out the decision in the flags. It returns the result for programs and for people.
func decideRestored(c *cli.Context, n restored.Namespace, cluster, keys string) (state, text string, err error) {
	switch {
	case c.Bool("discard"):
		err = program.Confirm(c, fmt.Sprintf("Delete %s in %s, including all that clients wrote there?", keys, cluster))
		if err == nil {
			err = n.Discard(c.Context)
		}
		return "discarded", "discarded " + keys + "; a link from the other cluster fills it", err
	case c.Bool("keep"):
		err = program.Confirm(c, fmt.Sprintf("Let %s of %s overwrite those of other clusters?", keys, cluster))
		if err == nil {
			err = n.Keep(c.Context)
		}
		return "kept", "kept " + keys + "; links replicate them as new writes", err
	}
	return "undecided", "it was filled from a backup, and has " + keys + "; " + n.Choice(cluster), nil
}
