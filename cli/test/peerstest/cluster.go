// Package peerstest runs test clusters that have only a conflict log. Their nodes serve it with the
// real service, from rows in memory.
package peerstest

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/peer/serve"
	"github.com/zankv/zankv/conflict"
)

// Namespace is the only namespace.
const Namespace = "default"

// ID is the cluster's id.
const ID = "dc-b"

// Cluster is a cluster with some nodes and partitions. At first the first node leads all
// partitions.
type Cluster struct {
	Addresses []string
	mu        struct {
		sync.Mutex
		leader int // -1: no leader
		logs   []log
		asked  int // number of pages read
		onPage func(n int)
	}
}

type log []intake.ConflictRow

// New starts a cluster. It stops with the test.
func New(t *testing.T, nodes, partitions int) *Cluster {
	t.Helper()
	c := &Cluster{}
	c.mu.logs = make([]log, partitions)
	for i := range nodes {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		g := grpc.NewServer()
		serve.NewServer(&node{c, i}, serve.Options{}).Register(g)
		served := make(chan struct{})
		go func() {
			defer close(served)
			_ = g.Serve(ln) // ends with Stop
		}()
		t.Cleanup(func() {
			g.Stop()
			<-served
		})
		c.Addresses = append(c.Addresses, ln.Addr().String())
	}
	return c
}

// Lead makes a node the leader of all partitions. With -1 they have no leader.
func (c *Cluster) Lead(node int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.leader = node
}

// OnPage calls f after each page that is read from a log, with the number of pages read since
// OnPage.
func (c *Cluster) OnPage(f func(n int)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.asked, c.mu.onPage = 0, f
}

// Add adds conflicts to a partition's log.
func (c *Cluster) Add(number int, recs ...conflict.Record) {
	for i := range recs {
		c.put(number, intake.ConflictRow{ID: recs[i].RowID(), Value: recs[i].Append(nil)})
	}
}

// AddDiverged adds diverged keys to a partition's log.
func (c *Cluster) AddDiverged(number int, keys ...conflict.Diverged) {
	for i := range keys {
		c.put(number, intake.ConflictRow{ID: keys[i].RowID(), Value: keys[i].Append(nil)})
	}
}

func (c *Cluster) put(number int, row intake.ConflictRow) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rows := append(c.mu.logs[number], row)
	slices.SortFunc(rows, func(a, b intake.ConflictRow) int { return bytes.Compare(a.ID, b.ID) })
	c.mu.logs[number] = rows
}

// Rows returns the number of rows in all partitions.
func (c *Cluster) Rows() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.mu.logs {
		n += len(l)
	}
	return n
}

// node is a node of the cluster.
type node struct {
	c *Cluster
	i int
}

func (n *node) Cluster() string { return ID }

func (n *node) leader() string {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.mu.leader < 0 {
		return ""
	}
	return n.c.Addresses[n.c.mu.leader]
}

func (n *node) Topology(_ context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	top := &replaypb.TopologyResponse{Cluster: ID, Namespaces: []string{Namespace}}
	for i, address := range n.c.Addresses {
		top.Nodes = append(top.Nodes, &replaypb.Node{Id: uint64(i + 1), Grpc: address, Alive: true})
	}
	if namespace == "" {
		return top, nil
	}
	if namespace != Namespace {
		return nil, serve.ErrUnknown
	}
	for i := range n.c.mu.logs {
		top.Partitions = append(top.Partitions, &replaypb.Partition{Number: uint32(i), Leader: n.leader(), Replicas: n.c.Addresses})
	}
	return top, nil
}

func (n *node) Target(namespace string, number uint32) (serve.Target, string, error) {
	if namespace != Namespace || int(number) >= len(n.c.mu.logs) {
		return nil, "", serve.ErrUnknown
	}
	return &replica{node: n, number: int(number)}, n.leader(), nil
}

// replica is a replica with a conflict log and nothing else.
type replica struct {
	serve.Target
	node   *node
	number int
}

func (r *replica) Leading() bool { return r.node.leader() == r.node.c.Addresses[r.node.i] }

func (r *replica) ReplicationStatus() (intake.ReplicationStatus, error) {
	return intake.ReplicationStatus{Leading: r.Leading()}, nil
}

func (r *replica) Conflicts(after []byte, limit int, pass func(*conflict.Record, *conflict.Diverged) bool) (rows []intake.ConflictRow, next []byte, err error) {
	if !r.Leading() {
		return nil, nil, partition.ErrClosed
	}
	c := r.node.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, row := range c.mu.logs[r.number] {
		if bytes.Compare(row.ID, after) <= 0 {
			continue
		}
		rec, d, err := conflict.Row(row.ID, row.Value)
		if err != nil {
			return nil, nil, err
		}
		if !pass(rec, d) {
			continue
		}
		if rows = append(rows, row); len(rows) == limit {
			next = row.ID
			break
		}
	}
	if c.mu.asked++; c.mu.onPage != nil {
		f, n := c.mu.onPage, c.mu.asked
		c.mu.Unlock()
		f(n)
		c.mu.Lock()
	}
	return rows, next, nil
}

func (r *replica) PurgeConflicts(_ context.Context, ids [][]byte) (removed int, err error) {
	if !r.Leading() {
		return 0, partition.ErrNotLeader
	}
	c := r.node.c
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.mu.logs[r.number])
	c.mu.logs[r.number] = slices.DeleteFunc(c.mu.logs[r.number], func(row intake.ConflictRow) bool {
		return slices.ContainsFunc(ids, func(id []byte) bool { return bytes.Equal(id, row.ID) })
	})
	return before - len(c.mu.logs[r.number]), nil
}
