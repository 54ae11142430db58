package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/history"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/store"
)

const historyDescription = `Prints one change per line, oldest first: time, position, what changed, the command, and
the cluster if it was another one. It reads only the key's partition, and says where the log begins. For older
changes, --archive names the archive of a file:// or s3:// changefeed.

A long log is searched from new to old until --limit changes are found. If the key has fewer, that takes the whole log:
--limit 1 or --since is quicker.

If the namespace has further databases, it prints the key's history in each of them in turn, and --limit applies to
each.

KEY is the key without its namespace. Quote a binary key the way tail and history print it: '"\x00\xff"'. Long
values are truncated, and only the first elements of a change to a collection are shown; --full shows everything.

Examples:
   What happened to a key:
      zankv-cdc history users:42 --nodes 10.0.0.1:12382
   In the last hour:
      zankv-cdc history users:42 --nodes 10.0.0.1:12382 --since 1h
   From the archive, too:
      zankv-cdc history users:42 --nodes 10.0.0.1:12382 --archive file:///backup/zankv
   Who removed it:
      zankv-cdc history users:42 --nodes 10.0.0.1:12382 --output json | jq -r 'select(.op == "del") | "\(.ts) \
        \(.command)"'

Exit codes:
   0  done, even if there is no change
   1  an error, or a damaged archive
   2  invalid command line
   4  no such namespace
   5  no node answered`

// newestChanges is the number of changes that text shows without --limit.
const newestChanges = 100

func historyCommand() *cli.Command {
	return &cli.Command{
		Name:        "history",
		Usage:       "print the changes of one key, from the log and an archive",
		UsageText:   "zankv-cdc history KEY [--nodes HOST:GRPC[,…]] [--since TIME] [--archive URI] [options]",
		Description: historyDescription,
		Flags: []cli.Flag{
			nodesFlag(), namespaceFlag(), program.DatabasesFlag(),
			&cli.StringFlag{Name: "since", Aliases: []string{"from"},
				Usage: "only changes from this `TIME` on: 2026-11-22T10:00:00Z, 2026-11-22 10:00, 10m (ago), or Unix seconds"},
			&cli.StringFlag{Name: "until", Usage: "only changes before this `TIME`"},
			&cli.StringFlag{Name: "archive", Usage: "`URI` of an archive (file:///directory or s3://bucket/prefix), for changes that the log no longer has"},
			&cli.IntFlag{Name: "limit", Aliases: []string{"n"}, DefaultText: "100, or all with JSON", Usage: "only the `N` newest changes, up to 64 MiB; 0: all"},
			&cli.BoolFlag{Name: "full", Usage: "don't truncate long values"},
			&cli.StringFlag{Name: "output", Aliases: []string{"o", "format"}, Value: "text",
				Usage: "output `FORMAT`: readable text, or json or debezium as in tail"},
			plainKeysFlag(),
			&cli.BoolFlag{Name: "json", Usage: "--output json, and errors as JSON on standard error"},
		},
		Action: runHistory,
	}
}

func runHistory(c *cli.Context) error {
	meter, end := showReading(c)
	defer end()
	cfg, err := historyConfig(c)
	if err != nil {
		return err
	}
	cfg.Meter = meter
	namespace, numbers, err := chosenDatabases(c)
	if err != nil {
		return err
	}
	cfg.Feed.Namespace = namespace
	cluster := client.Dial(cfg.Feed.Nodes)
	defer cluster.Close()
	if err := locate(c.Context, cluster, &cfg); err != nil {
		return err
	}
	further, err := cluster.FurtherDatabases(c.Context, cfg.Feed.Namespace)
	if err != nil {
		return err
	}
	if len(further) > 0 && !c.IsSet("database") {
		numbers = []int{0}
		for _, d := range further {
			numbers = append(numbers, d.Number)
		}
	}
	if numbers == nil {
		return inOneLine(history.Run(c.Context, c.App.Writer, cfg))
	}
	var damage error // it doesn't keep the other databases from being printed
	for i := 0; i < len(numbers) && (err == nil || errors.Is(err, history.ErrDamaged)); i++ {
		damage = cmp.Or(damage, err)
		cfg.Feed.Namespace, cfg.Database = database.Name(namespace, numbers[i]), &numbers[i]
		if err = locate(c.Context, cluster, &cfg); err == nil {
			err = history.Run(c.Context, c.App.Writer, cfg)
		}
	}
	return inOneLine(cmp.Or(err, damage))
}

func historyConfig(c *cli.Context) (cfg history.Config, err error) {
	switch {
	case c.NArg() == 0:
		return cfg, failure.Misuse(errors.New("history: KEY is missing: name one key, as users:42"))
	case c.NArg() > 1:
		return cfg, failure.Misuse(fmt.Errorf("history: unexpected argument %q: want one KEY", c.Args().Get(1)))
	}
	if cfg.Key, err = keyArgument(c.Args().First()); err != nil {
		return cfg, failure.Misuse(err)
	}
	if s := c.String("since"); s != "" && s != "earliest" {
		if cfg.Since, err = program.Start(s, time.Now()); err != nil {
			return cfg, misused(c, "since", err)
		}
	}
	if s := c.String("until"); s != "" {
		if cfg.Until, err = program.Moment(s, time.Now()); err != nil {
			return cfg, misused(c, "until", err)
		}
	}
	format := c.String("output")
	if err := tail.CheckFormat(format); err != nil {
		return cfg, misused(c, "output", err)
	}
	cfg.JSON, cfg.Debezium = format != "text" || c.Bool("json"), format == "debezium"
	if cfg.PlainKeys = c.Bool("plain-keys"); cfg.PlainKeys && (!cfg.JSON || cfg.Debezium) {
		return cfg, misused(c, "plain-keys", errors.New("is for the format json"))
	}
	if cfg.Limit = c.Int("limit"); cfg.Limit < 0 {
		return cfg, misused(c, "limit", errors.New("want a number from 0"))
	}
	if !c.IsSet("limit") && !cfg.JSON {
		cfg.Limit = newestChanges
	}
	all, err := addresses(c)
	if err != nil {
		return cfg, err
	}
	cfg.Archive, cfg.Full, cfg.Remarks = c.String("archive"), c.Bool("full"), c.App.ErrWriter
	cfg.Feed = feed.Config{Nodes: all, GiveUp: 30 * time.Second}
	return cfg, nil
}

// keyArgument reads a key: as it is, or in quotes as the text formats print it.
func keyArgument(s string) ([]byte, error) {
	if len(s) < 2 || !strings.HasPrefix(s, `"`) || !strings.HasSuffix(s, `"`) {
		return []byte(s), nil
	}
	key, err := strconv.Unquote(s)
	if err != nil {
		return nil, fmt.Errorf(`history: KEY %s: want escapes as in "\x00\xff" between the quotes`, s)
	}
	return []byte(key), nil
}

// locate asks the nodes how the namespace is cut, and sets the key's partition.
func locate(ctx context.Context, cluster *client.Cluster, cfg *history.Config) error {
	top, err := cluster.Topology(ctx, cfg.Feed.Namespace)
	if err != nil {
		return err
	}
	cut := store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}
	cfg.Feed.Partition, cfg.Cluster = cut.PartitionOf(cfg.Key), top.Cluster
	cfg.PartitionAmong = func(partitions uint32) uint32 {
		return store.Partitioning{Hash: top.Hash, Partitions: partitions}.PartitionOf(cfg.Key)
	}
	return nil
}
