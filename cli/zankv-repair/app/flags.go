package app

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/conflict"
)

func jsonFlag() cli.Flag {
	return &cli.BoolFlag{Name: "json", Usage: "print results as JSON, and errors as JSON on standard error"}
}

func timeoutFlag(d time.Duration) cli.Flag {
	return &cli.DurationFlag{Name: "timeout", Value: d, Usage: "give up after this `TIME`; 0: never"}
}

func passwordFlag() cli.Flag {
	return &cli.StringFlag{Name: "password", EnvVars: []string{"ZANKV_PASSWORD"},
		Usage: "the namespace's `PASSWORD`, if it has one"}
}

func nodesFlag(name, usage string) cli.Flag { return &cli.StringFlag{Name: name, Usage: usage} }

// clusterFlag returns --nodes, the cluster that a command works on.
func clusterFlag(value, of string) cli.Flag {
	f := namedClusterFlag(of)
	f.Value, f.EnvVars = value, []string{program.NodesEnv}
	return f
}

// namedClusterFlag is clusterFlag for a command on two clusters, where the environment may mean the other one.
func namedClusterFlag(of string) *cli.StringFlag {
	return &cli.StringFlag{Name: "nodes", Aliases: []string{"cluster"}, Usage: "`HOST:GRPC[,…]` of " + of}
}

func kafkaFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "kafka", DefaultText: "that of the link's consumer, if it has no login",
		Usage: "`URI` with which this machine reads the topic of a link through Kafka; separate several with " +
			"spaces"}
}

// kafkaURIs returns the URIs in --kafka.
func kafkaURIs(c *cli.Context) ([]string, error) {
	all := strings.Fields(strings.Join(c.StringSlice("kafka"), " "))
	for _, uri := range all {
		path, _, _ := strings.Cut(uri, "?")
		if rest, ok := strings.CutPrefix(path, "kafka://"); !ok || !strings.Contains(rest, "/") {
			return nil, misused(c, "kafka", errors.New("want kafka://BROKER/TOPIC"))
		}
	}
	return all, nil
}

// dial returns a client of the cluster at the addresses in a flag.
func dial(c *cli.Context, flag string) (*client.Cluster, error) {
	all, err := addresses(c, flag)
	if err != nil {
		return nil, err
	}
	return client.Dial(all), nil
}

// addresses returns the addresses in a flag, of which there must be one.
func addresses(c *cli.Context, flag string) ([]string, error) {
	all := clusterclient.Addresses(c.String(flag))
	if len(all) == 0 {
		return nil, failure.Misuse(fmt.Errorf(
			"%s: --%s is missing: name at least one node's gRPC address, as 127.0.0.1:12382", c.Command.Name, flag))
	}
	return all, nil
}

// misused returns an error that names the command, its wrong option and the reason.
func misused(c *cli.Context, flag string, err error) error {
	return failure.Misuse(fmt.Errorf("%s: --%s: %w", c.Command.Name, flag, err))
}

func filterFlags() []cli.Flag {
	return []cli.Flag{
		program.TablesFlag(),
		&cli.StringSliceFlag{Name: "key", Usage: "only keys that match one of these `PATTERNS`, in the syntax of KEYS, separated by commas (a comma within one: \\,); may be repeated"},
		&cli.StringSliceFlag{Name: "reason", Usage: "only these `REASONS`: " + strings.Join(reasons(), ", ") + "; may be repeated"},
		&cli.StringSliceFlag{Name: "source", Usage: "only changes from these clusters: `IDS`, separated by commas; may be repeated"},
		&cli.StringFlag{Name: "since", Usage: "only conflicts decided from this `TIME` on: 2026-11-22T10:00:00Z, 2026-11-22 (UTC), or an age such as 90m"},
		&cli.StringFlag{Name: "until", Usage: "only conflicts decided up to this `TIME`"},
		&cli.StringFlag{Name: "partition", Usage: "only these partitions: `NUMBERS`, separated by commas"},
		&cli.BoolFlag{Name: "diverged", Usage: "diverged keys instead of single conflicts"},
	}
}

func reasons() []string {
	var all []string
	for _, r := range conflict.Reasons() {
		all = append(all, r.String())
	}
	return all
}

// filtered reports whether a flag excludes rows. --diverged doesn't count.
func filtered(c *cli.Context) bool {
	return slices.ContainsFunc([]string{"table", "key", "reason", "source", "since", "until", "partition"}, c.IsSet)
}

// filter reads the filter from the options, except for --partition.
func filter(c *cli.Context) (*replaypb.Filter, error) {
	tables, err := program.Tables(c, "table")
	if err != nil {
		return nil, err
	}
	f := &replaypb.Filter{
		Tables: tables, Keys: program.List(c.StringSlice("key"), true),
		Reasons: program.List(c.StringSlice("reason"), false),
		Sources: program.List(c.StringSlice("source"), false), Diverged: c.Bool("diverged"),
	}
	for flag, values := range map[string][]string{"table": f.Tables, "key": f.Keys, "reason": f.Reasons, "source": f.Sources} {
		if c.IsSet(flag) && len(values) == 0 {
			return nil, misused(c, flag, errors.New("names nothing"))
		}
	}
	for _, r := range f.Reasons {
		if !slices.Contains(reasons(), r) {
			return nil, misused(c, "reason", fmt.Errorf("%q is none of %s", r, strings.Join(reasons(), ", ")))
		}
	}
	if f.Since, err = utcTime(c, "since", program.Start); err != nil {
		return nil, err
	}
	f.Until, err = utcTime(c, "until", program.Moment)
	return f, err
}

// partitions returns the partitions in --partition, or all if it isn't set.
func partitions(c *cli.Context, all []*replaypb.Partition) ([]uint32, error) {
	var numbers []uint32
	for _, p := range all {
		numbers = append(numbers, p.Number)
	}
	slices.Sort(numbers)
	if !c.IsSet("partition") {
		return numbers, nil
	}
	var named []uint32
	for _, s := range program.List([]string{c.String("partition")}, false) {
		n, err := strconv.ParseUint(s, 10, 32)
		if err != nil || !slices.Contains(numbers, uint32(n)) {
			return nil, misused(c, "partition", fmt.Errorf("there is no partition %q: the namespace has %d, from 0", s, len(numbers)))
		}
		named = append(named, uint32(n))
	}
	if len(named) == 0 {
		return nil, misused(c, "partition", errors.New("names nothing"))
	}
	slices.Sort(named)
	return slices.Compact(named), nil
}
