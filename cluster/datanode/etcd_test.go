package datanode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// etcdCluster is a set of nodes in this process with a real etcd. Both can be stopped and started
// again with the same folders and addresses.
type etcdCluster struct {
	*testCluster
	etcd  *etcdserver.Server
	conf  etcdserver.Options
	homes []*home
	// requestTimeout is how long nodes wait for an answer of etcd.
	requestTimeout time.Duration
}

// home holds the folder and the addresses that a node keeps over a restart.
type home struct {
	dir       string
	addresses map[string]string
	store     *etcdmeta.Store
	*testNode
}

func newHome(t *testing.T) *home {
	h := &home{dir: t.TempDir(), addresses: map[string]string{}}
	for _, name := range []string{"redis", "http", "grpc", "raft"} {
		port, err := freeport.Range(1)
		must(t, err)
		h.addresses[name] = fmt.Sprint("127.0.0.1:", port)
	}
	return h
}

func startEtcdCluster(w *network, nodes int) *etcdCluster {
	t := w.t
	port, err := freeport.Range(1)
	must(t, err)
	c := &etcdCluster{testCluster: w.newCluster(nil), conf: etcdserver.Options{DataDir: filepath.Join(t.TempDir(), "etcd"), ClientPort: port}}
	c.requestTimeout = limit
	c.startEtcd()
	t.Cleanup(func() { c.etcd.Close() })
	for range nodes {
		c.homes = append(c.homes, newHome(t))
	}
	c.startNodes()
	return c
}

func (c *etcdCluster) startEtcd() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	var err error
	c.etcd, err = etcdserver.Start(ctx, c.conf)
	must(c.t, err)
}

func (c *etcdCluster) openStore(requestTimeout time.Duration) *etcdmeta.Store {
	c.t.Helper()
	store, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: []string{net.JoinHostPort("127.0.0.1", strconv.Itoa(c.conf.ClientPort))}, ClusterID: "dc-a",
		LeaseTTL: 30 * time.Second, RequestTimeout: requestTimeout,
	})
	must(c.t, err)
	c.t.Cleanup(func() { _ = store.Close() })
	return store
}

func (c *etcdCluster) startNodes() {
	c.t.Helper()
	for _, h := range c.homes {
		c.startNode(h)
	}
}

func (c *etcdCluster) startNode(h *home) {
	c.t.Helper()
	var err error
	h.store = c.openStore(c.requestTimeout)
	listen := func(name string, l *net.Listener) {
		must(c.t, (*l).Close())
		*l, err = net.Listen("tcp", h.addresses[name])
		must(c.t, err)
	}
	c.tune = func(o *Options) {
		o.Meta, o.Changefeeds = h.store, feeds.Changefeeds{}
		listen("redis", &o.Listeners.Redis)
		listen("http", &o.Listeners.HTTP)
		listen("grpc", &o.Listeners.GRPC)
		listen("raft", &o.Listeners.Raft)
	}
	h.testNode = c.start(h.dir, true)
	h.redis, h.http, h.grpc = h.addresses["redis"], h.addresses["http"], h.addresses["grpc"]
}

func (c *etcdCluster) stopNodes() {
	c.t.Helper()
	for _, h := range c.homes {
		h.stopNode(c.t)
	}
}

func (h *home) stopNode(t *testing.T) {
	t.Helper()
	h.end(t)
	must(t, h.store.Close())
}

// create creates a namespace of two partitions with a replica on each node, and waits until it
// answers.
func (c *etcdCluster) create(name string) (meta.Namespace, error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = name, 2, len(c.homes)
	store := c.openStore(limit)
	defer store.Close()
	ns, err := metaadmin.CreateNamespace(ctx, store, metaadmin.CreateOptions{Namespace: ns})
	if err == nil {
		err = metaadmin.WaitReady(ctx, store, name)
	}
	for _, h := range c.homes {
		if err == nil {
			err = h.Serves(ctx, name)
		}
	}
	return ns, err
}

// answers waits until a command has the wanted answer.
func answers(t *testing.T, n *testNode, want string, args ...string) {
	t.Helper()
	testkit.Await(t, fmt.Sprint("the answer to ", args), func() error {
		if got := ask(t, n, args...); got != want {
			return fmt.Errorf("%q, want %q", got, want)
		}
		return nil
	})
}

// TestEtcdRestored restores etcd from a backup that is older than a namespace. The node keeps its
// id. A new namespace gets raft groups of its own and is empty. The lost namespace's data is kept
// and reported, and can be restored.
func TestEtcdRestored(t *testing.T) {
	t.Parallel()
	c := startEtcdCluster(onSockets(t), 1)
	n := c.homes[0]
	_, err := c.create("before")
	must(t, err)
	c.stopNodes()
	c.etcd.Close()
	backup := t.TempDir()
	must(t, os.CopyFS(backup, os.DirFS(c.conf.DataDir)))
	c.startEtcd()
	c.startNodes()
	orders, err := c.create("orders")
	must(t, err)
	for i := range 10 {
		answers(t, n.testNode, "+OK", "SET", "orders:t:"+strconv.Itoa(i), "x")
	}
	id := n.ID()
	c.stopNodes()

	c.etcd.Close()
	must(t, os.RemoveAll(c.conf.DataDir))
	must(t, os.CopyFS(c.conf.DataDir, os.DirFS(backup)))
	c.startEtcd()
	c.startNodes()
	billing, err := c.create("billing")
	must(t, err)
	if billing.MinGID == orders.MinGID || n.ID() != id {
		t.Fatalf("groups from %d, those of the lost namespace from %d; node %d, before %d", billing.MinGID, orders.MinGID, n.ID(), id)
	}
	for i := range 10 {
		if got := ask(t, n.testNode, "GET", "billing:t:"+strconv.Itoa(i)); got != "" {
			t.Fatalf("the new namespace answers %q", got)
		}
	}
	answers(t, n.testNode, "+OK", "SET", "before:t:k", "v")

	if got := get(t, n.testNode, "/namespaces/lost"); !strings.Contains(got, `"orders-1"`) || strings.Contains(got, "before") || strings.Contains(got, "billing") {
		t.Fatalf("lost: %s", got)
	}
	if _, err := c.create("orders"); !errors.Is(err, metaadmin.ErrLost) || !strings.Contains(err.Error(), "namespace restore") {
		t.Fatalf("created over the data of a lost one: %v", err)
	}
	post(t, n.testNode, "/namespaces/lost/orders", http.StatusOK)
	for i := range 10 {
		answers(t, n.testNode, "x", "GET", "orders:t:"+strconv.Itoa(i))
	}
	post(t, n.testNode, "/namespaces/lost/orders", http.StatusNotFound)
	metatest.Until(t, n.store, "the node without a lost namespace", func(v *meta.View) bool { return v.Nodes[id].Live && len(v.Nodes[id].Lost) == 0 })
	if got := ask(t, n.testNode, "GET", "billing:t:1"); got != "" {
		t.Fatalf("after the restoration the new namespace answers %q", got)
	}

	// If etcd forgets the leaders while a node runs, the node announces them again.
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{c.etcd.Endpoint()}, Logger: zap.NewNop()})
	must(t, err)
	defer client.Close()
	gone, err := client.Delete(t.Context(), "/ZanRedisDBMetaData/dc-a/Namespaces/orders/0/RealLeader")
	must(t, err)
	metatest.Until(t, n.store, "the leader again", func(v *meta.View) bool {
		return v.Revision > gone.Header.Revision && v.Namespaces["orders"].Partitions[0].Leader.Node == id
	})
}

func post(t *testing.T, n *testNode, path string, want int) {
	t.Helper()
	resp, err := n.web.Post("http://"+n.http+path, "", nil)
	must(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != want {
		t.Fatalf("POST %s: %s, want %d", path, resp.Status, want)
	}
}

// TestStartWithoutEtcd checks that nodes can start and serve their data while etcd is away, and
// continue when it is back.
func TestStartWithoutEtcd(t *testing.T) {
	t.Parallel()
	w := onSockets(t)
	// The nodes elect leaders after each start. A needless election only delays an answer.
	w.electionTicks = int(time.Second / tick)
	c := startEtcdCluster(w, 3)
	_, err := c.create("orders")
	must(t, err)
	answers(t, c.homes[0].testNode, "+OK", "SET", "orders:t:k", "1")
	c.stopNodes()
	c.etcd.Close()
	if info, err := os.Stat(filepath.Join(c.homes[0].dir, datadir.PlacementFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("saved placement: %v, %v", info, err)
	}

	c.requestTimeout = time.Second // nodes repeat their requests
	c.startNodes()
	for i, h := range c.homes {
		answers(t, h.testNode, strconv.Itoa(1+i), "GET", "orders:t:k")
		answers(t, h.testNode, "+OK", "SET", "orders:t:k", strconv.Itoa(2+i))
	}
	c.homes[1].stopNode(t)
	answers(t, c.homes[0].testNode, "+OK", "SET", "orders:t:k", "one is away")
	first := c.homes[0].testNode
	talk(t, first, first.redis, "AUTH orders none").want("OK|nil", "SELECT 1", "GET unused")
	c.startNode(c.homes[1])
	answers(t, c.homes[1].testNode, "one is away", "GET", "orders:t:k")

	c.startEtcd()
	_, err = c.create("later")
	must(t, err)
	answers(t, c.homes[2].testNode, "+OK", "SET", "later:t:k", "v")
	answers(t, c.homes[2].testNode, "one is away", "GET", "orders:t:k")
}

// TestStartWithFullEtcd checks that a node can start and serve while etcd is full and takes no
// writes, not even the node's registration.
func TestStartWithFullEtcd(t *testing.T) {
	t.Parallel()
	c := startEtcdCluster(onSockets(t), 1)
	_, err := c.create("orders")
	must(t, err)
	c.stopNodes()
	c.etcd.Close()
	c.conf.QuotaBytes = 2 << 20
	c.startEtcd()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{c.etcd.Endpoint()}, Logger: zap.NewNop()})
	must(t, err)
	defer client.Close()
	for err == nil {
		_, err = client.Put(t.Context(), "filler", strings.Repeat("x", 256<<10))
	}
	c.startNodes()
	answers(t, c.homes[0].testNode, "+OK", "SET", "orders:t:k", "v")
	answers(t, c.homes[0].testNode, "v", "GET", "orders:t:k")
}

// TestNewNodeWithoutEtcd checks that a new node waits for etcd, because it needs an id.
func TestNewNodeWithoutEtcd(t *testing.T) {
	t.Parallel()
	c := startEtcdCluster(onSockets(t), 0)
	c.etcd.Close()
	c.homes, c.requestTimeout = []*home{newHome(t)}, time.Second
	started := make(chan struct{})
	go func() {
		defer close(started)
		c.startNodes()
	}()
	c.startEtcd()
	select {
	case <-started:
	case <-time.After(limit):
		t.Fatal("it doesn't start")
	}
	_, err := c.create("orders")
	must(t, err)
}
