package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

func consumersCommand() *cli.Command {
	return &cli.Command{
		Name:      "consumers",
		Usage:     "list and remove registered consumers, for which the log is kept",
		UsageText: "zankv-cdc consumers list|remove [options]",
		Description: `A registered consumer holds back the truncation of a partition's write-ahead log (WAL), within
the nodes' limits. Changefeeds register themselves as changefeed/ID; other readers may register, too.`,
		Subcommands: []*cli.Command{consumersListCommand(), consumersRemoveCommand()},
	}
}

func partitionsFlag() cli.Flag {
	return &cli.StringFlag{Name: "partition", Value: "all", Usage: "`NUMBERS` of the partitions, from 0, separated by commas; or all"}
}

func consumersListCommand() *cli.Command {
	return &cli.Command{
		Name:      "list",
		Usage:     "list registered consumers, with their lag and the headroom left",
		UsageText: "zankv-cdc consumers list [--nodes HOST:GRPC[,…]] [--namespace NAME] [--partition NUMBERS] [--json]",
		Description: `HEADROOM is how much more can be written to the partition, and how much time can pass, before
the nodes stop keeping the log for the consumer.

Example:
   zankv-cdc consumers list --nodes 10.0.0.1:12382 --namespace default`,
		Flags: []cli.Flag{nodesFlag(), namespaceFlag(), partitionsFlag(), jsonFlag()},
		Action: func(c *cli.Context) error {
			return eachPartition(c, func(ctx context.Context, client *feed.Consumers, numbers tail.Numbers) error {
				list := []json.RawMessage{}
				t := term.NewTable(">PARTITION", "CONSUMER", ">POSITION", ">ENTRIES", ">BYTES", ">LAG", "HEADROOM")
				for _, n := range numbers {
					found, err := client.List(ctx, c.String("namespace"), n)
					if err != nil {
						return err
					}
					for _, one := range found {
						list = append(list, one.JSON("partition", n))
						t.Row(fmt.Sprint(n), one.ID, one.Position.String(), fmt.Sprint(one.LagEntries), bytesize.Text(one.LagBytes), term.Seconds(one.Lag.Seconds()), headroom(&one))
					}
				}
				if c.Bool("json") {
					return feeds.JSON(c.App.Writer, map[string]any{"consumers": list})
				}
				_, err := t.WriteTo(c.App.Writer)
				return err
			})
		},
	}
}

func headroom(c *event.Consumer) string {
	if c.Lost {
		return "lost"
	}
	parts := []string{bytesize.Text(max(c.HeadroomBytes, 0)), term.Seconds(max(c.Headroom, 0).Seconds())}
	if c.HeadroomDisk >= 0 {
		parts = append(parts, bytesize.Text(c.HeadroomDisk)+" of the node's log")
	}
	return strings.Join(parts, ", ")
}

func consumersRemoveCommand() *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "stop keeping the log for a consumer",
		UsageText: "zankv-cdc consumers remove [--nodes HOST:GRPC[,…]] --id ID [--namespace NAME] [--partition NUMBERS] [--no-confirm]",
		Description: `Use it for readers that are permanently gone. A running changefeed registers itself again, so
remove the changefeed instead.

Example:
   zankv-cdc consumers remove --nodes 10.0.0.1:12382 --id old-reader --no-confirm`,
		Flags: []cli.Flag{nodesFlag(), namespaceFlag(), partitionsFlag(), &cli.StringFlag{Name: "id", Usage: "`ID` of the consumer"}, noConfirmFlag(), jsonFlag()},
		Action: func(c *cli.Context) error {
			id := c.String("id")
			if id == "" {
				return misused(c, "id", errors.New("is missing; zankv-cdc consumers list names all"))
			}
			return eachPartition(c, func(ctx context.Context, client *feed.Consumers, numbers tail.Numbers) error {
				held, err := holding(ctx, client, c.String("namespace"), numbers, id)
				if err != nil {
					return err
				}
				if err := program.Confirm(c, fmt.Sprintf("Remove consumer %s of %s of %s? The log that it hasn't "+
					"read may then be truncated.",
					id, term.Count(len(held), "partition"), c.String("namespace"))); err != nil {
					return err
				}
				for _, n := range held {
					if err := client.Remove(ctx, c.String("namespace"), n, id); err != nil {
						return err
					}
				}
				if c.Bool("json") {
					return feeds.JSON(c.App.Writer, map[string]any{"removed": id, "partitions": held})
				}
				return say(c, "consumer %s is removed from %s of %s", id, term.Count(len(held), "partition"), c.String("namespace"))
			})
		},
	}
}

// holding returns the partitions in which a consumer is registered. If there is none, it returns a
// failure.NotFound.
func holding(ctx context.Context, client *feed.Consumers, namespace string, numbers tail.Numbers, id string) (tail.Numbers, error) {
	var held tail.Numbers
	for _, n := range numbers {
		all, err := client.List(ctx, namespace, n)
		if err != nil {
			return nil, err
		}
		for _, one := range all {
			if one.ID == id {
				held = append(held, n)
			}
		}
	}
	if len(held) == 0 {
		return nil, failure.New(failure.NotFound, "zankv-cdc consumers list names all",
			"none of the selected partitions of %s has a consumer %s", namespace, id)
	}
	return held, nil
}

// eachPartition calls f with the partitions in --partition, and with a client that calls their
// leaders.
func eachPartition(c *cli.Context, f func(ctx context.Context, client *feed.Consumers, numbers tail.Numbers) error) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	numbers, err := tail.ParseNumbers(c.String("partition"))
	if err != nil {
		return misused(c, "partition", err)
	}
	all, err := addresses(c)
	if err != nil {
		return err
	}
	ctx, cancel := within(c.Context)
	defer cancel()
	if numbers == nil {
		cluster := client.Dial(all)
		defer cluster.Close()
		partitions, err := cluster.Partitions(ctx, c.String("namespace"))
		if err != nil {
			return err
		}
		for _, p := range partitions {
			numbers = append(numbers, p.Number)
		}
	}
	client := feed.NewConsumers(all)
	defer client.Close()
	return f(ctx, client, numbers)
}
