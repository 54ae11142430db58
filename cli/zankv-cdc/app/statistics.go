package app

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/term"
)

func statisticsCommand() *cli.Command {
	return &cli.Command{
		Name:      "statistics",
		Usage:     "measure a changefeed's throughput over an interval",
		UsageText: "zankv-cdc changefeed statistics [--nodes HOST:GRPC[,…]] -c ID [--interval 10s] [--watch] [--json]",
		Description: `Reads the changefeed's counters twice, an interval apart, and shows each partition's
throughput in between. Workers report every 5 seconds. If a partition's worker didn't report within the interval,
the figures are those of its last report. With --watch, it continues until Ctrl-C: on a terminal each table replaces
the previous one, and with --json each is a line.

Example:
   zankv-cdc changefeed statistics --nodes 10.0.0.1:12382 -c orders --watch`,
		Flags: []cli.Flag{
			nodesFlag(), idFlag("`ID` of the changefeed"), &cli.DurationFlag{Name: "interval", Aliases: []string{"i"}, Value: 10 * time.Second, Usage: "`TIME` between two readings"},
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, Usage: "continue until Ctrl-C"}, jsonFlag(),
		},
		Action: statistics,
	}
}

func statistics(c *cli.Context) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	if c.Duration("interval") < time.Second {
		return misused(c, "interval", errTooShort)
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		before, err := get(ctx, client, id)
		if err != nil {
			return err
		}
		tick := time.NewTicker(c.Duration("interval"))
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return nil
			}
			after, err := get(ctx, client, id)
			if err != nil {
				return unlessEnded(ctx, err)
			}
			if err := showStatistics(c, &before, &after); term.Closed(err) {
				return nil
			} else if err != nil || !c.Bool("watch") {
				return err
			}
			before = after
		}
	})
}

// unlessEnded returns err, or nil if ctx has ended: then Ctrl-C caused the error.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func showStatistics(c *cli.Context, before, after *feeds.Status) error {
	now := time.Now()
	rates := feeds.RatesOf(before, after, now)
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"id": after.Spec.ID, "state": standing.State(after, standing.Of(after, now)), "time": now.UnixNano(), "partitions": rates})
	}
	if c.Bool("watch") && term.Is(c.App.Writer) {
		fmt.Fprint(c.App.Writer, term.Clear)
	}
	return feeds.Statistics(c.App.Writer, after, rates, now)
}
