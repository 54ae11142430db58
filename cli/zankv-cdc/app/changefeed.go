package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

func idFlag(usage string) cli.Flag {
	return &cli.StringFlag{Name: "changefeed-id", Aliases: []string{"c"}, Usage: usage}
}

func noConfirmFlag() cli.Flag {
	return &cli.BoolFlag{Name: "no-confirm", Usage: "don't ask for confirmation"}
}

const changefeedDescription = `A changefeed delivers the changes of a namespace to a sink. The data nodes run it:
one node owns each partition, and another takes over if it dies. A changefeed holds back the truncation of the
write-ahead log (WAL), within the nodes' limits.

Its state is normal, warning (it is held back or has a gap), paused, failed (it has stopped until you act), or
finished (it has reached --to). query shows the reason and the remedy; zankv-cdc doctor does so for all changefeeds.

Examples:
   Send every change of the namespace default to its own Kafka topic:
      zankv-cdc changefeed create --nodes 10.0.0.1:12382 -c orders --sink-uri \
        'kafka://10.0.0.9:9092/{cluster}.{namespace}'
   Show its state:
      zankv-cdc changefeed query --nodes 10.0.0.1:12382 -c orders`

func changefeedCommand() *cli.Command {
	return &cli.Command{
		Name:        "changefeed",
		Usage:       "define, watch and stop changefeeds",
		UsageText:   "zankv-cdc changefeed create|list|query|pause|resume|remove|update|statistics|accept-gap [options]",
		Description: changefeedDescription,
		Subcommands: []*cli.Command{
			createCommand(), listCommand(), queryCommand(), pauseCommand(), resumeCommand(), removeCommand(), updateCommand(), statisticsCommand(),
			acceptGapCommand(),
		},
	}
}

// call checks the options that all commands have, and calls f with a client of the cluster.
func call(c *cli.Context, f func(ctx context.Context, client *admin.Client) error) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	all, err := addresses(c)
	if err != nil {
		return err
	}
	client, err := admin.Dial(all)
	if err != nil {
		return misused(c, "nodes", err)
	}
	defer client.Close()
	return f(c.Context, client)
}

// within returns a context for one call to the cluster, which ends after feeds.AnswerWithin.
func within(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, feeds.AnswerWithin)
}

// changefeedID returns the changefeed id in -c.
func changefeedID(c *cli.Context) (string, error) {
	id := c.String("changefeed-id")
	if id == "" {
		return "", failure.Misuse(fmt.Errorf("%s: --changefeed-id (-c) is missing; zankv-cdc changefeed list names all", c.Command.Name))
	}
	if err := changefeed.ValidateID(id); err != nil {
		return "", misused(c, "changefeed-id", err)
	}
	return id, nil
}

// one calls f for the changefeed in -c and prints the resulting status: as JSON, or with show.
func one(c *cli.Context, f func(ctx context.Context, client *admin.Client, id string) (feeds.Status, error), show func(s *feeds.Status) error) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		ctx, cancel := within(ctx)
		defer cancel()
		s, err := f(ctx, client, id)
		if err != nil {
			return err
		}
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, feeds.ObjectOf(&s, time.Now()))
		}
		return show(&s)
	})
}

// say prints a line of text for people.
func say(c *cli.Context, format string, args ...any) error {
	_, err := fmt.Fprintf(c.App.Writer, format+"\n", args...)
	return err
}

func listCommand() *cli.Command {
	return &cli.Command{
		Name:      "list",
		Usage:     "list changefeeds, with their states, lag, throughput and sinks",
		UsageText: "zankv-cdc changefeed list [--nodes HOST:GRPC[,…]] [--namespace NAME] [--json]",
		Description: `Without --namespace, it lists the changefeeds of all namespaces. CAUSE is the most serious
problem of any partition. ENTRIES is the sum of the partitions' lags, and LAG is the longest of them. EVENTS/S and
BYTES/S are the throughput of the last ten seconds. CHECKPOINT is the time up to which the sink has everything.

Example:
   zankv-cdc changefeed list --nodes 10.0.0.1:12382 --json | jq -r '.changefeeds[] | select(.state != "normal") | \
     .id'`,
		Flags: []cli.Flag{nodesFlag(), &cli.StringFlag{Name: "namespace", Usage: "list only changefeeds of the namespace `NAME`"}, jsonFlag()},
		Action: func(c *cli.Context) error {
			return call(c, func(ctx context.Context, client *admin.Client) error {
				ctx, cancel := within(ctx)
				defer cancel()
				all, err := client.List(ctx, c.String("namespace"))
				if err != nil {
					return err
				}
				if !c.Bool("json") {
					return feeds.List(c.App.Writer, all, time.Now())
				}
				objects := make([]feeds.Object, 0, len(all))
				for i := range all {
					objects = append(objects, feeds.ObjectOf(&all[i], time.Now()))
				}
				return feeds.JSON(c.App.Writer, map[string]any{"changefeeds": objects})
			})
		},
	}
}

func queryCommand() *cli.Command {
	return &cli.Command{
		Name:      "query",
		Usage:     "show a changefeed's definition, state, and each partition's position, lag and owner",
		UsageText: "zankv-cdc changefeed query [--nodes HOST:GRPC[,…]] -c ID [--json]",
		Description: `A partition's POSITION is its checkpoint: the sink has everything up to there. ENTRIES, BYTES
and LAG show how far the sink is behind. ETA is the time to catch up at the current throughput ("-" if the lag isn't
shrinking). The text below the table explains what holds a partition back, and what to do.

Example:
   zankv-cdc changefeed query --nodes 10.0.0.1:12382 -c orders --json | jq '.partitions[] | {partition, position, \
     state}'`,
		Flags:  []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), jsonFlag()},
		Action: query,
	}
}

func query(c *cli.Context) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		s, err := get(ctx, client, id)
		if err != nil {
			return err
		}
		databases, err := databasesOf(ctx, c, client, &s)
		if err != nil {
			return err
		}
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, feeds.ObjectOf(&s, time.Now(), databases...))
		}
		return feeds.Query(c.App.Writer, &s, time.Now(), databases...)
	})
}

func pauseCommand() *cli.Command {
	return &cli.Command{
		Name:      "pause",
		Usage:     "pause a changefeed at its checkpoint",
		UsageText: "zankv-cdc changefeed pause [--nodes HOST:GRPC[,…]] -c ID [--json]",
		Description: `Returns when all workers of the changefeed have stopped. The nodes keep the log for it within
their limits of time and disk space; zankv-cdc doctor shows how long that lasts. After a longer pause, it continues
from its --archive, or has a gap (see --on-gap of create).

Example:
   zankv-cdc changefeed pause --nodes 10.0.0.1:12382 -c orders`,
		Flags: []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), jsonFlag()},
		Action: func(c *cli.Context) error {
			return one(c, func(ctx context.Context, client *admin.Client, id string) (feeds.Status, error) {
				return client.Pause(ctx, id)
			},
				func(s *feeds.Status) error {
					return say(c, "changefeed %s is paused, and its workers have stopped", s.Spec.ID)
				})
		},
	}
}

func resumeCommand() *cli.Command {
	return &cli.Command{
		Name:      "resume",
		Usage:     "resume a paused or failed changefeed",
		UsageText: "zankv-cdc changefeed resume [--nodes HOST:GRPC[,…]] -c ID [--json]",
		Description: `The changefeed continues where the sink ends. If it had failed, it fails again unless the cause was removed.

Example:
   zankv-cdc changefeed resume --nodes 10.0.0.1:12382 -c orders`,
		Flags: []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), jsonFlag()},
		Action: func(c *cli.Context) error {
			return one(c, func(ctx context.Context, client *admin.Client, id string) (feeds.Status, error) {
				return client.Resume(ctx, id)
			},
				func(s *feeds.Status) error {
					return say(c, "changefeed %s is resumed; zankv-cdc changefeed query -c %s shows its state",
						s.Spec.ID, s.Spec.ID)
				})
		},
	}
}

func removeCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "remove a changefeed and its checkpoints; the sink's content stays",
		UsageText: "zankv-cdc changefeed remove [--nodes HOST:GRPC[,…]] -c ID [--no-confirm] [--json]",
		Description: `Asks for confirmation on a terminal; elsewhere it needs --no-confirm. The nodes stop keeping
the log for the changefeed. A new changefeed with the same id and sink continues where the sink ends. With state
records, it writes a snapshot first.

Example:
   zankv-cdc changefeed remove --nodes 10.0.0.1:12382 -c orders --no-confirm`,
		Flags:  []cli.Flag{nodesFlag(), idFlag("`ID` of the changefeed"), noConfirmFlag(), jsonFlag()},
		Action: remove,
	}
}

func remove(c *cli.Context) error {
	id, err := changefeedID(c)
	if err != nil {
		return err
	}
	return call(c, func(ctx context.Context, client *admin.Client) error {
		if err := program.Confirm(c, fmt.Sprintf("Remove changefeed %s? Its checkpoints are deleted; the sink's "+
			"content stays.", id)); err != nil {
			return err
		}
		ctx, cancel := within(ctx)
		defer cancel()
		if err := client.Remove(ctx, id); err != nil {
			return err
		}
		if c.Bool("json") {
			return feeds.JSON(c.App.Writer, map[string]any{"removed": id})
		}
		return say(c, "changefeed %s is removed", id)
	})
}

// errTooShort: the interval is too short to measure anything.
var errTooShort = errors.New("want at least 1s")
