package processes

import (
	"context"
	"strconv"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// LocalOptions describe a cluster in one process.
type LocalOptions struct {
	Zankv                       string // the program
	Dir, LogFile                string
	Nodes, Replicas, Partitions int
	// Flags are more flags for zankv local. They override all others.
	Flags []string
}

// Local is a `zankv local` on free ports of 127.0.0.1.
type Local struct {
	*Process
	first int // port
}

// Port is a kind of port of a Local.
type Port int

// Each node has these ports, in this order. Only node 0 uses EtcdPort and PprofPort.
const (
	EtcdPort Port = iota
	_             // etcd may use it for its peers
	RedisPort
	HTTPPort
	GRPCPort
	RaftPort
	NamespacePort
	ClusterPort
	PprofPort
)

// portStep is the distance between the ports of two neighbouring nodes, which zankv local sets.
const portStep = 10

// NewLocal describes a Local; Start starts it.
func NewLocal(o LocalOptions) (*Local, error) {
	first, err := freeport.Range(portStep * o.Nodes)
	if err != nil {
		return nil, err
	}
	l := &Local{first: first}
	args := []string{"local", "--data-dir", o.Dir, "--pprof", l.Addr(PprofPort, 0)}
	for flag, n := range map[string]int{"nodes": o.Nodes, "replicas": o.Replicas, "partitions": o.Partitions} {
		args = append(args, "--"+flag, strconv.Itoa(n))
	}
	for flag, kind := range map[string]Port{
		"etcd": EtcdPort, "redis": RedisPort, "http": HTTPPort, "grpc": GRPCPort, "raft": RaftPort,
		"namespace": NamespacePort, "cluster": ClusterPort,
	} {
		args = append(args, "--"+flag+"-port", strconv.Itoa(l.Port(kind, 0)))
	}
	l.Process = New("zankv local", o.LogFile, o.Zankv, append(args, o.Flags...)...)
	return l, nil
}

// Start starts the cluster, and returns when it has printed its addresses and the commands to try.
func (l *Local) Start(ctx context.Context) error { return l.StartUntil(ctx, " --from earliest\n") }

// Port returns a port of a node.
func (l *Local) Port(kind Port, node int) int { return l.first + portStep*node + int(kind) }

// Addr is Port with the host.
func (l *Local) Addr(kind Port, node int) string { return local(l.Port(kind, node)) }
