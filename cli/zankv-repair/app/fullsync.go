package app

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/wayback"
	"github.com/zankv/zankv/cli/internal/term"
)

func fullSyncCommand() *cli.Command {
	return &cli.Command{
		Name:      "fullsync",
		Usage:     "show an unfinished full sync and the way back from it, or accept its result",
		UsageText: "zankv-repair fullsync --nodes HOST:GRPC[,…] [--namespace NAME] [--accept|--resume]",
		Description: `A full sync replaces the target's keys one by one, so the target is inconsistent until the sync
ends. This command shows such partitions in all databases, and the commands of undo that take the sync back. It changes
no key. The exit code is 1 while a partition is inconsistent.`,
		Flags: []cli.Flag{
			clusterFlag(program.LocalNode, "the sync's target"),
			&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"},
			&cli.BoolFlag{Name: "accept", Usage: "keep the keys as they are, and end the finding"},
			&cli.BoolFlag{Name: "resume", Usage: "let the links run after a sync was taken back, without failback"},
			&cli.BoolFlag{Name: "no-confirm", Usage: "don't ask before --accept or --resume"},
			timeoutFlag(5 * time.Minute), jsonFlag(),
		},
		Action: runFullSync,
	}
}

func runFullSync(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	if c.Bool("accept") && c.Bool("resume") {
		return misused(c, "resume", errors.New("give either this or --accept"))
	}
	cluster, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer cluster.Close()
	namespace := c.String("namespace")
	if err := nameOtherNamespaces(c, namespace, cluster); err != nil {
		return err
	}
	records, err := cluster.FullSyncs(c.Context, namespace)
	if err == nil {
		records, err = decideFullSync(c, cluster, records)
	}
	if err != nil {
		return err
	}
	way := wayback.Of(cluster.Addresses(), namespace, records)
	if err := showFullSync(c, way, len(records.Where(client.FullSync.IsHalted))); err != nil || way == nil {
		return err
	}
	return failure.New(failure.Unhealthy, "", "a full sync into namespace %s is unfinished", namespace)
}

// decideFullSync carries out the decision in the flags, and returns the records after it.
func decideFullSync(c *cli.Context, cluster *client.Cluster, all client.FullSyncs) (client.FullSyncs, error) {
	chosen, decision := all.Where(client.FullSync.Torn), replaypb.DecideRequest_ACCEPT
	question := "Keep the inconsistent keys of %s?"
	if c.Bool("resume") {
		chosen, decision = all.Where(client.FullSync.IsHalted), replaypb.DecideRequest_RESUME
		question = "In %s, the links run again. If the source returns, the keys that were put back overwrite its " +
			"later writes, which nothing saves, and the other keys get its values. Go on?"
	}
	if len(chosen) == 0 || !c.Bool("accept") && !c.Bool("resume") {
		return all, nil
	}
	if err := program.Confirm(c, fmt.Sprintf(question, term.Count(len(chosen), "partition"))); err != nil {
		return nil, err
	}
	if err := cluster.DecideFullSyncs(c.Context, chosen, decision); err != nil {
		return nil, err
	}
	return cluster.FullSyncs(c.Context, c.String("namespace"))
}

func showFullSync(c *cli.Context, way *wayback.Way, halted int) error {
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"unfinished": way, "halted_partitions": halted})
	}
	text := fmt.Sprintf("No full sync into namespace %s needs a decision.\n", c.String("namespace"))
	if way != nil {
		text = withAccess(c)(way.Text(time.Now()))
	}
	if halted > 0 {
		text += fmt.Sprintf("In %s, a sync was halted to take it back. "+
			"The links in both directions wait for failback.\n",
			term.Count(halted, "partition"))
	}
	_, err := io.WriteString(c.App.Writer, text)
	return err
}
