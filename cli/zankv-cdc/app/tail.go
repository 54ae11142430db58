package app

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
)

const tailDescription = `Prints the committed changes of a namespace, one line per mutation, in order within each
partition. Nothing is skipped or repeated, even if a node dies and another one takes over. Every event is checked
(order, gaps, hash chain) before it is printed.

Without --follow, tail stops at the end of each partition leader's log, and merges several partitions by event time.
With --follow, it prints events as they arrive. If --until is a time, an idle partition ends ten seconds after it,
by the server's clock. Ctrl-C or a closed pipe ends tail without an error.

It prints all databases of the namespace, including those first used while it follows. In text output and in lists
of positions, partition 0 of database 1 is db1/0. Numbers in --partition refer to one database: 0, or the one in
--database.

--snapshot prints the current state of each partition first, and then its changes. Partitions are then printed as
they arrive. A position in the form of the text output, such as 2-1041.0, stands for its whole event.

Filters drop mutations. JSON output keeps their digests, so that zankv-cdc verify can still prove that the rest is
complete. --no-digests drops the digests, too. So does --key, unless you add --digests.

Examples:
   All changes that are still in the log of partition 0 of the namespace default:
      zankv-cdc tail --nodes 10.0.0.1:12382,10.0.0.2:12382 --namespace default --partition 0
   All changes from a position on, and new ones as they arrive:
      zankv-cdc tail --nodes 10.0.0.1:12382 --partition 0 --from 2-1041 --follow
   The current content of all databases, and then their changes:
      zankv-cdc tail --snapshot --follow
   One hour of all partitions, verified again:
      zankv-cdc tail --nodes 10.0.0.1:12382 --partition all --from 2026-11-21T10:00:00Z --until \
        2026-11-21T11:00:00Z | zankv-cdc verify -
   Ten events from a time on, as readable text:
      zankv-cdc tail --nodes 10.0.0.1:12382 --from 2026-11-21T10:00:00Z --count 10 --format text
   The changes that can remove keys of the table users. FLUSHDB and DELPREFIX may write a range,
   and a collection that loses its last element is gone without a del:
      zankv-cdc tail --nodes 10.0.0.1:12382 --partition all --from latest --follow --table users --no-digests \
        --op del,expire,range,hdel,srem,zrem,lpop,rpop,lrem

Exit codes:
   0  done
   1  an error
   2  invalid command line
   3  the position was compacted away on every replica; the message names the oldest one left
   4  no such namespace or partition
   5  no node answered`

func tailCommand() *cli.Command {
	flags := []cli.Flag{
		nodesFlag(),
		namespaceFlag(),
		program.DatabasesFlag(),
		&cli.StringFlag{Name: "partition", DefaultText: "all, or 0 if --from or --until is a position", Usage: "`NUMBERS` of the partitions, from 0, separated by commas; or all"},
		&cli.StringFlag{Name: "from", Aliases: []string{"since"}, Value: "earliest",
			Usage: "`PLACE` to start from: a position (2-1041, or with its history 2-1041@9f2c51d0a7b3e644), " +
				"earliest, latest, or a time (2026-11-22T10:00:00Z, 2026-11-22 10:00, 10m for ten minutes " +
				"ago, or Unix seconds); for several partitions, 0=2-1041,1=2-99,db1/0=2-7"},
		&cli.BoolFlag{Name: "snapshot", Usage: "start with the current state instead of a position in the log"},
		&cli.StringFlag{Name: "until",
			Usage: "`PLACE` to stop at: a position (inclusive) or a time (exclusive); for several partitions, a " +
				"list"},
		&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "wait for new changes at the end of the log"},
		&cli.Uint64Flag{Name: "count", Aliases: []string{"n"},
			Usage: "stop after `N` events that pass the filter; 0: no limit"},
	}
	flags = slices.Concat(flags, program.FilterFlags(), program.ContentFlags())
	flags = append(flags,
		plainKeysFlag(),
		&cli.BoolFlag{Name: "no-digests", Usage: "don't print digests of filtered changes"},
		&cli.BoolFlag{Name: "digests", Usage: "print digests even with --key"},
		&cli.StringFlag{Name: "format", Aliases: []string{"output", "o"}, Value: "json",
			Usage: "output `FORMAT`: json, debezium, or readable text"},
		&cli.BoolFlag{Name: "heartbeats", Usage: "with --follow, print the position of an idle partition, so that verify can prove the end (not in text)"},
		&cli.DurationFlag{Name: "timeout", DefaultText: "30s, or 0 with --follow", Usage: "give up after no replica has answered for this `TIME`; 0: never"},
		&cli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "don't print warnings on standard error"},
		&cli.BoolFlag{Name: "json", Usage: "print errors and warnings as JSON on standard error"})
	return &cli.Command{
		Name:        "tail",
		Usage:       "print the change events of a namespace",
		UsageText:   "zankv-cdc tail [--nodes HOST:GRPC[,…]] [options]",
		Description: tailDescription,
		Flags:       flags,
		Action:      runTail,
	}
}

func runTail(c *cli.Context) error {
	meter, end := showReading(c)
	defer end()
	var matches tail.Matches
	cfg, p, err := tailConfig(c, &matches)
	if err != nil {
		return err
	}
	cfg.Meter = meter
	p.Cluster = client.Dial(cfg.Feed.Nodes)
	defer p.Cluster.Close()
	var leftOut []string
	if cfg.Partitions, leftOut, err = p.First(c.Context); err != nil {
		return inOneLine(err)
	}
	if len(leftOut) > 0 {
		cfg.Feed.Logger.Warn("these databases are left out; --database chooses one",
			"databases", strings.Join(leftOut, ","))
	}
	if len(p.Numbers) == 0 && !p.Alone { // the user means the whole namespace
		if warning := librariesLeftOut(c.Context, p.Cluster, p.Namespace); warning != "" {
			cfg.Feed.Logger.Warn(warning)
		}
	}
	if p.Follow && p.Grows() {
		cfg.More = p.More
	}
	err = inOneLine(tail.Run(c.Context, c.App.Writer, cfg))
	if missing := matches.Missing(); err == nil && len(missing) > 0 {
		cfg.Feed.Logger.Warn("nothing that was read matches the filter", "filter", strings.Join(missing, " "))
	}
	if err != nil && failure.Of(err).Code == failure.Compacted {
		f := failure.Of(err)
		f.Action = "--from earliest begins with the oldest event left"
		return f
	}
	return err
}

// inOneLine joins the lines of an error that has one for each node.
func inOneLine(err error) error {
	if err == nil || !strings.Contains(err.Error(), "\n") {
		return err
	}
	f := failure.Of(err)
	f.Message = strings.ReplaceAll(f.Message, "\n", "; ")
	return f
}

// tailFormat reads the output format from the options.
func tailFormat(c *cli.Context, p *tail.Finder, matches *tail.Matches) (func() tail.Format, error) {
	if err := tail.CheckFormat(c.String("format")); err != nil {
		return nil, misused(c, "format", err)
	}
	if c.Bool("plain-keys") && c.String("format") != "json" {
		return nil, misused(c, "plain-keys", errors.New("is for the format json"))
	}
	f, err := program.Filter(c)
	if err != nil {
		return nil, err
	}
	keep, err := digests(c, len(f.Keys) == 0)
	if err != nil {
		return nil, err
	}
	var content tail.ContentFilter
	if content.Fields, content.Values, err = program.Content(c); err != nil {
		return nil, err
	}
	format, err := tail.NewFormat(tail.Options{Format: c.String("format"), Filter: f, Content: content, Digests: keep,
		Prefixed: len(p.Numbers) != 1, Namespace: p.Namespace, PlainKeys: c.Bool("plain-keys"), Matches: matches})
	if err != nil {
		return nil, failure.Misuse(fmt.Errorf("tail: %w", err))
	}
	return format, nil
}

func tailConfig(c *cli.Context, matches *tail.Matches) (cfg tail.Config, p tail.Finder, err error) {
	if err := program.NoArguments(c); err != nil {
		return cfg, p, err
	}
	if p, err = tailPlaces(c); err != nil {
		return cfg, p, err
	}
	if cfg.Format, err = tailFormat(c, &p, matches); err != nil {
		return cfg, p, err
	}
	if c.Bool("heartbeats") && !c.Bool("follow") {
		return cfg, p, misused(c, "heartbeats", errors.New("heartbeats need --follow"))
	}
	all, err := addresses(c)
	if err != nil {
		return cfg, p, err
	}
	giveUp := c.Duration("timeout")
	if !c.IsSet("timeout") && !c.Bool("follow") {
		giveUp = 30 * time.Second
	}
	level := slog.LevelWarn
	if c.Bool("quiet") {
		level = slog.LevelError
	}
	var handler slog.Handler = slog.NewTextHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: level})
	if c.Bool("json") {
		handler = slog.NewJSONHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: level})
	}
	cfg.Count, cfg.Heartbeats = c.Uint64("count"), c.Bool("heartbeats")
	cfg.Feed = feed.Config{Nodes: all, Namespace: p.Namespace, Follow: p.Follow, GiveUp: giveUp,
		Logger: slog.New(tail.OncePerNode(handler))}
	return cfg, p, nil
}

// tailPlaces reads the partitions to print, with their beginnings and ends.
func tailPlaces(c *cli.Context) (p tail.Finder, err error) {
	p = tail.Finder{
		Alone: c.IsSet("database"), Follow: c.Bool("follow"), Snapshot: c.Bool("snapshot"), Patient: c.IsSet("timeout"),
	}
	if p.Snapshot && (c.IsSet("from") || c.IsSet("until")) {
		return p, misused(c, "snapshot", errors.New("contradicts --from and --until: the state is the present one"))
	}
	if p.Namespace, p.Databases, err = chosenDatabases(c); err != nil {
		return p, err
	}
	from, until, err := bounds(c, "until")
	if err != nil {
		return p, err
	}
	if p.From, err = tail.ParseDatabasePlaces(from, tail.CheckFrom); err != nil {
		return p, misused(c, "from", err)
	}
	if p.Until, err = tail.ParseDatabasePlaces(until, tail.CheckUntil); err != nil {
		return p, misused(c, "until", err)
	}
	numbers := c.String("partition")
	if !c.IsSet("partition") {
		if numbers = "all"; p.From.IsPosition() || p.Until.IsPosition() {
			numbers = "0"
		}
	}
	if p.Numbers, err = tail.ParseNumbers(numbers); err != nil {
		return p, misused(c, "partition", err)
	}
	if p.Databases != nil && p.Numbers != nil {
		return p, misused(c, "database", errors.New("want one database with --partition or a single position"))
	}
	if err := tail.Fits(p.Numbers, p.From.Of(0), p.Until.Of(0)); err != nil {
		return p, failure.Misuse(fmt.Errorf("tail: %w", err))
	}
	return p, nil
}
