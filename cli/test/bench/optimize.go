package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	turnOptimize = 97
	// optimizePipeline is the number of commands that a writer sends at once. It keeps the CPU busy,
	// so that compaction has to compete for it.
	optimizePipeline = 16
)

// optimizeSection measures what placedriver ctl optimize costs writers.
func optimizeSection(o *Options) Section {
	s := &optimizing{o: o}
	return Section{
		Name: "optimize", About: "3 nodes as processes of their own, 3 replicas, 8 writers; ctl optimize",
		Systems: []System{s}, Prepare: s.fill,
		Measurements: []Measurement{{Name: "optimize", Turn: turnOptimize, Run: s.measure}},
		Rows: []Row{
			{What: "SET/s meanwhile / otherwise", Of: "optimize.during.rps", Over: "optimize.calm.rps", AtLeast: 0.8},
			{What: "all nodes, while clients write, s", Of: "optimize.busy.s"},
			{What: "all nodes, without clients, s", Of: "optimize.idle.s"},
			{What: "stores of all nodes afterwards, MiB", Of: "optimize.disk.mib"},
		},
	}
}

// optimizing is a cluster with a placement driver.
type optimizing struct {
	o *Options
	c *processes.Cluster
}

func (s *optimizing) Name() string { return "zankv, 3 processes and a placement driver" }

func (s *optimizing) Check() error { return built(s.o.Zankv, s.o.binaries().Driver) }

// Version implements System.
func (s *optimizing) Version(ctx context.Context) (string, error) { return version(ctx, s.o.Zankv) }

// Start implements System.
func (s *optimizing) Start(ctx context.Context) (err error) {
	s.c, err = s.o.startCluster(ctx, "optimize", processes.Options{
		Nodes: 3, Partitions: localPartitions, Replicas: 3, Drivers: 1,
	})
	return err
}

// Stop implements System.
func (s *optimizing) Stop() { removeCluster(s.c) }

// write starts writers that go round all keys in a scattered order. Values are random text, which
// costs compression its usual time.
func (s *optimizing) write(ctx context.Context, pipeline int64) (calls *atomic.Int64, stop func() error) {
	const prime = 2_147_483_647
	client := redis.NewClient(&redis.Options{Addr: s.c.Nodes[0].Bound(localNamespace), ReadTimeout: time.Minute})
	values := make([]string, 1<<14)
	for i := range values {
		for len(values[i]) < len(value) {
			values[i] += rand.Text()
		}
	}
	calls, end := eightClients(ctx, func(ctx context.Context, n int64) error {
		_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := n * pipeline; i < (n+1)*pipeline; i++ {
				key := fmt.Sprint("optimize:", i*prime%int64(s.o.Keys))
				p.Set(ctx, key, values[i%int64(len(values))][:len(value)], 0)
			}
			return nil
		})
		return err
	})
	return calls, func() error { return errors.Join(end(), client.Close()) }
}

func (s *optimizing) fill(ctx context.Context) error {
	calls, stop := s.write(ctx, fillPipeline)
	err := wait.Until(ctx, func(context.Context) error {
		if n := calls.Load() * fillPipeline; n < int64(s.o.Keys) {
			return fmt.Errorf("%d keys are written", n)
		}
		return nil
	})
	return errors.Join(err, stop())
}

// optimize runs the command, and returns the size of the stores after it.
func (s *optimizing) optimize(ctx context.Context) (bytes int64, err error) {
	var nodes []struct {
		Done bool
		Job  struct {
			Message string
			Bytes   int64 `json:"disk_bytes_after"`
		}
	}
	if err := s.c.Control(ctx, &nodes, "optimize"); err != nil {
		return 0, err
	}
	for _, n := range nodes {
		if bytes += n.Job.Bytes; !n.Done {
			return 0, fmt.Errorf("a node wasn't optimised: %s", n.Job.Message)
		}
	}
	return bytes, nil
}

func (s *optimizing) measure(ctx context.Context) (Samples, error) {
	calls, stop := s.write(ctx, optimizePipeline)
	var err error
	// rate returns the writes per second during a step, unless an earlier step has failed.
	rate := func(step func() error) (rps, seconds float64) {
		first, began := calls.Load(), time.Now()
		if err == nil {
			err = step()
		}
		seconds = time.Since(began).Seconds()
		return float64(optimizePipeline*(calls.Load()-first)) / seconds, seconds
	}
	var size int64
	calm := func() error { return wait.For(ctx, 3*s.o.Each) }
	optimize := func() (err error) {
		size, err = s.optimize(ctx)
		return err
	}
	rate(calm) // fills the caches and the memtables
	before, _ := rate(calm)
	during, busy := rate(optimize)
	after, _ := rate(calm)
	err = errors.Join(err, stop())
	_, idle := rate(optimize)
	return Samples{
		"optimize.during.rps": during, "optimize.calm.rps": (before + after) / 2,
		"optimize.busy.s": busy, "optimize.idle.s": idle, "optimize.disk.mib": inMiB(size),
	}, err
}
