package virtual

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
)

// node is one machine of a cluster.
type node struct {
	engines                                   sync.Map // by directory
	host                                      *memnet.Host
	dir                                       string
	grpc, http, shared, bound, raft, sentinel string
	behind                                    atomic.Bool // its clock lags
	*datanode.Node
	stop func() // nil while it is down
}

func (n *node) start(t *testing.T, c *Cluster) {
	opened, err := datanode.Open(t.Context(), n.options(t, c))
	must(t, err)
	ctx, cancel := context.WithCancel(direct.WithNetwork(context.Background(), n.host.Dial))
	ended := make(chan error)
	go func() { ended <- opened.Run(ctx) }()
	n.Node, n.stop = opened, func() {
		n.stop = nil
		cancel()
		must(t, errors.Join(<-ended, opened.Close()))
	}
}

func (n *node) now() time.Time {
	if n.behind.Load() {
		return time.Now().Add(-2 * time.Second)
	}
	return time.Now()
}

func (n *node) options(t *testing.T, c *Cluster) datanode.Options {
	listen := func(address *string) net.Listener {
		l, err := n.host.Listen(cmp.Or(*address, "127.0.0.1:0"))
		must(t, err)
		*address = l.Addr().String()
		return l
	}
	ports := datanode.Listeners{
		Redis: listen(&n.shared), HTTP: listen(&n.http), GRPC: listen(&n.grpc), Raft: listen(&n.raft),
		Namespace: map[string]net.Listener{Namespace: listen(&n.bound)},
	}
	if c.Peers != "" {
		ports.Sentinel = map[string]net.Listener{Namespace: listen(&n.sentinel)}
	}
	tick, electionTicks := time.Second, 10 // a lone node needs few ticks, and each costs CPU time
	if c.Nodes > 1 {
		tick, electionTicks = 250*time.Millisecond, 5
	}
	rowCache := int64(1 << 20)
	if c.Disk != nil {
		rowCache = -1
	}
	dial := direct.Dial(n.host.Dial)
	sinks := sink.All(sink.Options{Cluster: c.ID, Nodes: []string{n.grpc}, Dial: []grpc.DialOption{dial.Option()}})
	return datanode.Options{
		ClusterID: c.ID, DataDir: n.dir, Advertise: "127.0.0.1", Version: "test", Listeners: ports, Meta: c.store,
		OpenEngine: func(dir string) (engine.Engine, error) {
			e, err := mem.Open(dir, mem.Options{Disk: c.Disk})
			n.engines.Store(dir, e)
			return e, err
		},
		Logger: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), Dial: dial, EngineName: "mem",
		Tick: tick, ElectionTicks: electionTicks,
		Clock: n.now, ClockOffset: c.Clock, Retention: c.retention,
		Memory:       memory.Parts{RowCache: rowCache, Changefeeds: 8 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: 1 << 20, DiskSpace: testkit.EmptyDisk, StartClosed: c.StartClosed,
		Changefeeds: datanode.Changefeeds{
			Registry: c.store.Changefeeds(),
			Sinks:    sinks.Open, Checks: sinks.Check, OpenArchive: sinks.OpenArchive, CloseSinks: sinks.Close,
		},
	}
}
