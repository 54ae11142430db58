package virtual

import (
	"cmp"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	_ "github.com/zankv/zankv/replay"          // the sink zankv://
	_ "github.com/zankv/zankv/replay/viakafka" // the definitions of links through Kafka
)

// node is one machine of a cluster.
type node struct {
	machine
	engines                                   sync.Map // by directory
	dir                                       string
	grpc, http, shared, bound, raft, sentinel string
	behind                                    atomic.Bool // its clock lags
	*datanode.Node
	stop func() // nil while it is down
}

func (n *node) now() time.Time {
	if n.behind.Load() {
		return time.Now().Add(-2 * time.Second)
	}
	return time.Now()
}

// openPorts listens at the addresses of the last start, or at new ones.
func (n *node) openPorts(t testing.TB, c *Cluster) datanode.Listeners {
	listen := func(address *string) net.Listener {
		l, err := n.listen(cmp.Or(*address, "127.0.0.1:0"))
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
	return ports
}

func (n *node) options(t testing.TB, c *Cluster) datanode.Options {
	o := testnode.Options(c.ID, n.dir, c.store, n.openPorts(t, c))
	o.Logger, o.Dial = cmp.Or(c.Logger, o.Logger), n.dialer()
	o.Clock, o.ClockOffset, o.Retention, o.StartClosed = n.now, c.Clock, c.retention, c.StartClosed
	switch {
	case c.Host == nil: // the defaults suit the real clock
	case c.Nodes > 1:
		o.Tick, o.ElectionTicks = 250*time.Millisecond, 5
	default: // a lone node needs few ticks, and each costs CPU time
		o.Tick, o.ElectionTicks = time.Second, 10
	}
	o.OpenEngine = func(dir string) (engine.Engine, error) {
		e, err := mem.Open(dir, mem.Options{Disk: c.Disk})
		n.engines.Store(dir, e)
		return e, err
	}
	if c.Disk != nil {
		o.Memory.RowCache = -1
	}
	sinks := sink.All(registry.Options{Cluster: c.ID, Nodes: []string{n.grpc}, Dial: []grpc.DialOption{o.Dial.Option()}})
	o.Changefeeds = datanode.Changefeeds{
		Registry: c.store.Changefeeds(),
		Sinks:    sinks.Open, Checks: sinks.Check, OpenArchive: sinks.OpenArchive, CloseSinks: sinks.Close,
	}
	if c.Tune != nil {
		c.Tune(&o)
	}
	return o
}
