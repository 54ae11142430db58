package shapes

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

const namespace = "default"

// world is a set of clusters, and the links between them.
type world struct {
	t        *testing.T
	network  *memnet.Network
	began    time.Time
	clusters []*cluster
	links    []*link
	keys     map[string]*key // those with one writer
}

// inWorld runs a test in a world without clusters, on a virtual clock.
func inWorld(t *testing.T, test func(*world)) {
	testkit.Bubble(t, func(t *testing.T) {
		// The clock stops when the test ends, and go-redis has goroutines that end after a pause.
		t.Cleanup(func() { pass(time.Minute) })
		test(&world{t: t, network: memnet.New(), began: time.Now(), keys: map[string]*key{}})
	})
}

// pass lets time pass on the world's clock.
func pass(d time.Duration) { time.Sleep(d) }

// tell adds a line to the story that a failed test shows.
func (w *world) tell(format string, args ...any) {
	w.t.Helper()
	w.t.Logf("%6.1fs %s", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// setup is what differs between clusters.
type setup struct {
	partitions int
	hash       string
	policy     string
	clock      time.Duration // how far it is ahead
}

// cluster has one node.
type cluster struct {
	setup
	id         string
	host       *memnet.Host
	grpc, http string
	client     *redis.Client
	stop       func() // nil when the cluster is lost
}

func (c *cluster) String() string { return c.id }
func (c *cluster) alive() bool    { return c.stop != nil }

// add starts a cluster. The first one is called a.
func (w *world) add(s setup) *cluster {
	c := &cluster{setup: s, id: string(rune('a' + len(w.clusters))), host: w.network.Host()}
	w.clusters = append(w.clusters, c)
	w.tell("cluster %s: %+v", c, s)
	listen := func() net.Listener {
		l, err := c.host.Listen("127.0.0.1:0")
		w.must(err)
		return l
	}
	ports := datanode.Listeners{Redis: listen(), HTTP: listen(), GRPC: listen(), Raft: listen()}
	ports.Namespace = map[string]net.Listener{namespace: listen()}
	c.grpc, c.http = ports.GRPC.Addr().String(), ports.HTTP.Addr().String()
	store := memmeta.New()
	node, err := datanode.Open(w.t.Context(), c.options(w.t.TempDir(), ports, store))
	w.must(err)
	end := w.run(node.Run)
	c.client = redis.NewClient(&redis.Options{
		Addr: ports.Namespace[namespace].Addr().String(), Dialer: c.dial, Protocol: 2,
		ReadTimeout: testkit.Patience, MaxRetries: -1,
	})
	c.stop = func() {
		c.stop = nil
		w.must(c.client.Close())
		end()
		w.must(node.Close())
		w.must(store.Close())
	}
	w.t.Cleanup(func() {
		if c.alive() {
			c.stop()
		}
	})
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = namespace, s.partitions, 1
	ns.PartitionHash, ns.ConflictPolicy = s.hash, s.policy
	_, err = admin.CreateNamespace(w.t.Context(), store, admin.CreateOptions{Namespace: ns, MinNodes: 1})
	w.must(err)
	w.must(admin.WaitReady(w.t.Context(), store, namespace))
	w.must(node.Serves(w.t.Context(), namespace))
	return c
}

func (c *cluster) options(dir string, ports datanode.Listeners, store *memmeta.Store) datanode.Options {
	dial := direct.Dial(c.host.Dial)
	sinks := sink.All(sink.Options{Cluster: c.id, Nodes: []string{c.grpc}, Dial: []grpc.DialOption{dial.Option()}})
	return datanode.Options{
		ClusterID: c.id, DataDir: dir, Advertise: "127.0.0.1", Version: "test", Listeners: ports, Meta: store,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) }, EngineName: "mem",
		Logger: slog.New(slog.DiscardHandler), Dial: dial, ClockOffset: c.clock,
		Tick: time.Second, ElectionTicks: 10, // a lone node needs few ticks, and each costs CPU time
		Memory:       memory.Parts{RowCache: 1 << 20, Changefeeds: 8 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: 1 << 20, DiskReserveBytes: 1,
		Changefeeds: datanode.Changefeeds{
			Registry: store.Changefeeds(),
			Sinks:    sinks.Open, Checks: sinks.Check, OpenArchive: sinks.OpenArchive, CloseSinks: sinks.Close,
		},
	}
}

func (c *cluster) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return c.host.Dial(ctx, address)
}

// run calls do on a goroutine, until end is called.
func (w *world) run(do func(context.Context) error) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := do(ctx); err != nil {
			w.t.Error(err)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// forget tells a cluster that another one is gone, as an operator does.
func (w *world) forget(c, gone *cluster) {
	w.tell("%s forgets %s", c, gone)
	web := http.Client{Transport: &http.Transport{DialContext: c.dial, DisableKeepAlives: true}}
	answer, err := web.Post("http://"+c.http+"/syncer/forget/"+gone.id+"?namespace="+namespace, "", nil)
	w.must(err)
	defer answer.Body.Close()
	if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %s", answer.Status, text)
	}
}

func (w *world) survivors() []*cluster {
	return slices.DeleteFunc(slices.Clone(w.clusters), func(c *cluster) bool { return !c.alive() })
}
