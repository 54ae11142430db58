package bench

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// The sections that need Valkey.
const durableName, durableTypesName = "valkey", "valkey-types"

// durableSections compare one partition with a Valkey that gives the same promise for a write.
func durableSections(o *Options) []Section {
	valkey3, valkey1 := &valkeyGroup{o: o, replicas: 2}, &valkeyGroup{o: o}
	zankv3, zankv1 := &raftGroup{o: o, nodes: 3}, &raftGroup{o: o, nodes: 1}
	primary, single := valkey3.entrance("valkey3"), valkey1.entrance("valkey1")
	leader, follower, alone := zankv3.entrance("leader", 0), zankv3.entrance("nonleader", 1), zankv1.entrance("alone", 0)

	basic := Section{
		Name: durableName, About: "one partition against Valkey, 50 clients",
		Systems: []System{valkey3, valkey1, zankv3, zankv1},
		Prepare: func(ctx context.Context) error {
			if err := fillAll(primary.route(), single.route(), leader.route(), alone.route())(ctx); err != nil {
				return err
			}
			return rested(ctx, slices.Concat(primary.pids(), leader.pids(), alone.pids())...)
		},
	}
	set, get := durableSet, durableGet
	basic.compare("3 replicas, at the leader", set, leader, primary, aims{1.2, 1.1}, aims{1.1, 1.3})
	basic.compare("through a node that doesn't lead", set, follower, primary, aims{0.9, 0.9}, aims{})
	basic.compare("1 replica", set, alone, single, aims{0.8, 0.6}, aims{})
	basic.compare("at the leader", get, leader, primary, aims{1.25, 1}, aims{})
	basic.compareClients(leader, primary)
	basic.compare("through a node that doesn't lead", get, follower, primary, aims{0.9, 0.8}, aims{})

	types := Section{
		Name: durableTypesName, About: "other writes with three copies and with one, against Valkey",
		Systems: []System{valkey3, valkey1, zankv3, zankv1},
	}
	for _, op := range []operation{
		{"HSET", 1, []string{"HSET", "hash:" + randomInt, "field", value[len(randomInt):] + randomInt}}, // else it changes nothing
		{"ZADD", 1, []string{"ZADD", "zset", randomInt, randomInt}},
		{"LPUSH", 1, []string{"LPUSH", "list:" + randomInt, value}},
		{"SET of 4 KiB", 10, []string{"SET", "large:" + randomInt, noise(4 << 10)}},
	} {
		types.compare("at the leader", op, leader, primary, aims{}, aims{})
		types.compare("1 replica", op, alone, single, aims{}, aims{})
	}
	return []Section{basic, types}
}

// randomInt becomes a random number below Options.Keys, divided by operation.fewer.
const randomInt = "__rand_int__"

// operation is the command that a load repeats.
type operation struct {
	name  string
	fewer int
	words []string
}

var (
	durableSet = operation{"SET", 1, []string{"SET", "key:" + randomInt, value}}
	durableGet = operation{"GET", 1, []string{"GET", "key:" + randomInt}}
)

// aims has a ratio for each of durablePipelines; 0 for none.
type aims [2]float64

var durablePipelines = [2]int{1, 16}

// compare adds the rows for an operation at two entrances, and the measurements that the section lacks.
func (s *Section) compare(where string, op operation, ours, theirs *entrance, rate, cpu aims) {
	for i, pipeline := range durablePipelines {
		of, over := ours.measurement(op, pipeline), theirs.measurement(op, pipeline)
		s.addOnce(over, of)
		what := fmt.Sprintf("%s, %s, pipeline %d, /s", op.name, where, pipeline)
		s.Rows = append(s.Rows,
			Row{What: what, Of: of.Name + ".rps", Over: over.Name + ".rps", AtLeast: rate[i]},
			Row{What: "  CPU time of all servers, µs", Of: of.Name + ".us", Over: over.Name + ".us", AtMost: cpu[i]},
			// Valkey has none: valkey-benchmark stops its clock at a pipeline's first reply, before WAITAOF's.
			Row{What: "  99th percentile, ms", Of: of.Name + ".p99ms"})
	}
}

// compareClients repeats GET with other load generators. valkey-benchmark and redis-benchmark have one thread,
// and the Go client has one for each core.
func (s *Section) compareClients(ours, theirs *entrance) {
	ourRoute, theirRoute := ours.route(), theirs.route()
	for _, pipeline := range durablePipelines {
		row := func(client string, of, over Measurement) Row {
			s.addOnce(over, of)
			what := fmt.Sprintf("GET, at the leader, by %s, pipeline %d, /s", client, pipeline)
			return Row{What: what, Of: of.Name + ".rps", Over: over.Name + ".rps"}
		}
		l := load{"GET", durableClients, pipeline}
		of, over := ours.goClient(pipeline), theirs.goClient(pipeline)
		s.Rows = append(s.Rows, row("redis-benchmark", ourRoute.measurement(l), theirRoute.measurement(l)),
			row("a Go client", of, over),
			Row{What: "  CPU time of all servers, µs", Of: of.Name + ".us", Over: over.Name + ".us"})
	}
}

// goClient measures GET with package keyload.
func (e *entrance) goClient(pipeline int) Measurement {
	name := fmt.Sprintf("%s.go-get.p%d", e.name, pipeline)
	data := keyload.Data{Keys: e.o.Keys, ValueBytes: len(value)}
	load := keyload.Load{Data: data, Clients: durableClients, Pipeline: pipeline, Duration: e.o.Each}
	return Measurement{Name: name, Turn: turnDurable, Run: func(ctx context.Context) (Samples, error) {
		port, err := e.port(ctx)
		if err != nil {
			return nil, err
		}
		return loadSamples(ctx, name, load.Run, "127.0.0.1:"+strconv.Itoa(port), e.pids()...)
	}}
}

// entrance is the port at which valkey-benchmark loads a group of servers.
type entrance struct {
	o    *Options
	name string
	port func(context.Context) (int, error) // asked before each load, because leaders move
	pids func() []int
	// afterWrites is a command that ends each pipeline of writes. It doesn't count as a request.
	afterWrites []string
}

// route returns the way to fill the servers.
func (e *entrance) route() *redisRoute {
	targets := func(ctx context.Context) ([]target, error) {
		port, err := e.port(ctx)
		return []target{{port: port, key: "key:" + randomInt}}, err
	}
	return &redisRoute{o: e.o, name: e.name, targets: targets, alive: func() error { return nil },
		rate: map[load]float64{}}
}

const durableClients = 50

// seconds returns the duration of a load. It isn't a number of requests, because Valkey may answer the last
// WAITAOF a second late, when a replica reports unasked.
func (e *entrance) seconds() int { return int(math.Ceil(e.o.Each.Seconds())) }

// arguments returns those of valkey-benchmark, and the share of requests among all commands.
func (e *entrance) arguments(op operation, pipeline int) (args []string, share float64) {
	words, commands := append([]string{strconv.Itoa(pipeline)}, op.words...), pipeline
	if e.afterWrites != nil && op.words[0] != "GET" {
		words, commands = slices.Concat(words, []string{";"}, e.afterWrites), pipeline+1
	}
	return append([]string{
		"-c", strconv.Itoa(durableClients), "-r", strconv.Itoa(max(e.o.Keys/op.fewer, 1)),
		"--duration", strconv.Itoa(e.seconds()), "--csv", "--precision", "3", "--",
	}, words...), float64(pipeline) / float64(commands)
}

func (e *entrance) run(ctx context.Context, op operation, pipeline int) (result, error) {
	port, err := e.port(ctx)
	if err != nil {
		return result{}, err
	}
	args, share := e.arguments(op, pipeline)
	out, err := processes.Output(ctx, e.o.valkey("benchmark"), append([]string{"-p", strconv.Itoa(port)}, args...)...)
	if err != nil {
		return result{}, err
	}
	r, err := parseBenchmark(out)
	r.rps *= share
	return r, err
}

// measurement runs one load. Its CPU time includes the compactions that follow.
func (e *entrance) measurement(op operation, pipeline int) Measurement {
	name := fmt.Sprintf("%s.%s.p%d", e.name, strings.ToLower(strings.ReplaceAll(op.name, " ", "-")), pipeline)
	return Measurement{Name: name, Turn: turnDurable, Run: func(ctx context.Context) (Samples, error) {
		var r result
		usPerSecond, err := microseconds(e.seconds(), func() (err error) {
			if r, err = e.run(ctx, op, pipeline); err != nil {
				return err
			}
			return rested(ctx, e.pids()...)
		}, e.pids()...)
		return Samples{name + ".rps": r.rps, name + ".us": usPerSecond / r.rps, name + ".p99ms": r.p99 / 1000}, err
	}}
}

// raftGroup is one partition with a replica on each node. Each node is a process.
type raftGroup struct {
	o         *Options
	nodes     int
	configure processes.Configure     // may be nil
	id        string                  // of the cluster; may be empty
	wrap      func(node int) []string // as in processes.Options
	cluster   *processes.Cluster
}

func (g *raftGroup) Name() string {
	return fmt.Sprintf("zankv, %d nodes as processes, 1 partition", g.nodes)
}
func (g *raftGroup) Check() error { return built(g.o.Zankv) }
func (g *raftGroup) Stop()        { removeCluster(g.cluster) }

func (g *raftGroup) Version(ctx context.Context) (string, error) { return version(ctx, g.o.Zankv) }

func (g *raftGroup) Start(ctx context.Context) error {
	return within(ctx, startLimit, func(ctx context.Context) (err error) {
		g.cluster, err = g.o.startCluster(ctx, "group", processes.Options{
			Nodes: g.nodes, Partitions: 1, Replicas: g.nodes, Configure: g.configure, ClusterID: g.id, Wrap: g.wrap,
		})
		return err
	})
}

// serving describes the first node.
func (g *raftGroup) serving() serving {
	n := g.cluster.Nodes[0]
	return serving{n.Process, n.Bound(localNamespace), g.cluster.Dir}
}

// entrance returns the namespace's port of the node that comes so many places after the leader.
func (g *raftGroup) entrance(name string, after int) *entrance {
	e := &entrance{o: g.o, name: name}
	e.port = func(ctx context.Context) (int, error) {
		leader, err := g.cluster.Leader(ctx, 0)
		if err != nil {
			return 0, err
		}
		return g.cluster.Nodes[(leader+after)%g.nodes].Config.NamespacePorts[localNamespace], nil
	}
	e.pids = func() (all []int) {
		for _, n := range g.cluster.Nodes {
			all = append(all, n.PID())
		}
		return all
	}
	return e
}
