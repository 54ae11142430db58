package bench

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	manyKeysName = "many-keys"
	// manyKeysFactor makes 100,000,000 keys of the default --keys.
	manyKeysFactor    = 100
	manyKeysMemoryMiB = 2048
	// spaceLimit ends the wait for the space of flushed keys. Its row is a miss by then.
	spaceLimit = time.Minute
)

// operatorStep is something that an operator does with a full node.
type operatorStep struct {
	// name is the sample of the step's figure.
	name, what string
	atMost     float64
	// alone says that no client runs beside the step.
	alone bool
	run   func(*fullNode, context.Context) (figure float64, err error)
}

// operatorSteps run in this order. The last ones remove the data.
var operatorSteps = []operatorStep{
	{name: "load", what: "load in ascending order, s", alone: true, run: timed(time.Second, (*fullNode).load)},
	{name: "loaded", what: "  the node's peak memory, MiB", alone: true, run: (*fullNode).peakMiB},
	{name: "stored", what: "  its store, MiB", alone: true, run: (*fullNode).storeMiB},
	{name: "dbsize", what: "DBSIZE, ms", run: timed(time.Millisecond, (*fullNode).count)},
	commandStep("info", "INFO keyspace"),
	commandStep("random", "RANDOMKEY"),
	commandStep("scan", "SCAN 0 MATCH prefix*"),
	commandStep("keys", "KEYS prefix*"),
	commandStep("none", "SCAN 0 MATCH *none*"),
	loadStep("get", "GET", keyload.Load{}),
	loadStep("absent", "GET of absent keys", keyload.Load{Absent: true}),
	loadStep("set", "SET", keyload.Load{Write: true}),
	{name: "restart", what: "kill and start, s", alone: true, run: timed(time.Second, (*fullNode).restart)},
	{name: "doctor", what: "zankv-cdc doctor, ms", run: timed(time.Millisecond, (*fullNode).doctor)},
	{name: "health", what: "placedriver ctl health, ms", run: timed(time.Millisecond, (*fullNode).health)},
	{name: "replica", what: "a second replica, not throttled, s", run: timed(time.Second, (*fullNode).replicate)},
	commandStep("flush", "FLUSHDB"),
	{name: "space", what: "its space returns, s", atMost: 30, run: timed(time.Second, (*fullNode).awaitSpace)},
}

// manyKeysSection looks for costs that grow with the data. Its cluster runs only while it is measured.
func manyKeysSection(o *Options) Section {
	s := Section{
		Name:  manyKeysName,
		About: "an operator's steps with 100 × --keys keys of 16 + 60 B, in one partition, on nodes with 2 GiB",
		Measurements: []Measurement{{
			Name: manyKeysName, Turn: turnCold, Longer: time.Hour,
			Run: func(ctx context.Context) (Samples, error) { return measureManyKeys(ctx, o) },
		}},
	}
	for _, step := range operatorSteps {
		name := manyKeysName + "." + step.name
		s.Rows = append(s.Rows, Row{What: step.what, Of: name, AtMost: step.atMost})
		if !step.alone {
			s.Rows = append(s.Rows, Row{What: "  a client's longest wait, ms", Of: name + ".wait", AtMost: 1000})
		}
	}
	s.Rows = append(s.Rows,
		Row{What: "a node's peak memory in all steps, MiB", Of: manyKeysName + ".memory", AtMost: manyKeysMemoryMiB})
	return s
}

func measureManyKeys(ctx context.Context, o *Options) (Samples, error) {
	c, err := o.startCluster(ctx, manyKeysName, processes.Options{
		Nodes: 1, Partitions: 1, Replicas: 1, Drivers: 1,
		Configure: func(_ int, c *config.Config) {
			c.MemoryBytes, c.WALMaxDiskBytes, c.RsyncLimit = manyKeysMemoryMiB<<20, 4<<30, 0
		},
	})
	if err != nil {
		return nil, err
	}
	defer removeCluster(c)
	if err := c.Drivers[0].AwaitOutput(ctx, "this placement driver leads"); err != nil {
		return nil, err
	}
	n := &fullNode{o: o, c: c, data: keyload.Data{Keys: manyKeysFactor * o.Keys, ValueBytes: 60}}
	samples := Samples{}
	for _, step := range operatorSteps {
		o.say("%s: %s", manyKeysName, strings.TrimSpace(step.what))
		if err := n.take(ctx, step, samples); err != nil {
			return nil, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	named := Samples{}
	named.addBelow(manyKeysName, samples)
	return named, nil
}

// timed returns a step whose figure is its duration.
func timed(
	unit time.Duration, do func(*fullNode, context.Context) error,
) func(*fullNode, context.Context) (float64, error) {
	return func(n *fullNode, ctx context.Context) (float64, error) {
		began := time.Now()
		err := do(n, ctx)
		return float64(time.Since(began)) / float64(unit), err
	}
}

// commandStep sends one command. The word "prefix*" stands for a pattern that ten keys in the middle match.
func commandStep(name, line string) operatorStep {
	send := func(n *fullNode, ctx context.Context) error {
		middle := keyload.Name(n.data.Keys / 2)
		var args []any
		for word := range strings.FieldsSeq(strings.Replace(line, "prefix", middle[:len(middle)-1], 1)) {
			args = append(args, word)
		}
		client := n.connect(ctx)
		defer func() { _ = client.Close() }()
		return client.Do(ctx, args...).Err()
	}
	return operatorStep{name: name, what: line + ", ms", run: timed(time.Millisecond, send)}
}

// loadStep has one client send long pipelines with random keys: for 8 s with the default --each.
func loadStep(name, what string, l keyload.Load) operatorStep {
	run := func(n *fullNode, ctx context.Context) (float64, error) {
		l := l
		l.Data, l.Clients, l.Pipeline, l.Duration = n.data, 1, 200, 4*n.o.Each
		r, err := l.Run(ctx, n.addr())
		return r.PerSecond, err
	}
	return operatorStep{name: name, what: what + ", 1 client, pipeline 200, /s", run: run}
}
