// Command zankv-bench measures ZanKV against redis-server, Valkey, Kvrocks and etcd on this machine, in one
// run. It prints a table of ratios, with the targets beside them.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/bench"
	"github.com/zankv/zankv/cli/test/bench/etcdload"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), program.StopSignals()...)
	defer stop()
	if err := program.Dispatch(ctx, app(), os.Args); err != nil {
		program.PrintError(os.Stderr, "zankv-bench", err)
		stop()
		os.Exit(1)
	}
}

func app() *cli.App {
	zankv := &cli.StringFlag{Name: "zankv", Value: "bin/zankv", Usage: "`PATH` of the zankv binary"}
	cdc := &cli.StringFlag{Name: "zankv-cdc", Value: "bin/zankv-cdc", Usage: "`PATH` of the zankv-cdc binary"}
	dir := &cli.StringFlag{Name: "dir", Value: ".",
		Usage: "`DIRECTORY` for data during the run, on the disk to measure"}
	return program.Frame(&cli.App{
		Name:  "zankv-bench",
		Usage: "benchmark ZanKV against redis-server, Valkey, Kvrocks and etcd on this machine",
		Flags: []cli.Flag{
			zankv, cdc,
			&cli.StringFlag{Name: "redis-server", Value: "redis-server", Usage: "`PATH` of the redis-server binary"},
			&cli.StringFlag{Name: "redis-benchmark", Value: "redis-benchmark", Usage: "`PATH` of the redis-benchmark binary"},
			&cli.StringFlag{Name: "valkey",
				Usage: "`DIRECTORY` with valkey-server and valkey-benchmark, version 9 or later"},
			&cli.StringFlag{Name: "kvrocks", Usage: "`PATH` of the kvrocks binary"},
			dir,
			&cli.StringFlag{Name: "only",
				Usage: "`SECTIONS` to run, with those that they depend on, separated by commas: " + strings.Join(bench.Sections(), ", ")},
			&cli.StringFlag{Name: "paths",
				Usage: "`PATHS` that the bulk sections measure, separated by commas: " +
					strings.Join(bench.Paths(), ", ")},
			&cli.StringFlag{Name: "base",
				Usage: "`DIRECTORY` with the programs of another build, which the bulk sections measure, too"},
			&cli.IntFlag{Name: "rounds", Value: 3, Usage: "`NUMBER` of times to measure everything"},
			&cli.DurationFlag{Name: "each", Value: 2 * time.Second, Usage: "run each load for this `TIME`"},
			&cli.IntFlag{Name: "keys", Value: 1_000_000, Usage: "`NUMBER` of keys to fill the stores with"},
			&cli.BoolFlag{Name: "quick", Usage: "run one short round with few keys, to see that everything works"},
			&cli.BoolFlag{Name: "json", Usage: "print the figures and all samples as JSON"},
			&cli.BoolFlag{Name: "strict", Usage: "exit with an error if a target is missed"},
		},
		Action: run,
		Commands: []*cli.Command{
			{
				Name:  "soak",
				Usage: "run a cluster under load, and fail if latency, memory or disk usage keeps growing", Action: soak,
				Flags: []cli.Flag{zankv, cdc, dir, &cli.DurationFlag{Name: "lasting", Value: 30 * time.Minute,
					Usage: "run for this `TIME`"}},
			},
			{
				Name:  "compare",
				Usage: "compare the nodes of two builds, which take turns every 100 ms", Action: compare,
				Flags: []cli.Flag{
					zankv, dir,
					&cli.StringFlag{Name: "base", Required: true, Usage: "`DIRECTORY` with the other build's zankv"},
					&cli.StringFlag{Name: "loads", Value: "get,get16,set,set16",
						Usage: "`LOADS` to send, separated by commas; a number is the length of a pipeline"},
					&cli.IntSliceFlag{Name: "replicas", Value: cli.NewIntSlice(1, 3),
						Usage: "`NUMBERS` of replicas, separated by commas"},
					&cli.DurationFlag{Name: "each", Value: 24 * time.Second,
						Usage: "send each load to each build for this `TIME` in all"},
					&cli.IntFlag{Name: "rounds", Value: 3, Usage: "`NUMBER` of times to start new nodes"},
					&cli.IntFlag{Name: "keys", Value: 100_000, Usage: "`NUMBER` of keys"},
				},
			},
			{Name: bench.EtcdMemberCommand, Hidden: true, Action: etcdMember},
		},
	})
}

func run(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o := bench.Options{
		Zankv: c.String("zankv"), ZankvCDC: c.String("zankv-cdc"), RedisServer: c.String("redis-server"), RedisBenchmark: c.String("redis-benchmark"),
		Self: self, Dir: c.String("dir"), Rounds: c.Int("rounds"), Each: c.Duration("each"), Keys: c.Int("keys"),
		Valkey: c.String("valkey"), Kvrocks: c.String("kvrocks"), Base: c.String("base"), Progress: os.Stderr,
	}
	if only := c.String("only"); only != "" {
		o.Only = strings.Split(only, ",")
	}
	if paths := c.String("paths"); paths != "" {
		o.Paths = strings.Split(paths, ",")
	}
	if c.Bool("quick") {
		o.Quick()
	}
	report, err := bench.Run(c.Context, o)
	if err != nil {
		return err
	}
	write := report.WriteTable
	if c.Bool("json") {
		write = report.WriteJSON
	}
	if err := write(os.Stdout); err != nil {
		return err
	}
	if n := report.Misses(); n > 0 && c.Bool("strict") {
		return fmt.Errorf("%d targets missed", n)
	}
	return nil
}

func soak(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	o := bench.Options{Zankv: c.String("zankv"), ZankvCDC: c.String("zankv-cdc"), Dir: c.String("dir"), Progress: os.Stderr}
	return bench.Soak(c.Context, o, c.Duration("lasting"))
}

func compare(c *cli.Context) error {
	if err := program.NoArguments(c); err != nil {
		return err
	}
	o := bench.Options{
		Zankv: c.String("zankv"), Base: c.String("base"), Dir: c.String("dir"),
		Rounds: c.Int("rounds"), Each: c.Duration("each"), Keys: c.Int("keys"),
	}
	which := bench.Comparison{Loads: strings.Split(c.String("loads"), ","), Replicas: c.IntSlice("replicas")}
	return bench.Compare(c.Context, o, which, os.Stdout)
}

func etcdMember(c *cli.Context) error {
	a := c.Args()
	if a.Len() != 4 {
		return fmt.Errorf("%s: want name, directory, client URL and initial cluster", c.Command.Name)
	}
	return etcdload.Serve(c.Context, os.Stdout, a.Get(0), a.Get(1), a.Get(2), a.Get(3))
}
