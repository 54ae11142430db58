package shapes

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/replay/syncer"
)

const namespace = "default"

// world is a set of clusters, and the links between them. It lives in a testkit.Bubble.
type world struct {
	t        *testing.T
	network  *memnet.Network
	began    time.Time
	clusters []*cluster
	links    []*link
	keys     map[string]*key // those with one writer
}

func newWorld(t *testing.T) *world {
	// The clock stops when the test ends, and go-redis has goroutines that end only after a pause.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return &world{t: t, network: memnet.New(), began: time.Now(), keys: map[string]*key{}}
}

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
		RowCacheBytes: 1 << 20, LogDiskBytes: 1 << 30, LogSegmentBytes: 1 << 20, DiskReserveBytes: 1,
		Changefeeds: datanode.Changefeeds{
			Registry: store.Changefeeds(), MemoryBytes: 8 << 20,
			Sinks: sinks.Open, Checks: sinks.Check, OpenArchive: sinks.OpenArchive, CloseSinks: sinks.Close,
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

// link is a syncer in the source's data centre.
type link struct {
	from, to *cluster
	latency  time.Duration // of each write to the target
	host     *memnet.Host
	end      func() // nil while no syncer runs
}

func (l *link) String() string { return l.from.id + ">" + l.to.id }

// link adds a link and starts its syncer.
func (w *world) link(from, to *cluster, latency time.Duration) *link {
	l := &link{from: from, to: to, latency: latency, host: w.network.Host()}
	w.links = append(w.links, l)
	w.t.Cleanup(l.stop)
	w.start(l)
	return l
}

// start starts a link's syncer, unless it runs. It doesn't wait for it.
func (w *world) start(l *link) {
	if l.end != nil {
		return
	}
	w.tell("%s starts", l)
	dial := direct.Dial(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := l.host.Dial(ctx, address)
		if err == nil && address == l.to.grpc {
			conn = slowConn{conn, l.latency}
		}
		return conn, err
	})
	options := syncer.Options{
		Source: []string{l.from.grpc}, Target: []string{l.to.grpc}, Name: l.String(), MemoryBytes: syncer.MinMemory,
		Dial: []grpc.DialOption{dial.Option(), grpc.WithUnaryInterceptor(slowLibraries)}, LookEvery: time.Minute,
		Compression: new("none"), // the process has one zstd encoder, and two bubbles can't share it
	}
	l.end = w.run(func(ctx context.Context) error {
		s, err := syncer.Open(ctx, options)
		if err == nil {
			defer s.Close()
			err = s.Run(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("the syncer of %s ended: %w", l, err)
	})
}

// slowLibraries delays the calls that look for function libraries. There are none here, and two
// calls a second on each link would take much of the CPU time.
func slowLibraries(
	ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption,
) error {
	if strings.Contains(method, ".Libraries/") {
		if err := wait.For(ctx, 8*time.Second); err != nil {
			return err
		}
	}
	return call(ctx, method, in, out, conn, o...)
}

func (l *link) stop() {
	if l.end != nil {
		l.end()
		l.end = nil
	}
}

type slowConn struct {
	net.Conn
	latency time.Duration
}

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(c.latency)
	return c.Conn.Write(p)
}

// unlink removes a link for good.
func (w *world) unlink(l *link) {
	w.tell("%s is removed", l)
	l.stop()
	w.links = slices.DeleteFunc(w.links, func(x *link) bool { return x == l })
}

// reaches reports whether links lead from one cluster to another.
func (w *world) reaches(from, to *cluster) bool {
	seen := []*cluster{from}
	for i := 0; i < len(seen); i++ {
		for _, l := range w.links {
			if l.from == seen[i] && !slices.Contains(seen, l.to) {
				seen = append(seen, l.to)
			}
		}
	}
	return slices.Contains(seen, to)
}

func (w *world) survivors() []*cluster {
	return slices.DeleteFunc(slices.Clone(w.clusters), func(c *cluster) bool { return !c.alive() })
}
