package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// moveSection measures how long a placement driver needs to move a partition, and what clients
// that write to it meanwhile notice.
func moveSection(o *Options) Section {
	m := &moving{o: o}
	return Section{
		Name: "move", About: "a partition of 2 GiB (--keys 1000000) moves to another node, not throttled", Systems: []System{m}, Prepare: m.fill,
		Measurements: []Measurement{{Name: "move", Turn: turnMove, Run: m.idle}, {Name: "move while clients write", Turn: turnMove, Run: m.busy}},
		Rows: []Row{
			{What: "copy, MiB/s / cp and sync of the same files", Of: "move.copy.mibs", Over: "move.cp.mibs", AtLeast: 0.7},
			{What: "writes/s of 8 clients during the copy / before", Of: "move.writes.during", Over: "move.writes.before", AtLeast: 0.75},
			{What: "copy while they write, MiB/s / cp", Of: "move.busy.mibs", Over: "move.cp.mibs"},
			{What: "whole move, from command to deletion, s", Of: "move.all.s"},
		},
	}
}

// moving is a cluster of two data nodes and a placement driver. It has one partition with one
// replica.
type moving struct {
	o   *Options
	c   *processes.Cluster
	ids [2]string

	written atomic.Int64 // successful writes of all clients
}

func (m *moving) Name() string { return "zankv, 2 processes and a placement driver" }

// Check implements System.
func (m *moving) Check() error { return built(m.o.Zankv, m.o.binaries().Driver) }

// Version implements System.
func (m *moving) Version(ctx context.Context) (string, error) { return version(ctx, m.o.Zankv) }

// Start implements System.
func (m *moving) Start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	m.c, err = m.o.startCluster(ctx, "move", processes.Options{
		Nodes: len(m.ids), Partitions: 1, Replicas: 1, Drivers: 1,
		Configure: func(_ int, c *config.Config) { c.RsyncLimit = 0 },
	})
	if err != nil {
		return err
	}
	for i, n := range m.c.Nodes {
		var info nodeapi.Info
		if err := processes.GetJSON(ctx, n.HTTP(), "/info", &info); err != nil {
			return err
		}
		m.ids[i] = fmt.Sprint(info.NodeID)
	}
	return m.c.Drivers[0].AwaitOutput(ctx, "this placement driver leads")
}

// Stop implements System.
func (m *moving) Stop() { removeCluster(m.c) }

// idle moves the partition while nobody uses it, and copies its files with cp.
func (m *moving) idle(ctx context.Context) (Samples, error) {
	from, err := m.c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	if err := settle(ctx, m.c.Nodes[from]); err != nil {
		return nil, err
	}
	mib, cp, err := copyStore(ctx, m.c.Nodes[from], m.c.Nodes[1-from])
	if err != nil {
		return nil, err
	}
	began := time.Now()
	copied, err := m.move(ctx, from)
	if err != nil {
		return nil, err
	}
	return Samples{"move.cp.mibs": mib / cp, "move.copy.mibs": mib / copied.seconds, "move.all.s": time.Since(began).Seconds()}, nil
}

// busy moves the partition while clients write to it.
func (m *moving) busy(ctx context.Context) (Samples, error) {
	from, err := m.c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	mib, err := size(filepath.Join(partitionDir(m.c.Nodes[from]), "store"))
	if err != nil {
		return nil, err
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	for i := range moveWriters {
		clients.Go(func() { m.write(writing, i) })
	}
	if err := wait.For(ctx, time.Second); err != nil { // they connect
		return nil, err
	}
	first, began := m.written.Load(), time.Now()
	if err := wait.For(ctx, max(m.o.Each, 3*time.Second)); err != nil {
		return nil, err
	}
	before := float64(m.written.Load()-first) / time.Since(began).Seconds()
	copied, err := m.move(ctx, from)
	if err != nil {
		return nil, err
	}
	return Samples{
		"move.writes.before": before, "move.writes.during": float64(copied.writes) / copied.seconds, "move.busy.mibs": mib / copied.seconds,
	}, nil
}

// moveWriters is the number of clients that write while the partition moves.
const moveWriters = 8

// write writes one value after the other until ctx ends.
func (m *moving) write(ctx context.Context, number int) {
	client := redis.NewClient(&redis.Options{Addr: m.c.Nodes[number%len(m.c.Nodes)].Bound(localNamespace)})
	defer func() { _ = client.Close() }()
	for i := 0; ctx.Err() == nil; i++ {
		if err := client.Set(ctx, fmt.Sprintf("writer:%d:%d", number, i%1000), value, 0).Err(); err == nil {
			m.written.Add(1)
		}
	}
}

// copied is the time from the first byte of a snapshot until the new replica has everything that
// its leader has, and the writes by clients in it.
type copied struct {
	seconds float64
	writes  int64
}

// move moves the partition from one node to the other, and returns when the old replica is
// deleted.
func (m *moving) move(ctx context.Context, from int) (c copied, err error) {
	to, done := m.c.Nodes[1-from], make(chan error, 1)
	ctx, stop := context.WithCancelCause(ctx)
	go func() {
		err := m.ctl(ctx, "replace", m.ids[from], "--by", m.ids[1-from], "--wait")
		if err == nil {
			err = m.ctl(ctx, "keep", m.ids[from]) // it may get replicas again
		}
		if err != nil {
			stop(err) // there is nothing to wait for
		}
		done <- err
	}()
	defer func() {
		if err != nil {
			stop(err)
		}
		err = errors.Join(err, <-done)
		stop(nil)
	}()
	const look = 20 * time.Millisecond
	for !arriving(to) {
		if err := wait.For(ctx, look); err != nil {
			return c, fmt.Errorf("no snapshot arrives at %s: %w", to.Name, err)
		}
	}
	began, first := time.Now(), m.written.Load()
	for processes.GetJSON(ctx, to.HTTP(), "/cluster/israftsynced/"+localNamespace+"-0", nil) != nil {
		if err := wait.For(ctx, look); err != nil {
			return c, fmt.Errorf("the new replica on %s isn't complete: %w", to.Name, err)
		}
	}
	return copied{seconds: time.Since(began).Seconds(), writes: m.written.Load() - first}, nil
}

// ctl runs a command of placedriver ctl node.
func (m *moving) ctl(ctx context.Context, command string, args ...string) error {
	args = append([]string{"ctl", "node", command, "--driver", m.c.Drivers[0].Address}, args...)
	_, err := processes.Output(ctx, m.c.Driver, args...)
	return err
}
