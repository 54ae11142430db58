package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// zankvLocal is a cluster in one process, started with `zankv local`.
type zankvLocal struct {
	o          *Options
	name       string
	nodes      int
	replicas   int
	partitions int
	tailed     bool             // zankv-cdc is needed, too
	flags      []string         // more flags for zankv local
	p          *processes.Local // nil before Start

	direct  *redisRoute // straight to the leaders, through their cluster ports
	forward *redisRoute // everything through one node's namespace port; nil with one node
}

const (
	localPartitions = 4
	localNamespace  = "default"
)

func newZankvLocal(o *Options, name string, nodes, replicas int) *zankvLocal {
	z := &zankvLocal{o: o, name: name, nodes: nodes, replicas: replicas, partitions: localPartitions}
	clusterPort := func() string { return z.p.Addr(processes.ClusterPort, 0) }
	alive := func() error { return z.p.Alive() }
	z.direct = &redisRoute{o: o, name: name, rate: map[load]float64{}, alive: alive,
		targets: leaderTargets(clusterPort, localPartitions)}
	if nodes > 1 {
		z.forward = &redisRoute{o: o, name: name + "fwd", rate: map[load]float64{}, alive: alive,
			targets: plainTarget(z.port)}
	}
	return z
}

func (z *zankvLocal) Name() string {
	return fmt.Sprintf("zankv local, %d nodes, %d replicas, %d partitions", z.nodes, z.replicas, z.partitions)
}

func (z *zankvLocal) Check() error {
	if err := binary(z.o.Zankv, "build it with `make build`, or name it with --zankv"); err != nil {
		return err
	}
	if z.tailed {
		if err := binary(z.o.ZankvCDC, "build it with `make build`, or name it with --zankv-cdc"); err != nil {
			return err
		}
	}
	return binary(z.o.RedisBenchmark, "install Debian's redis-tools")
}

func (z *zankvLocal) Start(ctx context.Context) (err error) {
	dir := filepath.Join(z.o.Dir, z.name)
	z.p, err = processes.NewLocal(processes.LocalOptions{
		Zankv: z.o.Zankv, Dir: dir, LogFile: dir + ".log", Flags: append([]string{"--cluster-id", z.name}, z.flags...),
		Nodes: z.nodes, Replicas: z.replicas, Partitions: z.partitions,
	})
	if err != nil {
		return err
	}
	return within(ctx, startLimit, z.p.Start)
}

// Version includes the version of RocksDB.
func (z *zankvLocal) Version(ctx context.Context) (string, error) { return version(ctx, z.o.Zankv) }

// grpc returns the addresses of the nodes' feeds.
func (z *zankvLocal) grpc() (addresses []string) {
	for i := range z.nodes {
		addresses = append(addresses, z.p.Addr(processes.GRPCPort, i))
	}
	return addresses
}

// examine writes the stacks of the process's goroutines to a file that outlives the run.
func (z *zankvLocal) examine() (path string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	stacks, err := processes.Get(ctx, z.p.Addr(processes.PprofPort, 0), "/debug/pprof/goroutine?debug=2")
	if err != nil {
		return "", fmt.Errorf("ask %s for its goroutines: %w", z.name, err)
	}
	f, err := os.CreateTemp("", "zankv-bench-"+z.name+"-goroutines-")
	if err != nil {
		return "", err
	}
	_, err = f.Write(stacks)
	return f.Name(), errors.Join(err, f.Close())
}

// port returns the namespace's port of node 0, and addr its address.
func (z *zankvLocal) port() int    { return z.p.Port(processes.NamespacePort, 0) }
func (z *zankvLocal) addr() string { return z.p.Addr(processes.NamespacePort, 0) }

func (z *zankvLocal) Stop() {
	if z.p != nil {
		stopProcess(z.p.Process)
	}
}
