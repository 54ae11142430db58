package datanode

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/partition"
	_ "github.com/zankv/zankv/replay" // the sink zankv://
)

// limit bounds every wait for something that happens without further action.
const limit = testkit.Patience

// segmentBytes is the size of the nodes' log files. A node fills two with zeros when it starts.
const segmentBytes = 256 << 10

// testCluster is a set of nodes in this process with in-memory stores and the namespace "default".
type testCluster struct {
	*network
	store *memmeta.Store
	sink  *recorder
	nodes []*testNode
	tune  func(*Options) // may be nil
	pace  pace           // of the writers; nil without any
}

type testNode struct {
	*Node
	*network
	stop context.CancelFunc
	done chan error
	// addresses of the node's ports
	redis, grpc, http string
	bound             string // address of the port that is bound to the namespace
	sentinel          string // "" unless tune has opened that port
}

// startCluster starts nodes in a bubble. The first off nodes run no changefeeds.
func startCluster(t *testing.T, nodes, partitions, replicas, off int) *testCluster {
	t.Helper()
	return startTuned(t, nodes, partitions, replicas, off, nil)
}

// startTuned is startCluster with tune applied to each node's options.
func startTuned(t *testing.T, nodes, partitions, replicas, off int, tune func(*Options)) *testCluster {
	t.Helper()
	return inMemory(t).startCluster(nodes, partitions, replicas, off, tune)
}

// newCluster returns a cluster without nodes.
func (w *network) newCluster(tune func(*Options)) *testCluster {
	c := &testCluster{network: w, store: memmeta.New(), sink: newRecorder(), tune: tune}
	w.t.Cleanup(func() { _ = c.store.Close() })
	return c
}

// startCluster is startTuned on this network.
func (w *network) startCluster(nodes, partitions, replicas, off int, tune func(*Options)) *testCluster {
	t, c := w.t, w.newCluster(tune)
	t.Helper()
	for i := range nodes {
		c.nodes = append(c.nodes, c.start(t.TempDir(), i < off))
	}
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = "default", partitions, replicas
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if _, err := metaadmin.CreateNamespace(ctx, c.store, metaadmin.CreateOptions{Namespace: ns, MinNodes: nodes}); err != nil {
		t.Fatal(err)
	}
	if err := metaadmin.WaitReady(ctx, c.store, "default"); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		must(t, n.Serves(ctx, "default"))
	}
	c.awaitFollowers(uint32(partitions))
	return c
}

// awaitFollowers returns when all replicas know their leaders, and have caught up with them. A majority elects a leader
// while the other replicas may still be opening. Those get no entries until its next heartbeat.
func (c *testCluster) awaitFollowers(partitions uint32) {
	c.t.Helper()
	testkit.Eventually(c.t, "all replicas have caught up with their leaders", func() bool {
		c.settle()
		for number := range partitions {
			applied := map[uint64]bool{}
			for _, n := range c.nodes {
				r := n.replica("default", number)
				if r == nil {
					continue
				}
				if applied[r.Applied()] = true; r.Progress().Term == 0 || len(applied) > 1 {
					return false
				}
			}
		}
		return true
	})
}

func (c *testCluster) start(dir string, off bool) *testNode {
	c.t.Helper()
	l := Listeners{Redis: c.listen(), HTTP: c.listen(), GRPC: c.listen(), Raft: c.listen()}
	l.Namespace = map[string]net.Listener{"default": c.listen()}
	known := sink.All(registry.Options{Cluster: "dc-a", Nodes: []string{l.GRPC.Addr().String()}, Dial: c.dialOptions()})
	known.Open["record"] = func(*changefeed.Spec) (changefeed.Sink, error) { return c.sink, nil }
	known.Check["record"] = func(context.Context, *changefeed.Spec) error { return nil }
	opts := Options{
		ClusterID: "dc-a", DataDir: dir, Advertise: "127.0.0.1", Version: "test", Listeners: l, Meta: c.store,
		OpenEngine: func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{}) }, EngineName: "mem",
		Logger: slog.New(slog.DiscardHandler), Dial: c.dial, Tick: tick, ElectionTicks: c.electionTicks,
		Memory:       memory.Parts{RowCache: 1 << 20, Changefeeds: 8 << 20},
		LogDiskBytes: 1 << 30, LogSegmentBytes: segmentBytes,
		DiskSpace: testkit.EmptyDisk,
		Changefeeds: Changefeeds{
			Registry: c.store.Changefeeds(), Off: off, Sinks: known.Open, Checks: known.Check, OpenArchive: known.OpenArchive,
			CloseSinks: known.Close,
		},
	}
	if c.tune != nil {
		c.tune(&opts)
	}
	node, err := Open(c.t.Context(), opts)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	n := &testNode{
		Node: node, network: c.network, stop: stop, done: make(chan error, 1),
		redis: l.Redis.Addr().String(), grpc: l.GRPC.Addr().String(), http: l.HTTP.Addr().String(),
		bound: l.Namespace["default"].Addr().String(),
	}
	if port := opts.Listeners.Sentinel["default"]; port != nil {
		n.sentinel = port.Addr().String()
	}
	go func() { n.done <- node.Run(ctx) }()
	c.t.Cleanup(func() { n.end(c.t) })
	return n
}

// addresses returns the nodes' gRPC addresses.
func (c *testCluster) addresses() (all []string) {
	for _, n := range c.nodes {
		all = append(all, n.grpc)
	}
	return all
}

// reading returns the configuration of a reader of the first partition's feed.
func (c *testCluster) reading(from feed.From) feed.Config {
	return feed.Config{Nodes: c.addresses(), Dial: c.dialOptions(), Namespace: "default", From: from}
}

// client returns a client of the first node's bound port.
func (c *testCluster) client() *redis.Client { return c.connect(redis.Options{Addr: c.nodes[0].bound}) }

func (n *testNode) replica(namespace string, number uint32) *partition.Replica {
	return n.table.Replica(namespace, number)
}

// end stops the node. Further calls do nothing.
func (n *testNode) end(t *testing.T) {
	n.stop()
	if err, first := <-n.done; first {
		close(n.done)
		if err != nil {
			t.Errorf("node %d: %v", n.id, err)
		}
		if err := n.Close(); err != nil {
			t.Errorf("node %d: close: %v", n.id, err)
		}
	}
}

// leads returns a partition's leader and one of its followers, if there is one.
func (c *testCluster) leads(number uint32) (leader, follower *testNode) {
	c.t.Helper()
	return c.leading(number, nil)
}

// leading waits until a node other than gone leads a partition. It also returns a follower.
func (c *testCluster) leading(number uint32, gone *testNode) (leader, follower *testNode) {
	c.t.Helper()
	testkit.Eventually(c.t, "the partition has a leader", func() bool {
		c.settle() // so that the followers know the leader
		leader, follower = nil, nil
		for _, n := range c.nodes {
			if r := n.replica("default", number); n == gone || r == nil {
				continue
			} else if r.Leading() {
				leader = n
			} else {
				follower = n
			}
		}
		return leader != nil
	})
	return leader, follower
}

// ask sends a command to a node's shared port. It returns the first line of the answer, or the text
// of a bulk string.
func ask(t *testing.T, n *testNode, args ...string) string {
	t.Helper()
	conn, err := n.dial(t.Context(), n.redis)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(limit))
	text := fmt.Sprintf("*%d\r\n", len(args))
	for _, a := range args {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(conn)
	line, err := r.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	line = strings.TrimSpace(line)
	size, bulk := strings.CutPrefix(line, "$")
	if !bulk {
		return line
	}
	n64, _ := strconv.ParseInt(size, 10, 64)
	b := make([]byte, max(n64, 0))
	if _, err := io.ReadFull(r, b); err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// fill sets keys over all partitions.
func (c *testCluster) fill(n *testNode, from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		if got := ask(c.t, n, "SET", fmt.Sprintf("default:t:%d", i), strconv.Itoa(i)); got != "+OK" {
			c.t.Fatalf("set %d: %s", i, got)
		}
	}
}

// eventuallyHas waits until the shown text contains want.
func eventuallyHas(t *testing.T, what string, show func() string, want string) {
	t.Helper()
	testkit.Await(t, what, func() error {
		if got := show(); !strings.Contains(got, want) {
			return fmt.Errorf("no %q in %s", want, got)
		}
		return nil
	})
}

func get(t *testing.T, n *testNode, path string) string {
	t.Helper()
	resp, err := n.web.Get("http://" + n.http + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", path, resp.Status, err)
	}
	return string(b)
}

func (c *testCluster) admin(n *testNode) *admin.Client {
	c.t.Helper()
	client, err := admin.Dial([]string{n.grpc}, c.dial.Option())
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

func spec(id string) changefeed.Spec {
	return changefeed.Spec{ID: id, Namespace: "default", SinkURI: "record://here", Heartbeat: changefeed.Duration(changefeed.MinHeartbeat)}
}

// applied returns the position of a partition's last event on its leader.
func (c *testCluster) applied(number uint32) event.Position {
	c.t.Helper()
	leader, _ := c.leads(number)
	s, ok := leader.replica("default", number).State()
	if !ok {
		c.t.Fatal("closed")
	}
	return s.LastEvent
}
