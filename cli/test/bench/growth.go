package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// growthName is a section that needs Valkey.
const growthName = "growth"

// growthSection lets a namespace of one partition grow to two. Valkey moves the same half of the keys to a second primary.
func growthSection(o *Options, far *farLine) Section {
	s := Section{
		Name: growthName, About: "1 partition grows to 2 on 3 nodes while 8 clients write, with a tenth and ten times --keys",
		Systems: []System{growing{o}},
	}
	for _, size := range []string{"small", "large"} {
		name, keys := "growth."+size, map[string]int{"small": o.Keys / 10, "large": 10 * o.Keys}[size]
		s.Measurements = append(s.Measurements, Measurement{
			Name: name, Turn: turnMove, Longer: 30 * time.Minute,
			Run: func(ctx context.Context) (Samples, error) { return growing{o}.measure(ctx, name, keys) },
		})
		s.Rows = append(s.Rows,
			Row{What: size + ": longest pause of a client, s", Of: name + ".pause.s", AtMost: 2},
			Row{What: size + ": seconds / Valkey's slot migration", Of: name + ".s", Over: name + ".valkey.s"},
			Row{What: size + ": a node's highest memory, MiB", Of: name + ".mib"})
	}
	s.Rows = append(s.Rows, Row{
		What: "large: writes/s meanwhile / before", Of: "growth.large.during", Over: "growth.large.before", AtLeast: 0.7,
	})
	if processes.CheckLine() == nil {
		s.Systems = append(s.Systems, far)
		s.Measurements = append(s.Measurements, far.measurement("growth.far", valueSizes[0], longLine, growUnderLink))
		s.Rows = append(s.Rows, Row{
			What: "one node, a link of 100 ms: longest pause of a client, s", Of: "growth.far.pause.s", AtMost: 2,
		})
	}
	return s
}

// growing starts new servers for each measurement, because a growth can't be undone.
type growing struct{ o *Options }

func (g growing) Name() string {
	return "zankv, 3 processes and a placement driver; valkey-server, 2 primaries"
}

// Check implements System.
func (g growing) Check() error {
	return errors.Join(built(g.o.Zankv, g.o.binaries().Driver), (&valkeyGroup{o: g.o}).Check())
}

// Version implements System.
func (g growing) Version(ctx context.Context) (string, error) {
	return (&valkeyGroup{o: g.o}).Version(ctx)
}

// Start implements System.
func (growing) Start(context.Context) error { return nil }

// Stop implements System.
func (growing) Stop() {}

func fillPort(ctx context.Context, port, keys int) error {
	group, ctx := errgroup.WithContext(ctx)
	for i := range fillClients {
		to := target{port: port, key: "key:__rand_int__"}
		group.Go(func() error { return fillKeys(ctx, to, keys*i/fillClients, keys*(i+1)/fillClients) })
	}
	return group.Wait()
}

func (g growing) measure(ctx context.Context, name string, keys int) (Samples, error) {
	migration, err := g.migrate(ctx, keys)
	if err != nil {
		return nil, fmt.Errorf("slot migration: %w", err)
	}
	c, err := g.o.startCluster(ctx, "growth", processes.Options{Nodes: 3, Partitions: 1, Replicas: 3, Drivers: 1})
	defer removeCluster(c)
	if err != nil {
		return nil, err
	}
	leader, err := c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	node := c.Nodes[leader]
	_, text, _ := strings.Cut(node.Bound(localNamespace), ":")
	port, _ := strconv.Atoi(text) // an address of ours
	if err := errors.Join(fillPort(ctx, port, keys), settle(ctx, node)); err != nil {
		return nil, err
	}
	connect := func(number int) *redis.Client {
		return redis.NewClient(&redis.Options{Addr: c.Nodes[number%len(c.Nodes)].Bound(localNamespace), MaxRetries: -1})
	}
	before, err := writeDuring(ctx, connect, func() error { return wait.For(ctx, 5*g.o.Each) })
	if err != nil {
		return nil, err
	}
	var during written
	memory, err := node.MemoryDuring(func() (err error) {
		during, err = writeDuring(ctx, connect, func() error {
			_, err := processes.Output(ctx, c.Driver, "ctl", "namespace", "grow", localNamespace, "--partitions", "2",
				"--driver", c.Drivers[0].Address)
			return err
		})
		return err
	})
	return Samples{
		name + ".valkey.s": migration, name + ".s": during.seconds, name + ".pause.s": during.pause.Seconds(),
		name + ".before": before.rate(), name + ".during": during.rate(), name + ".mib": inMiB(memory.Resident),
	}, err
}

// written is what the clients have got in some seconds. pause is the longest wait for a reply.
type written struct {
	seconds float64
	writes  int
	pause   time.Duration
}

func (w written) rate() float64 { return float64(w.writes) / w.seconds }

// writeDuring has clients write until do returns. No write may fail.
func writeDuring(ctx context.Context, connect func(int) *redis.Client, do func() error) (w written, err error) {
	writing, stop := context.WithCancel(ctx)
	var mu sync.Mutex
	var clients errgroup.Group
	began := time.Now()
	for number := range moveWriters {
		clients.Go(func() error {
			client := connect(number)
			defer func() { _ = client.Close() }()
			for i := 0; writing.Err() == nil; i++ {
				sent := time.Now()
				if err := client.Set(ctx, fmt.Sprintf("writer:%d:%d", number, i%1000), value, 0).Err(); err != nil {
					return err
				}
				mu.Lock()
				w.writes, w.pause = w.writes+1, max(w.pause, time.Since(sent))
				mu.Unlock()
			}
			return nil
		})
	}
	err = do()
	stop()
	err = errors.Join(err, clients.Wait())
	w.seconds = time.Since(began).Seconds()
	return w, err
}

// migrate returns the seconds in which Valkey moves half of the slots, atomically. It has no replicas, no
// append-only file and no writers.
func (g growing) migrate(ctx context.Context, keys int) (seconds float64, err error) {
	var servers [2]*processes.Redis
	var clients [2]*redis.Client
	var bus [2]int
	for i := range servers {
		dir, err := os.MkdirTemp(g.o.Dir, "valkey-")
		if err == nil {
			bus[i], err = freeport.Range(1)
		}
		if err == nil {
			servers[i], err = processes.StartRedis(ctx, g.o.valkey("server"), dir,
				"--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus[i]))
		}
		if err != nil {
			return 0, err
		}
		defer servers[i].Kill()
		clients[i] = redis.NewClient(&redis.Options{Addr: servers[i].Addr(), ReadTimeout: time.Minute})
		defer func() { _ = clients[i].Close() }()
	}
	from, to := clients[0], clients[1]
	id, err := to.Do(ctx, "CLUSTER", "MYID").Text()
	if err = errors.Join(err, from.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", 0, 16383).Err(),
		from.Do(ctx, "CLUSTER", "MEET", "127.0.0.1", servers[1].Port, bus[1]).Err()); err != nil {
		return 0, err
	}
	await := func(c *redis.Client, about, text string) error {
		for {
			got, err := c.Do(ctx, "CLUSTER", about).Text()
			if err != nil || strings.Contains(got, text) {
				return err
			}
			if err := wait.For(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(await(from, "INFO", "state:ok"), await(to, "INFO", "state:ok"), await(from, "NODES", id),
		fillPort(ctx, servers[0].Port, keys)); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := from.Do(ctx, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 8192, 16383, "NODE", id).Err(); err != nil {
		return 0, err
	}
	err = await(from, "NODES", " 8192-16383")
	return time.Since(began).Seconds(), err
}
