package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/repair/conflicts"
	"github.com/zankv/zankv/cli/internal/term"
)

const conflictsDescription = `A conflict arises when a change from another cluster meets content that the other
cluster hadn't seen. The receiving cluster logs it: "here" is the content that it had stored, and "there" is the
incoming content. Each row shows the decision. A key that the two clusters can't make equal by themselves has
diverged (--diverged), until it is resolved or overwritten as a whole. The commands cover all databases of the
namespace.`

func conflictsCommand() *cli.Command {
	return &cli.Command{
		Name:        "conflicts",
		Usage:       "list, show, resolve and remove conflicts with other clusters",
		Description: conflictsDescription,
		Subcommands: []*cli.Command{listCommand(), showCommand(), settleCommand(), purgeCommand()},
	}
}

// logFlags returns the options of a command on the conflict log. cluster is the default of --nodes:
// commands that change something have none.
func logFlags(cluster string, timeout time.Duration, more ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{
		clusterFlag(cluster, "the cluster that has the conflict log"),
		&cli.StringFlag{Name: "namespace", Value: "default", Usage: "`NAME` of the namespace"}, jsonFlag(), timeoutFlag(timeout),
		program.DatabasesFlag(),
	}, more...)
}

// open calls f with the conflict logs that the flags name, and with the id of their cluster.
func open(c *cli.Context, f func(ctx context.Context, log conflicts.Logs, cluster string) error) error {
	numbers, err := program.Databases(c)
	if err != nil {
		return err
	}
	cluster, err := dial(c, "nodes")
	if err != nil {
		return err
	}
	defer cluster.Close()
	top, err := cluster.Topology(c.Context, c.String("namespace"))
	if err != nil {
		return err
	}
	all := clusterclient.Databases(top, c.String("namespace"))
	for _, number := range numbers {
		if !slices.ContainsFunc(all, func(d clusterclient.Database) bool { return d.Number == number }) {
			return failure.New(failure.NotFound, "check --database", "namespace %s of cluster %s has no database %d",
				c.String("namespace"), top.Cluster, number)
		}
	}
	var logs conflicts.Logs
	for i, d := range all {
		log := &conflicts.Log{Cluster: cluster, Namespace: d.Name}
		if numbers != nil && !slices.Contains(numbers, d.Number) {
			continue
		}
		if i > 0 {
			log.Database = d.Number
			if top, err = cluster.Topology(c.Context, d.Name); err != nil {
				return err
			}
		}
		if log.Partitions, err = partitions(c, top.Partitions); err != nil {
			return err
		}
		logs = append(logs, log)
	}
	return f(c.Context, logs, top.Cluster)
}

// ids returns the ids in the arguments, sorted and without duplicates.
func ids(c *cli.Context) ([]string, error) {
	all := c.Args().Slice()
	for _, id := range all {
		if err := conflicts.CheckID(id); err != nil {
			return nil, failure.Misuse(fmt.Errorf("%s: %w", c.Command.Name, err))
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func listCommand() *cli.Command {
	return &cli.Command{
		Name:      "list",
		Usage:     "list conflicts, or diverged keys",
		UsageText: "zankv-repair conflicts list [--nodes HOST:GRPC[,…]] [--namespace NAME] [filters] [--diverged] [--json]",
		Description: `Prints the rows partition by partition, in the order in which the changes arrived. With
--json, each row is a line.

Examples:
   zankv-repair conflicts list --nodes 10.1.0.1:12382 --since 24h --table users
   zankv-repair conflicts list --nodes 10.1.0.1:12382 --diverged
   zankv-repair conflicts list --nodes 10.1.0.1:12382 --limit 0 --json | jq -r 'select(.action=="overwrite") | \
     [.key,.here.value] | @tsv'`,
		Flags:  append(logFlags(program.LocalNode, time.Minute, filterFlags()...), &cli.IntFlag{Name: "limit", Value: 1000, Usage: "show at most this `NUMBER` of rows; 0: all"}),
		Action: listConflicts,
	}
}

func listConflicts(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	f, err := filter(c)
	if err != nil {
		return err
	}
	limit := c.Int("limit")
	if limit < 0 {
		return misused(c, "limit", errors.New("want 0 or more"))
	}
	return open(c, func(ctx context.Context, log conflicts.Logs, cluster string) error {
		all := func(each func(*client.Row) error) error { return eachMatch(ctx, c, log, f, limit, each) }
		if c.Bool("json") {
			return all(func(r *client.Row) error { return conflicts.JSON(c.App.Writer, r) })
		}
		return listTable(c, log, cluster, all)
	})
}

// eachMatch is Logs.Each, with a warning if --key or one of the tables selects no row.
func eachMatch(ctx context.Context, c *cli.Context, log conflicts.Logs, f *replaypb.Filter, limit int,
	each func(*client.Row) error,
) error {
	rows, missing := 0, slices.Clone(f.Tables)
	err := log.Each(ctx, f, limit, func(r *client.Row) error {
		rows++
		table, _ := event.Table(r.Key())
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == string(table) })
		return each(r)
	})
	switch {
	case err != nil, limit > 0 && rows >= limit:
	case len(missing) > 0:
		program.Warn(c.App, "no row matches the filter for --table "+strings.Join(missing, ","))
	case rows == 0 && len(f.Keys) > 0:
		program.Warn(c.App, "no row matches the filter for --key "+strings.Join(f.Keys, ","))
	}
	return err
}

// tableRows is the largest number of rows in a table. A longer list is printed as several tables,
// so that it is never in memory as a whole.
const tableRows = 1000

func listTable(c *cli.Context, log conflicts.Logs, cluster string, all func(each func(*client.Row) error) error) error {
	var rows []*client.Row
	total := 0
	flush := func() error {
		defer func() { rows = rows[:0] }()
		return log.Table(c.App.Writer, rows, c.Bool("diverged"))
	}
	err := all(func(r *client.Row) error {
		rows = append(rows, r)
		if total++; len(rows) < tableRows {
			return nil
		}
		return flush()
	})
	if err == nil && len(rows) > 0 {
		err = flush()
	}
	if err != nil {
		return err
	}
	noun := "conflict"
	if c.Bool("diverged") {
		noun = "diverged key"
	}
	text := fmt.Sprintf("%s in namespace %s of cluster %s", term.Count(total, noun), log[0].Namespace, cluster)
	if limit := c.Int("limit"); limit > 0 && total >= limit {
		text += "; there may be more: --limit 0 shows all"
	}
	_, err = fmt.Fprintln(c.App.Writer, text)
	return err
}

func showCommand() *cli.Command {
	return &cli.Command{
		Name:      "show",
		Usage:     "show all details of a conflict",
		UsageText: "zankv-repair conflicts show ID… [--nodes HOST:GRPC[,…]] [--namespace NAME] [--json]",
		Description: `Shows the values, versions, positions and clusters of both sides, the decision, and its rule.
A binary value is shown in base64. For a value larger than conflict_content_bytes, only the size and SHA-256 are
kept. ID is an id from the output of list, or its first 6 or more digits.

Example:
   zankv-repair conflicts show 3f2a9c01d4e8 --nodes 10.1.0.1:12382`,
		Flags: logFlags(program.LocalNode, time.Minute),
		Action: func(c *cli.Context) error {
			named, err := ids(c)
			if err == nil && len(named) == 0 {
				err = failure.Misuse(errors.New("show: ID is missing: give an id from conflicts list"))
			}
			if err != nil {
				return err
			}
			return open(c, func(ctx context.Context, log conflicts.Logs, cluster string) error {
				rows, err := log.Find(ctx, named)
				if err != nil {
					return err
				}
				return showRows(c, rows, cluster)
			})
		},
	}
}

func showRows(c *cli.Context, rows []*client.Row, cluster string) error {
	for i, r := range rows {
		if c.Bool("json") {
			if err := conflicts.JSON(c.App.Writer, r); err != nil {
				return err
			}
			continue
		}
		if i > 0 {
			fmt.Fprintln(c.App.Writer)
		}
		if err := conflicts.Show(c.App.Writer, r, cluster); err != nil {
			return err
		}
	}
	return nil
}

func purgeCommand() *cli.Command {
	return &cli.Command{
		Name:      "purge",
		Usage:     "remove rows from the conflict log",
		UsageText: "zankv-repair conflicts purge [ID… | filters | --all] --nodes HOST:GRPC[,…] [--namespace NAME] [--dry-run] [--no-confirm] [--json]",
		Description: `Removes the rows with the given ids, or the rows that pass the filters. It changes no key.
With --diverged, it removes the records of diverged keys, but the keys stay different; conflicts apply makes them
equal. It counts the rows first, and asks for confirmation.

Examples:
   zankv-repair conflicts purge --nodes 10.1.0.1:12382 --until 168h --dry-run
   zankv-repair conflicts purge 3f2a9c01d4e8 --nodes 10.1.0.1:12382 --no-confirm`,
		Flags: append(logFlags("", 10*time.Minute, filterFlags()...), &cli.BoolFlag{Name: "all", Usage: "remove every row; with --diverged, the record of every diverged key"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only count the rows"}, &cli.BoolFlag{Name: "no-confirm", Usage: "don't ask for confirmation"}),
		Action: purge,
	}
}

func purge(c *cli.Context) error {
	named, err := ids(c)
	if err != nil {
		return err
	}
	f, err := filter(c)
	if err != nil {
		return err
	}
	switch chosen := filtered(c); {
	case len(named) > 0 && (chosen || c.Bool("diverged") || c.Bool("all")):
		return failure.Misuse(errors.New("purge: name rows by their ids, or by filters, not by both"))
	case len(named) == 0 && !c.Bool("all") && !chosen:
		return failure.Misuse(errors.New("purge: which rows? Name ids, give a filter, or --all"))
	}
	return open(c, func(ctx context.Context, log conflicts.Logs, cluster string) error {
		if len(named) > 0 {
			rows, err := log.Find(ctx, named)
			if err != nil {
				return err
			}
			return purgeAfter(c, cluster, len(rows), "row", func() (uint64, error) { return log.Purge(ctx, rows) })
		}
		count := 0
		if err := eachMatch(ctx, c, log, f, 0, func(*client.Row) error { count++; return nil }); err != nil {
			return err
		}
		noun := "row"
		if f.Diverged {
			noun = "record of a diverged key"
		}
		return purgeAfter(c, cluster, count, noun, func() (uint64, error) { return log.PurgeAll(ctx, f) })
	})
}

// purgeAfter asks whether to remove the counted rows, and then calls remove. In a dry run it only
// prints their number.
func purgeAfter(c *cli.Context, cluster string, count int, noun string, remove func() (uint64, error)) error {
	counted := term.Count(count, noun)
	if noun == "record of a diverged key" && count != 1 {
		counted = fmt.Sprintf("%d records of diverged keys", count)
	}
	if c.Bool("dry-run") {
		if c.Bool("json") {
			return feeds.JSONLine(c.App.Writer, map[string]any{"would_remove": count})
		}
		_, err := fmt.Fprintf(c.App.Writer, "would remove %s from the conflict log of cluster %s\n", counted, cluster)
		return err
	}
	if count > 0 {
		if err := program.Confirm(c, fmt.Sprintf("Remove %s from the conflict log of namespace %s of cluster %s? "+
			"This can't be undone.", counted, c.String("namespace"), cluster)); err != nil {
			return err
		}
	}
	removed := uint64(0)
	if count > 0 {
		var err error
		if removed, err = remove(); err != nil {
			return fmt.Errorf("%w (%d were removed before)", err, removed)
		}
	}
	if c.Bool("json") {
		return feeds.JSONLine(c.App.Writer, map[string]any{"removed": removed})
	}
	_, err := fmt.Fprintf(c.App.Writer, "removed %s\n", term.Count(removed, "row"))
	return err
}
