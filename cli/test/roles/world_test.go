package roles

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/sink"
	"github.com/zankv/zankv/cdc/sink/registry"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/auth/audit"
	hashes "github.com/zankv/zankv/cluster/auth/password"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/placedriver"
)

const (
	token    = "the-token-of-the-operator"
	password = "the-password-of-the-shop"

	// These addresses exist only in the network in memory.
	driverAddress   = "10.0.9.1"
	allowedAddress  = "10.1.0.1"
	strangerAddress = "10.2.0.1"
)

// setup is how a cluster knows its operator.
type setup struct {
	name  string
	token string
	mode  secure.Mode
}

var (
	byAddress   = setup{"addresses", "", secure.Accept}
	byToken     = setup{"token", token, secure.Accept}
	requiredTLS = setup{"require", "", secure.Require}
)

// world is a network in memory in which each connection has the address that its dialer chose.
type world struct {
	t         *testing.T
	setup     setup
	host      *memnet.Host
	authority *secure.Authority
	origins   sync.Map                // addresses of dialers, by their ends of connections
	tune      func(*datanode.Options) // changes the options of each node; may be nil
}

func inWorld(t *testing.T, s setup, scene func(w *world)) {
	testkit.Bubble(t, func(t *testing.T) {
		// The clock stops when the test ends, and some goroutines of libraries end only after a pause.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		w := &world{t: t, setup: s, host: memnet.New().Host()}
		var err error
		w.authority, err = secure.NewAuthority("test", 24*time.Hour)
		w.must(err)
		scene(w)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// pause lets time pass in the bubble.
func (w *world) pause(d time.Duration) { time.Sleep(d) }

// keys returns the keys of a holder; without a role they only trust the authority.
func (w *world) keys(holder secure.Peer, hosts ...string) *secure.Keys {
	dir := w.t.TempDir()
	write := func(name string, content []byte) string {
		w.must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	files := secure.Files{CA: write("ca", w.authority.Cert)}
	if holder.Role != "" {
		made, err := w.authority.Issue(holder, hosts, time.Hour)
		w.must(err)
		files.Cert, files.Key = write("cert", made.Cert), write("key", made.Key)
	}
	keys, err := secure.Load(files)
	w.must(err)
	return keys
}

// from returns a dialer whose connections come from an address.
func (w *world) from(origin string) direct.Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := w.host.Dial(ctx, address)
		if err == nil {
			w.origin(conn.LocalAddr()) <- origin
		}
		return conn, err
	}
}

func (w *world) origin(end net.Addr) chan string {
	c, _ := w.origins.LoadOrStore(end.String(), make(chan string, 1))
	return c.(chan string)
}

type listener struct {
	net.Listener
	w *world
}

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	end := conn.RemoteAddr().(*net.TCPAddr)
	return accepted{conn, &net.TCPAddr{IP: net.ParseIP(<-l.w.origin(end)), Port: end.Port}}, nil
}

type accepted struct {
	net.Conn
	from net.Addr
}

func (a accepted) RemoteAddr() net.Addr { return a.from }

// listen returns a listener and its address at a host.
func (w *world) listen(host string) (net.Listener, string) {
	l, err := w.host.Listen("127.0.0.1:0")
	w.must(err)
	return listener{l, w}, net.JoinHostPort(host, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
}

// run calls do on a goroutine until the test ends.
func (w *world) run(do func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- do(ctx) }()
	w.t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			w.t.Error(err)
		}
	})
}

// cluster has the namespaces shop and billing with passwords, and open without one.
type cluster struct {
	*world
	id     string
	store  *memmeta.Store
	nodes  []*node
	driver string // the address of its HTTP API
	audits string // the driver's audit log
}

type node struct {
	host, dir                      string
	shared, shop, http, grpc, raft string
}

// stored returns the namespaces with their passwords. Hashing is slow, so all clusters share the hashes.
var stored = sync.OnceValue(func() map[string]string {
	return map[string]string{
		"shop": hashes.Hash(password), "billing": hashes.Hash("the-password-of-billing"), "open": "",
	}
})

func (w *world) cluster(id string, hosts ...string) *cluster {
	c := &cluster{world: w, id: id, store: memmeta.New()}
	w.t.Cleanup(func() { w.must(c.store.Close()) })
	var started []*datanode.Node
	for _, host := range hosts {
		started = append(started, c.startNode(host))
	}
	for name, secret := range stored() {
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas, ns.Password = name, len(hosts), 1, secret
		testnode.CreateNamespace(w.t, c.store, ns, started...)
	}
	return c
}

var allow = []netip.Prefix{netip.MustParsePrefix(allowedAddress + "/32")}

func (c *cluster) startNode(host string) *datanode.Node {
	n := &node{host: host, dir: c.t.TempDir()}
	ports := datanode.Listeners{Namespace: map[string]net.Listener{}}
	ports.Redis, n.shared = c.listen(host)
	ports.Namespace["shop"], n.shop = c.listen(host)
	ports.HTTP, n.http = c.listen(host)
	ports.GRPC, n.grpc = c.listen(host)
	ports.Raft, n.raft = c.listen(host)
	sinks := sink.All(registry.Options{
		Cluster: c.id, Nodes: []string{n.grpc}, Dial: []grpc.DialOption{c.from(host).Option()},
	})
	o := testnode.Options(c.id, n.dir, c.store, ports)
	o.Advertise, o.Dial, o.Tick, o.ElectionTicks = host, c.from(host), time.Second, 10
	o.Allow, o.OperatorToken, o.TLSMode, o.TLS = allow, c.setup.token, c.setup.mode, c.processKeys(host)
	o.Changefeeds = datanode.Changefeeds{
		Registry: c.store.Changefeeds(), Off: true, // no sink is ever opened for writing
		Checks: sinks.Check, CloseSinks: sinks.Close,
	}
	if c.tune != nil {
		c.tune(&o)
	}
	opened, stop := testnode.Start(c.t, o)
	c.t.Cleanup(stop)
	c.nodes = append(c.nodes, n)
	return opened
}

// processKeys returns the keys of a node or driver, or nil if the setup is for clusters without TLS.
func (c *cluster) processKeys(host string) *secure.Keys {
	if c.setup.mode == "" {
		return nil
	}
	return c.keys(secure.Peer{Role: secure.Node, Cluster: c.id, Name: host}, host)
}

// startDriver starts a placement driver on a machine of its own, which is in nobody's allow.
func (c *cluster) startDriver() {
	var l net.Listener
	l, c.driver = c.listen(driverAddress)
	c.audits = filepath.Join(c.t.TempDir(), "audit.log")
	audits, err := audit.Open(c.audits, func(msg string, _ ...any) { c.t.Error(msg) })
	c.must(err)
	c.run(placedriver.New(placedriver.Options{
		ClusterID: c.id, Meta: c.store, Drivers: c.store.Drivers(), Listener: l, Dial: c.from(driverAddress),
		Self:   meta.Driver{ID: c.driver, BroadcastAddr: driverAddress, HTTPPort: l.Addr().(*net.TCPAddr).Port},
		Logger: slog.New(slog.DiscardHandler), Allow: allow, Audit: audits,
		OperatorToken: c.setup.token, TLSMode: c.setup.mode, TLS: c.processKeys(driverAddress),
	}).Run)
	time.Sleep(time.Second) // for its election
}
