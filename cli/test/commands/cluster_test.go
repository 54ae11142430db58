package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/store"
)

// partitions has the namespaces. Each partition has two replicas, so one of the three nodes has none.
var partitions = map[string]int{"one": 1, "two": 2}

var namespaces = slices.Sorted(maps.Keys(partitions))

// cluster is three nodes in a bubble.
type cluster struct {
	t       *testing.T
	meta    *memmeta.Store
	nodes   []*node
	clients *memnet.Host
}

type node struct {
	*datanode.Node
	ports datanode.Listeners
}

// startCluster starts nodes that pass each logged error to report.
func startCluster(t *testing.T, draw *rand.Rand, report func(error)) *cluster {
	policy := pick(draw, []string{"", meta.ConflictDefault, meta.ConflictElement})
	c := &cluster{t: t, meta: memmeta.New(), clients: memnet.New().Host()}
	t.Cleanup(func() { must(t, c.meta.Close()) })
	var running []*datanode.Node
	for i := range 3 {
		host := c.clients.Neighbour()
		n := &node{ports: openPorts(t, host)}
		o := testnode.Options("test", t.TempDir(), c.meta, n.ports)
		o.Dial, o.Tick, o.ElectionTicks = host.Dial, 500*time.Millisecond, 5
		o.Logger = slog.New(errorLog{report})
		// With the usual limits, an extreme number makes values and replies of hundreds of megabytes.
		o.Limits, o.Memory.Clients = command.Limits{Value: 128 << 10}, 16<<20
		if i == 0 { // a node whose reads miss also runs commands in advance, to learn which rows they need
			disk := &mem.Disk{Load: time.Microsecond, Chance: 0.2, Seed: draw.Uint64()}
			o.OpenEngine = func(dir string) (engine.Engine, error) { return mem.Open(dir, mem.Options{Disk: disk}) }
			o.Memory.RowCache = -1
		}
		var stop func()
		n.Node, stop = testnode.Start(t, o)
		t.Cleanup(stop)
		c.nodes, running = append(c.nodes, n), append(running, n.Node)
	}
	for _, name := range namespaces {
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas, ns.ConflictPolicy = name, partitions[name], 2, policy
		ns.OptimizedFsync = true
		testnode.CreateNamespace(t, c.meta, ns, running...)
	}
	return c
}

func openPorts(t *testing.T, host *memnet.Host) datanode.Listeners {
	listen := func() net.Listener {
		l, err := host.Listen("127.0.0.1:0")
		must(t, err)
		return l
	}
	ports := datanode.Listeners{
		Redis: listen(), HTTP: listen(), GRPC: listen(), Raft: listen(),
		Namespace: map[string]net.Listener{}, Cluster: map[string]net.Listener{},
	}
	for _, name := range namespaces {
		ports.Namespace[name], ports.Cluster[name] = listen(), listen()
	}
	return ports
}

// nodeWith returns the node that has a role in the partition of a key.
func (c *cluster) nodeWith(r role, namespace, key string) *node {
	ns := c.meta.View().Namespaces[namespace]
	p := ns.Partitions[store.PartitionBySlot([]byte(key), uint32(len(ns.Partitions)))]
	for _, n := range c.nodes {
		leads, stores := n.ID() == p.Leader.Node, slices.Contains(p.Placement.Nodes, n.ID())
		if r == atLeader && leads || r == atFollower && stores && !leads || r == withoutReplica && !stores {
			return n
		}
	}
	c.t.Fatalf("no node is %s: %+v", r, p)
	return nil
}

// dropDatabase removes a database if a call has created it, and returns when the nodes have removed its data.
func (c *cluster) dropDatabase(namespace string, number int) {
	if name := database.Name(namespace, number); c.meta.View().Namespaces[name] != nil {
		_, err := c.meta.Update(c.t.Context(), name, func(ns *meta.Namespace) error { return ns.Delete(time.Now(), 0) })
		must(c.t, err)
		synctest.Wait() // the deletion's grace period
		must(c.t, c.meta.PurgeNamespace(c.t.Context(), name, time.Now()))
		testkit.Eventually(c.t, "the purge of "+name, func() bool { return len(c.meta.View().Purges) == 0 })
		synctest.Wait()
	}
}

// wantEqualReplicas compares the replicas of all partitions.
func (c *cluster) wantEqualReplicas() {
	web := direct.HTTP(2, c.clients.Dial)
	defer web.CloseIdleConnections()
	for name, ns := range c.meta.View().Namespaces {
		for number, p := range ns.Partitions {
			partition := fmt.Sprintf("%s-%d", name, number)
			testkit.Await(c.t, "equal replicas of "+partition, func() error {
				return c.compareReplicas(web, partition, p.Placement.Nodes)
			})
		}
	}
}

func (c *cluster) compareReplicas(web *http.Client, partition string, replicas []meta.NodeID) error {
	var sums []store.Checksum
	query := ""
	for _, n := range c.nodes {
		if !slices.Contains(replicas, n.ID()) {
			continue
		}
		answer, err := web.Get("http://" + n.ports.HTTP.Addr().String() + "/cluster/checksum/" + partition + query)
		must(c.t, err)
		var body nodeapi.Checksum
		must(c.t, json.NewDecoder(answer.Body).Decode(&body))
		must(c.t, answer.Body.Close())
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("node %d: %s", n.ID(), answer.Status)
		}
		sums = append(sums, body.Checksum)
		query = fmt.Sprintf("?wall=%d&watermark=%d", body.Checksum.Wall, body.Checksum.Watermark)
	}
	if sums[0].Position != sums[1].Position || sums[0].Total != sums[1].Total {
		return fmt.Errorf("the checksums are %+v", sums)
	}
	return nil
}

// errorLog reports the records of level Error, and drops the others.
type errorLog struct{ report func(error) }

func (errorLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelError }
func (l errorLog) WithAttrs([]slog.Attr) slog.Handler             { return l }
func (l errorLog) WithGroup(string) slog.Handler                  { return l }

func (l errorLog) Handle(_ context.Context, r slog.Record) error {
	l.report(fmt.Errorf("a node logs %q %v", r.Message, slices.Collect(r.Attrs)))
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
