package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/bench/paired"
)

// pairedTurn is many times as long as a reply takes, and shorter than most changes of a machine's
// speed.
const pairedTurn = 100 * time.Millisecond

// Comparison says which loads Compare sends.
type Comparison struct {
	// Loads are "get" or "set", followed by the length of a pipeline unless that is 1: "get16".
	Loads []string
	// Replicas has the numbers of nodes to run the loads on. Each node has the one partition.
	Replicas []int
}

// Compare measures the nodes of Options.Zankv against those in Options.Base, and writes a line for
// each load. Options.Each is the sum of one build's turns. They are divided among Options.Rounds
// sets of new nodes, so that no single process's luck decides the result.
func Compare(ctx context.Context, o Options, c Comparison, w io.Writer) (err error) {
	loads, err := c.check(&o)
	if err != nil {
		return err
	}
	if o.Dir, err = os.MkdirTemp(o.Dir, "zankv-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	_, _ = fmt.Fprintf(w, "%-8s %8s %8s %8s %6s  %-13s %14s %6s\n",
		"load", "replicas", "ours/s", "base/s", "ratio", "95 % interval", "CPU µs", "ratio")
	builds := newBuilds(&o)
	for _, replicas := range c.Replicas {
		tallies := make([]pairedTally, len(loads))
		for range o.Rounds {
			if err := compareOnce(ctx, builds, replicas, loads, tallies); err != nil {
				return cmp.Or(ctx.Err(), err)
			}
		}
		for i, t := range tallies {
			if _, err := fmt.Fprintf(w, "%-8s %8d %s\n", c.Loads[i], replicas, t.String()); err != nil {
				return err
			}
		}
	}
	return nil
}

// check returns the load of one turn for each name.
func (c Comparison) check(o *Options) (loads []keyload.Load, err error) {
	if o.Rounds < 1 || o.Keys < 1 || slices.ContainsFunc(c.Replicas, func(n int) bool { return n < 1 }) {
		return nil, errors.New("the numbers of rounds, keys and replicas must be at least 1")
	}
	if o.Rounds*o.pairsInRound() < paired.MinPairs {
		return nil, fmt.Errorf("%s for each load gives fewer than %d pairs of turns", o.Each, paired.MinPairs)
	}
	for _, name := range c.Loads {
		command := strings.TrimRight(name, "0123456789")
		pipeline, _ := strconv.Atoi(cmp.Or(name[len(command):], "1"))
		if command != "get" && command != "set" || pipeline < 1 || pipeline > 1000 {
			return nil, fmt.Errorf("no load %q: want get or set, or get16 for pipelines of 16, up to 1000", name)
		}
		loads = append(loads, keyload.Load{
			Data:  keyload.Data{Keys: o.Keys, ValueBytes: len(value)},
			Write: command == "set", Clients: durableClients, Pipeline: pipeline, Duration: pairedTurn,
		})
	}
	return loads, built(o.Zankv, filepath.Join(o.Base, "zankv"))
}

func (o *Options) pairsInRound() int { return int(o.Each/pairedTurn) / o.Rounds }

// pairedTally sums up one load. In its arrays, our build comes before the base.
type pairedTally struct {
	pairs         []paired.Pair
	commands, cpu [2]float64 // cpu is in seconds
}

func (t *pairedTally) String() string {
	var ours, base []float64
	for _, p := range t.pairs {
		ours, base = append(ours, p.Ours), append(base, p.Base)
	}
	r, ourCPU, baseCPU := paired.Compare(t.pairs), 1e6*t.cpu[0]/t.commands[0], 1e6*t.cpu[1]/t.commands[1]
	return fmt.Sprintf("%8s %8s %6.3f  %.3f – %.3f %14s %6.3f", number(median(ours)), number(median(base)),
		r.Mean, r.Low, r.High, number(ourCPU)+"/"+number(baseCPU), ourCPU/baseCPU)
}

// compareOnce starts and fills the nodes of both builds, and adds each load's turns to its tally.
func compareOnce(ctx context.Context, b *builds, replicas int, loads []keyload.Load, tallies []pairedTally) error {
	var leaders [2]*entrance
	for _, each := range b.nextOrder() {
		g := &raftGroup{o: each.o, nodes: replicas}
		defer g.Stop()
		if err := g.Start(ctx); err != nil {
			return err
		}
		if err := loads[0].Fill(ctx, g.serving().addr); err != nil {
			return err
		}
		leaders[slices.Index(b.all, each)] = g.entrance(each.name, 0)
	}
	for i, load := range loads {
		err := within(ctx, measureLimit+20*leaders[0].o.Each, func(ctx context.Context) error {
			return tallies[i].add(ctx, leaders, load)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// add runs one round of a load. Its connections stay open until ctx ends.
func (t *pairedTally) add(ctx context.Context, leaders [2]*entrance, load keyload.Load) error {
	var turns [2]paired.Turn
	for side, e := range leaders {
		port, err := e.port(ctx)
		if err != nil {
			return err
		}
		run, err := load.Connect(ctx, "127.0.0.1:"+strconv.Itoa(port))
		for warmUp := 3; warmUp > 0 && err == nil; warmUp-- { // the buffers and the heap grow at first
			_, err = run()
		}
		if err != nil {
			return err
		}
		turns[side] = func() (float64, error) {
			r, err := run()
			t.commands[side] += float64(r.Commands)
			return r.PerSecond, err
		}
	}
	if err := t.addCPU(ctx, leaders, -1); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(rand.Uint64(), 0))
	pairs, err := paired.Take(leaders[0].o.pairsInRound(), random, turns[0], turns[1])
	t.pairs = append(t.pairs, pairs...)
	return cmp.Or(err, t.addCPU(ctx, leaders, 1))
}

// addCPU adds or subtracts the CPU time of all nodes so far. It waits until they are idle, because
// flushes and compactions outlast the turns that cause them.
func (t *pairedTally) addCPU(ctx context.Context, leaders [2]*entrance, sign float64) error {
	if err := rested(ctx, slices.Concat(leaders[0].pids(), leaders[1].pids())...); err != nil {
		return err
	}
	for side, e := range leaders {
		seconds, err := processorTime(e.pids()...)
		if err != nil {
			return err
		}
		t.cpu[side] += sign * seconds
	}
	return nil
}
