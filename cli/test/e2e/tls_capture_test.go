package e2e

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestCapture sends values along every way within and between two clusters, and looks at all packets. Under
// required TLS none has a value, and each connection but etcd's begins with a handshake. Without TLS the
// values show on each way, which proves that the capture would find them.
func TestCapture(t *testing.T) {
	t.Parallel()
	for name, tls := range map[string]bool{"tls": true, "control": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if apart, err := processes.Apart("^TestCapture$/^"+name+"$", t.Output()); !apart {
				must(t, "own network", err)
				return
			}
			w := startCaptured(t, tls)
			w.writes()
			w.snapshot()
			w.tools()
			w.links()
			must(t, "logs", w.a.Alarms())
		})
	}
}

// captured are two clusters under a capture: a has three processes, b is a zankv local.
type captured struct {
	*testing.T
	tls        bool
	dir        string
	secret     string // is in each value
	capture    *processes.Capture
	a          *processes.Cluster
	b          *processes.Local
	inA, inB   *redis.Client
	etcds      []int
	syncerArgs []string
}

func startCaptured(t *testing.T, tls bool) *captured {
	w := &captured{T: t, tls: tls, dir: t.TempDir(), secret: rand.Text()}
	var err error
	w.capture, err = processes.StartCapture([]byte(w.secret))
	must(t, "capture", err)
	t.Cleanup(func() { must(t, "end of the capture", w.capture.Close()) })
	a, b := certificates(w.dir+"/a"), certificates(w.dir+"/b/tls")
	flags := []string{"--cluster-id", "b"}
	if tls {
		a.run(t, "--cluster-id", "a", "--hosts", "127.0.0.1")
		b.run(t, "--cluster-id", "b", "--trust", a.file("authority.crt"))
		a.run(t, "--trust", b.file("authority.crt"))
		// This process has no other test, so its clients and its programs can use the variables.
		must(t, "variables", errors.Join(
			os.Setenv(direct.CAEnv, a.file("ca.crt")),
			os.Setenv(direct.CertEnv, a.file("operator.crt")+","+b.file("operator.crt")),
			os.Setenv(direct.KeyEnv, a.file("operator.key")+","+b.file("operator.key"))))
		flags, w.syncerArgs = append(flags, "--tls"), a.options("syncer")
	}
	w.a = ownCluster(t, processes.Options{ClusterID: "a", Nodes: 3, Partitions: 1, Replicas: 3,
		Configure: func(i int, c *config.Config) {
			tinyLog(i, c)
			steadyLeaders(i, c)
			if tls {
				c.Files, c.FirstMode = a.files("node-127.0.0.1"), secure.Require
			}
		}})
	w.b = newLocal(t, w.dir+"/b", 1, 1, flags...)
	must(t, "start", w.b.Start(bounded(t)))
	w.inA, w.inB = w.client(w.a.Nodes[0].Bound("default")), w.client(w.b.Addr(processes.NamespacePort, 0))
	w.etcds = []int{portNumber(w.a.Nodes[0].Config.EtcdAddresses[0]), w.b.Port(processes.EtcdPort, 0)}
	return w
}

func portNumber(addr string) int {
	n, _ := strconv.Atoi(port(addr))
	return n
}

func (w *captured) client(addr string) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: addr, Dialer: processes.Dialer(w.Context()), MaxRetries: -1, ReadTimeout: testkit.Patience,
	})
	w.Cleanup(func() { _ = c.Close() })
	return c
}

// set writes a value with the secret. The rest is random, so compression leaves it as it is.
func (w *captured) set(c *redis.Client, key string) {
	w.Helper()
	noise := make([]byte, 16<<10)
	rand.Read(noise)
	must(w.T, "SET "+key, c.Set(w.Context(), key, w.secret+string(noise), 0).Err())
}

func (w *captured) arrives(c *redis.Client, key string) {
	w.Helper()
	testkit.Await(w.T, key, func() error { return holds(w.T, c, key) })
}

// ofA returns the addresses of one kind of port in cluster a.
func (w *captured) ofA(address func(*processes.Node) string) (all []string) {
	for _, n := range w.a.Nodes {
		all = append(all, address(n))
	}
	return all
}

func raftAddress(n *processes.Node) string { return n.Config.LocalRaftAddr }

// check judges the packets since the last check. Without TLS, each way must have shown a value at one of
// its addresses.
func (w *captured) check(step string, ways ...[]string) {
	w.Helper()
	seen, err := w.capture.Take()
	must(w.T, step, err)
	w.Logf("%s: %d bytes", step, seen.Bytes)
	if w.tls {
		maps.DeleteFunc(seen.Clear, func(port, _ int) bool { return port == w.etcds[0] || port == w.etcds[1] })
		if len(seen.Needles)+len(seen.Clear) > 0 || seen.Bytes < 16<<10 {
			w.Errorf("%s: %d bytes; packets with a value, by port: %v; connections in clear text: %v",
				step, seen.Bytes, seen.Needles, seen.Clear)
		}
		return
	}
	for _, addresses := range ways {
		found := 0
		for _, address := range addresses {
			found += seen.Needles[portNumber(address)]
		}
		if found == 0 || len(seen.Clear) == 0 && step == "writes" {
			w.Errorf("%s: no value was seen at %v; seen: %+v", step, addresses, seen)
		}
	}
}

// writes go through each node, so two of them are forwarded.
func (w *captured) writes() {
	bound := w.ofA(func(n *processes.Node) string { return n.Bound("default") })
	for i, address := range bound {
		w.set(w.client(address), fmt.Sprint("written:", i))
	}
	w.check("writes", bound, w.a.GRPCAddrs(), w.ofA(raftAddress))
}

// snapshot has a node miss a value that the others' logs then drop.
func (w *captured) snapshot() {
	leader, err := w.a.Leader(bounded(w.T), 0)
	must(w.T, "leader", err)
	down := w.a.Nodes[(leader+1)%3]
	down.Kill()
	w.inA = w.client(w.a.Nodes[leader].Bound("default"))
	w.set(w.inA, "missed")
	compact(w.T, w.a, w.inA)
	for i := range 50 { // or every later step would carry them
		must(w.T, "DEL", w.inA.Del(w.Context(), fmt.Sprint("compact:", i)).Err())
	}
	w.check("compaction")
	must(w.T, "start", down.Start())
	testkit.Await(w.T, "the snapshot", func() error {
		first, err := down.FirstIndex(w.Context(), "default-0")
		if first < 20 {
			return errors.Join(err, fmt.Errorf("its log begins at %d", first))
		}
		return w.a.Ready(w.Context(), down)
	})
	w.check("snapshot", w.ofA(raftAddress))
}

func (w *captured) tools() {
	nodes, backup := strings.Join(w.a.GRPCAddrs(), ","), filepath.Join(w.dir, "backup")
	if out := succeeds(w.T, built.CDC, "tail", "--nodes", nodes, "--snapshot"); len(out) < 4*16<<10 {
		w.Errorf("tail lacks values: %.200s", out)
	}
	w.check("tail", w.a.GRPCAddrs())
	succeeds(w.T, built.Backup, "-lookup", nodes, "-ns", "default", "-data_dir", backup, "-qps", "0")
	w.check("backup", w.a.GRPCAddrs())
	must(w.T, "DEL", w.inA.Del(w.Context(), "missed").Err())
	succeeds(w.T, built.Restore, "-lookup", nodes, "-data", backup, "-qps", "0")
	must(w.T, "restored", holds(w.T, w.inA, "missed"))
	w.check("restore", w.ofA((*processes.Node).Redis))
}

// links replicates from a to b by a syncer, and back by a changefeed.
func (w *captured) links() {
	a, b := strings.Join(w.a.GRPCAddrs(), ","), w.b.Addr(processes.GRPCPort, 0)
	syncer := processes.New("syncer", filepath.Join(w.dir, "syncer.log"), built.CDC,
		append([]string{"sync", "--source", a, "--target", b}, w.syncerArgs...)...)
	must(w.T, "syncer", syncer.Start())
	w.Cleanup(syncer.Kill)
	showLogs(w.T, syncer.LogTail)
	w.arrives(w.inB, "missed")
	w.check("full sync", []string{b})
	w.set(w.inA, "from-a")
	w.arrives(w.inB, "from-a")
	w.check("syncer", []string{b})

	succeeds(w.T, built.CDC, "changefeed", "create", "--nodes", b, "-c", "back", "--sink-uri", "zankv://"+a)
	w.set(w.inB, "from-b")
	w.arrives(w.inA, "from-b")
	w.check("changefeed", w.a.GRPCAddrs())

	succeeds(w.T, built.Repair, "diff", "--a", a, "--b", b)
	w.set(w.inA, "last")
	w.check("diff")
}

// holds returns an error unless a key exists.
func holds(t *testing.T, c *redis.Client, key string) error {
	n, err := c.Exists(t.Context(), key).Result()
	if n != 1 {
		return cmp.Or(err, fmt.Errorf("%s is missing", key))
	}
	return nil
}
