package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// zankvLocal is a cluster in one process, started with `zankv local`.
type zankvLocal struct {
	o          *Options
	name       string
	nodes      int
	replicas   int
	partitions int
	base       int  // first port
	tailed     bool // zankv-cdc is needed, too
	p          *process

	direct  *redisRoute // straight to the leaders, through their cluster ports
	forward *redisRoute // everything through one node's namespace port; nil with one node
}

const (
	localPartitions = 4
	localNamespace  = "default"
)

// portStep is the distance between the ports of two neighbouring nodes.
const portStep = 10

// The ports of node 0, relative to the base. Each further node's ports are 10 higher. Etcd may use
// the port after portEtcd for its peers.
const (
	portEtcd = iota
	_
	portRedis
	portHTTP
	portGRPC
	portRaft
	portNamespace
	portCluster
	portPprof
)

func newZankvLocal(o *Options, name string, nodes, replicas int) *zankvLocal {
	z := &zankvLocal{o: o, name: name, nodes: nodes, replicas: replicas, partitions: localPartitions}
	port := func(offset int) func() int { return func() int { return z.base + offset } }
	alive := func() error { return z.p.alive() }
	z.direct = &redisRoute{o: o, name: name, rate: map[load]float64{}, alive: alive,
		targets: leaderTargets(port(portCluster), localPartitions)}
	if nodes > 1 {
		z.forward = &redisRoute{o: o, name: name + "fwd", rate: map[load]float64{}, alive: alive,
			targets: plainTarget(port(portNamespace))}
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

func (z *zankvLocal) Start(ctx context.Context) error {
	base, err := freeport.Range(portStep * z.nodes)
	if err != nil {
		return err
	}
	z.base = base
	z.p, err = startProcess(ctx, z.name, "ready: ", 2*time.Minute, z.o.Zankv, z.args()...)
	return err
}

// Version includes the version of RocksDB.
func (z *zankvLocal) Version(ctx context.Context) (string, error) {
	out, err := runTool(ctx, z.o.Zankv, "--version")
	return strings.TrimSpace(out), err
}

// grpc returns the addresses of the nodes' feeds.
func (z *zankvLocal) grpc() (addresses []string) {
	for i := range z.nodes {
		addresses = append(addresses, net.JoinHostPort("127.0.0.1", strconv.Itoa(z.base+portStep*i+portGRPC)))
	}
	return addresses
}

func (z *zankvLocal) args() []string {
	args := []string{"local", "--cluster-id", z.name, "--data-dir", filepath.Join(z.o.Dir, z.name),
		"--nodes", strconv.Itoa(z.nodes), "--replicas", strconv.Itoa(z.replicas), "--partitions", strconv.Itoa(z.partitions), "--pprof", z.local(portPprof)}
	for flag, port := range map[string]int{
		"etcd": portEtcd, "redis": portRedis, "http": portHTTP, "grpc": portGRPC, "raft": portRaft,
		"namespace": portNamespace, "cluster": portCluster,
	} {
		args = append(args, "--"+flag+"-port", strconv.Itoa(z.base+port))
	}
	return args
}

// examine writes the stacks of the process's goroutines to a file that outlives the run.
func (z *zankvLocal) examine() (path string, err error) {
	c := direct.HTTP(0, nil)
	c.Timeout = 30 * time.Second
	resp, err := c.Get(fmt.Sprintf("http://%s/debug/pprof/goroutine?debug=2", z.local(portPprof)))
	if err != nil {
		return "", fmt.Errorf("ask %s for its goroutines: %w", z.name, err)
	}
	defer func() { _ = resp.Body.Close() }()
	f, err := os.CreateTemp("", "zankv-bench-"+z.name+"-goroutines-")
	if err != nil {
		return "", err
	}
	_, err = io.Copy(f, resp.Body)
	return f.Name(), errors.Join(err, f.Close())
}

// local returns an address of node 0.
func (z *zankvLocal) local(port int) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(z.base+port))
}

func (z *zankvLocal) Stop() { z.p.stop() }
