package shapes

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/datanode"
)

const namespace = virtual.Namespace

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
	// shortLimits gives it shortTombstoneTTL and shortClockOffset.
	shortLimits bool
}

// cluster has one node.
type cluster struct {
	setup
	id         string
	host       *memnet.Host
	grpc, http string
	client     *redis.Client
	stop       func() // nil when the cluster is lost
	restart    func()
}

func (c *cluster) String() string { return c.id }
func (c *cluster) alive() bool    { return c.stop != nil }

// add starts a cluster. The first one is called a.
func (w *world) add(s setup) *cluster {
	c := &cluster{setup: s, id: string(rune('a' + len(w.clusters))), host: w.network.Host()}
	w.clusters = append(w.clusters, c)
	w.tell("cluster %s: %+v", c, s)
	node := &virtual.Cluster{
		ID: c.id, Host: c.host, Partitions: s.partitions, Hash: s.hash, Policy: s.policy, Clock: s.clock,
	}
	if s.shortLimits {
		node.Tune = func(o *datanode.Options) {
			o.Replication.TombstoneTTL, o.Replication.MaxClockOffset = shortTombstoneTTL, shortClockOffset
		}
	}
	node.Start(w.t)
	c.grpc, c.http, c.client = node.GRPC, node.HTTP, node.Client(0)
	c.stop = func() {
		c.stop = nil
		node.Stop()
	}
	c.restart = func() {
		node.Stop()
		node.Start(w.t)
		c.client = node.Client(0)
	}
	return c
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
	w.post(c, "/syncer/forget/"+gone.id+"?namespace="+namespace)
}

// setClosed closes a cluster to clients' writes, or opens it.
func (w *world) setClosed(c *cluster, closed bool) {
	w.post(c, fmt.Sprintf("/synceronly?enable=%t&namespace=%s", closed, namespace))
}

func (w *world) post(c *cluster, path string) {
	web := http.Client{Transport: &http.Transport{DialContext: c.dial, DisableKeepAlives: true}}
	answer, err := web.Post("http://"+c.http+path, "", nil)
	w.must(err)
	defer answer.Body.Close()
	if text, _ := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %s", answer.Status, text)
	}
}

func (w *world) survivors() []*cluster {
	return slices.DeleteFunc(slices.Clone(w.clusters), func(c *cluster) bool { return !c.alive() })
}
