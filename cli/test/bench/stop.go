package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// stopSection measures for how long clients can't write when a node ends.
func stopSection(o *Options) Section {
	s := &stopping{o: o}
	return Section{
		Name: "stop", About: "3 nodes as processes of their own, 3 replicas, 8 writers; one node ends", Systems: []System{s},
		Measurements: []Measurement{{Name: "kill", Turn: turnStop, Run: s.kill}, {Name: "stop", Turn: turnStop, Run: s.stop}},
		Rows: []Row{
			{What: "kill -9 of a leader until the partition's next write, ms", Of: "kill.next.ms", AtMost: 1200},
			{What: "planned stop: longest interruption of writes, ms", Of: "stop.away.ms", AtMost: 100},
			{What: "leaderships return: longest interruption of writes, ms", Of: "stop.back.ms", AtMost: 100},
			{What: "for comparison: longest write while nothing happens, ms", Of: "stop.calm.ms"},
			{What: "errors that clients got", Of: "stop.errors", AtMost: 0.5}, // 0 would mean no target
		},
	}
}

// stopping is a cluster whose nodes can be stopped one by one.
type stopping struct {
	o *Options
	c *processes.Cluster
}

func (s *stopping) Name() string { return "zankv, 3 processes" }

func (s *stopping) Check() error { return built(s.o.Zankv) }

// Version implements System.
func (s *stopping) Version(ctx context.Context) (string, error) { return version(ctx, s.o.Zankv) }

// Start implements System. Leaderships return after a second, so that the measurement sees it.
func (s *stopping) Start(ctx context.Context) (err error) {
	s.c, err = s.o.startCluster(ctx, "stop", processes.Options{
		Nodes: 3, Partitions: localPartitions, Replicas: 3,
		Configure: func(_ int, c *config.Config) { c.LeaderReturnSeconds = new(int64(1)) },
	})
	return err
}

// Stop implements System.
func (s *stopping) Stop() { removeCluster(s.c) }

// client returns a client with go-redis's defaults that connects to any node which accepts it, as behind
// a load balancer. It begins with the given node.
func (s *stopping) client(first int) *redis.Client {
	return redis.NewClient(&redis.Options{PoolSize: 1, Dialer: s.c.AnyNode(first)})
}

// ready waits until all nodes serve.
func (s *stopping) ready(ctx context.Context) error {
	for _, n := range s.c.Nodes {
		if err := n.Healthy(ctx); err != nil {
			return err
		}
		if err := s.c.Ready(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// keyIn returns a key of a partition.
func (s *stopping) keyIn(ctx context.Context, client *redis.Client, partition int) (string, error) {
	for i := 0; ; i++ {
		key := fmt.Sprint("stop:", i)
		slot, err := client.ClusterKeySlot(ctx, key).Result()
		if err != nil || s.c.Partition(slot) == partition {
			return key, err
		}
	}
}

// kill kills the leader of a partition, and returns the time until a write that began after that
// succeeds.
func (s *stopping) kill(ctx context.Context) (Samples, error) {
	if err := s.ready(ctx); err != nil {
		return nil, err
	}
	leader, err := s.c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	client := s.client(leader + 1)
	defer client.Close()
	key, err := s.keyIn(ctx, client, 0)
	if err == nil {
		err = client.Set(ctx, key, value, 0).Err()
	}
	if err != nil {
		return nil, err
	}
	began := time.Now()
	s.c.Nodes[leader].Kill()
	for err = errors.New(""); err != nil && ctx.Err() == nil; {
		err = client.Set(ctx, key, value, 0).Err()
	}
	took := time.Since(began)
	return Samples{"kill.next.ms": float64(took.Milliseconds())}, errors.Join(ctx.Err(), s.c.Nodes[leader].Start(), s.ready(ctx), s.returns(ctx, leader))
}

// returns waits until a node leads partition 0 again. It is the partition's preferred leader, because it
// led when the cluster was new.
func (s *stopping) returns(ctx context.Context, leader int) error {
	return wait.Until(ctx, func(ctx context.Context) error {
		now, err := s.c.Leader(ctx, 0)
		if err == nil && now != leader {
			err = errors.New("partition 0 doesn't return to its leader")
		}
		return err
	})
}

// stop stops a leader as planned and starts it again while clients write, until it leads again.
func (s *stopping) stop(ctx context.Context) (Samples, error) {
	if err := s.ready(ctx); err != nil {
		return nil, err
	}
	w, err := s.write(ctx)
	if err != nil {
		return nil, err
	}
	defer w.end()
	if err := wait.For(ctx, s.o.Each); err != nil {
		return nil, err
	}
	calm := w.longest()
	leader, err := s.c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := s.c.Nodes[leader].Stop(ctx); err != nil {
		return nil, err
	}
	if err := wait.For(ctx, s.o.Each/2); err != nil {
		return nil, err
	}
	away := w.longest()
	if err := errors.Join(s.c.Nodes[leader].Start(), s.ready(ctx)); err != nil {
		return nil, err
	}
	w.longest() // the start itself takes processor time from the writers
	if err := s.returns(ctx, leader); err != nil {
		return nil, err
	}
	back := w.longest()
	w.end()
	return Samples{"stop.calm.ms": ms(calm), "stop.away.ms": ms(away), "stop.back.ms": ms(back), "stop.errors": float64(w.errors.Load())}, nil
}

// writers write to all partitions through all nodes.
type writers struct {
	done   chan struct{}
	once   sync.Once
	group  sync.WaitGroup
	say    func(format string, args ...any)
	errors atomic.Int64
	worst  atomic.Int64 // longest time between two successful writes of a client, in ns
}

// stopWriters is the number of clients that write while a node stops.
const stopWriters = 8

func (s *stopping) write(ctx context.Context) (*writers, error) {
	w := &writers{done: make(chan struct{}), say: s.o.say}
	for i := range stopWriters {
		client := s.client(i)
		key, err := s.keyIn(ctx, client, i%localPartitions)
		if err != nil {
			w.end()
			return nil, errors.Join(err, client.Close())
		}
		w.group.Go(func() {
			defer client.Close()
			w.run(ctx, client, key)
		})
	}
	return w, nil
}

func (w *writers) run(ctx context.Context, client *redis.Client, key string) {
	for last := time.Now(); ; {
		select {
		case <-w.done:
			return
		default:
		}
		if err := client.Set(ctx, key, value, 0).Err(); err != nil {
			w.errors.Add(1)
			w.say("a client got %q", err)
			continue
		}
		now := time.Now()
		for took := int64(now.Sub(last)); ; {
			if worst := w.worst.Load(); took <= worst || w.worst.CompareAndSwap(worst, took) {
				break
			}
		}
		last = now
	}
}

// longest returns the longest interruption since the last call.
func (w *writers) longest() time.Duration { return time.Duration(w.worst.Swap(0)) }

func (w *writers) end() {
	w.once.Do(func() { close(w.done) })
	w.group.Wait()
}
