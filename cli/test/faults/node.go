package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/wal"
)

// A node's ports, counted from its first one.
const (
	redisPort = iota
	httpPort
	grpcPort
	raftPort
	namespacePort
	clusterPort
)

// Node is the machine of a data node. It keeps its addresses, disk and clock over restarts.
type Node struct {
	// Name is n1, n2 and so on.
	Name string
	Tags map[string]string
	Disk *Disk

	c         *Cluster
	machine   *memnet.Host
	firstPort int
	dir       string
	id        atomic.Uint64
	offset    atomic.Int64 // of the clock, in ns
	engines   sync.Map     // the last one opened in each directory
	isolated  bool
	process   *process   // the latest one; nil before the first start
	processes []*process // all
	mount     *mount     // of process
	exitSeen  bool       // the test knows why process has ended
}

// Add starts a new node. tags may be nil.
func (c *Cluster) Add(tags map[string]string) *Node {
	c.T.Helper()
	number := len(c.Nodes) + 1
	n := &Node{Name: "n" + strconv.Itoa(number), Tags: tags, Disk: &Disk{}, c: c, machine: c.Network.Host()}
	n.firstPort = 10000 + c.ports + 10*number
	n.Disk.node, n.dir = n, filepath.Join(c.dir, n.Name)
	c.Nodes = append(c.Nodes, n)
	n.Start()
	return n
}

func (n *Node) String() string { return n.Name }

// ID returns the id that the node had at its last start. Any goroutine may call it.
func (n *Node) ID() meta.NodeID { return meta.NodeID(n.id.Load()) }

// Dir returns the data directory. Kill changes it.
func (n *Node) Dir() string { return n.dir }

// ReplicaDir returns the directory of the node's replica of a partition.
func (n *Node) ReplicaDir(partition int) string {
	return filepath.Join(n.dir, Partition(partition).String())
}

// HTTPAddress returns the address of the HTTP API.
func (n *Node) HTTPAddress() string { return address(n.firstPort + httpPort) }

// GRPCAddress returns the address of the gRPC services.
func (n *Node) GRPCAddress() string { return address(n.firstPort + grpcPort) }

// RedisAddress returns the address of the port that is bound to the namespace.
func (n *Node) RedisAddress() string { return address(n.firstPort + namespacePort) }

// Running reports whether the node's process runs.
func (n *Node) Running() bool { return n.process.running() }

// Start starts the node, and ends the test if it doesn't open its directory.
func (n *Node) Start() {
	n.c.T.Helper()
	if err := n.TryStart(); err != nil {
		n.c.T.Fatalf("start %s: %v", n, err)
	}
}

// TryStart starts the node, and returns the error if it refuses to start. It also returns nil if the
// node still waits for its disk or for etcd.
func (n *Node) TryStart() error {
	n.c.T.Helper()
	if n.Running() {
		return errors.New("it runs already")
	}
	n.reportExit()
	n.c.Logf("start %s", n)
	p := n.c.newProcess(n.Name, n.machine)
	n.process, n.processes, n.exitSeen = p, append(n.processes, p), false
	n.Isolate(n.isolated)
	disk := n.Disk.mount(p)
	n.mount = disk
	opts := n.options(p, disk)
	p.run(func(ctx context.Context) error {
		defer disk.close()
		return testnode.Run(ctx, opts, func(node *datanode.Node) { n.id.Store(uint64(node.ID())) })
	})
	synctest.Wait()
	return n.Exit()
}

func (n *Node) options(p *process, disk *mount) datanode.Options {
	listen := func(port int) net.Listener { return p.listen(n.firstPort + port) }
	opts := testnode.Options(n.c.opts.ID, n.dir, p.etcd, datanode.Listeners{
		Redis: listen(redisPort), HTTP: listen(httpPort), GRPC: listen(grpcPort), Raft: listen(raftPort),
		Namespace: map[string]net.Listener{Namespace: listen(namespacePort)},
		Cluster:   map[string]net.Listener{Namespace: listen(clusterPort)},
	})
	opts.Tags, opts.Logger, opts.Dial, opts.Changefeeds = n.Tags, p.log, p.dial, n.c.Sinks.options(p)
	opts.OpenEngine, opts.EngineName, opts.Drivers = n.noting(disk.openEngine), "test", p.etcd.Drivers()
	opts.LogFS, opts.LogSegmentBytes, opts.ProbeDisk = logFS{wal.OS, disk}, 64<<10, true
	opts.Clock = func() time.Time { return time.Now().Add(n.ClockOffset()) }
	// Scenes rely on a leader staying for 20 s, also if another node is preferred. The seeded run has the default.
	opts.HandOver, opts.LeaderReturn = 15*time.Second, 10*time.Second
	if tune := n.c.opts.Node; tune != nil {
		tune(n, &opts)
	}
	return opts
}

// Exit returns the error with which the node's process has ended by itself, or nil. Such an end fails
// the test, unless the test has learned of it here.
func (n *Node) Exit() error {
	if p := n.process; p == nil || p.running() || p.killed.Load() {
		return nil
	}
	n.exitSeen = true
	return n.process.err
}

func (n *Node) reportExit() {
	n.c.T.Helper()
	if seen := n.exitSeen; !seen && n.Exit() != nil {
		n.c.T.Errorf("%s exited: %v", n, n.Exit())
	}
}

// Stop stops the node as SIGTERM does: it hands its leaderships over and closes its stores. Like the
// program, it ends after 30 seconds in any case.
func (n *Node) Stop() {
	n.c.T.Helper()
	n.c.Logf("stop %s", n)
	n.process.stop()
	select {
	case <-n.process.done:
		n.reportExit()
	case <-time.After(30 * time.Second):
		n.Kill()
	}
}

// Kill ends the node as SIGKILL does, and takes no time. It does nothing if the node doesn't run.
//
// The node continues with a copy of its directory, which the killed process can't change any more.
func (n *Node) Kill() {
	n.c.T.Helper()
	synctest.Wait()
	if !n.Running() {
		return
	}
	n.c.Logf("kill %s", n)
	image := filepath.Join(n.c.dir, fmt.Sprintf("%s.%d", n.Name, len(n.processes)))
	n.c.Must(copyDir(image, n.dir))
	n.dir = image
	n.process.kill()
	n.Disk.wake()
}

// Restart stops the node and starts it.
func (n *Node) Restart() {
	n.c.T.Helper()
	n.Stop()
	n.Start()
}

// Wipe kills the node and empties its disk. It gets a new id at its next start.
func (n *Node) Wipe() {
	n.c.T.Helper()
	n.Kill()
	n.c.Logf("wipe %s", n)
	n.c.Must(os.RemoveAll(n.dir))
}

// Isolate cuts the node off from all other machines and from etcd, or connects it again.
func (n *Node) Isolate(isolated bool) {
	if isolated != n.isolated {
		n.c.Logf("%s is isolated: %t", n, isolated)
	}
	n.isolated = isolated
	if n.Running() {
		n.process.host.Isolate(isolated)
		n.process.etcd.isolate(isolated)
	}
}

// SetClock sets how far the node's wall clock is ahead of the true time. The clock jumps at once.
func (n *Node) SetClock(offset time.Duration) {
	n.c.Logf("the clock of %s is off by %v", n, offset)
	n.offset.Store(int64(offset))
}

// ClockOffset returns the value of the last SetClock. Any goroutine may call it.
func (n *Node) ClockOffset() time.Duration { return time.Duration(n.offset.Load()) }

// end kills the node at the end of the test, and waits for all its processes.
func (n *Node) end() {
	n.reportExit()
	if n.Running() {
		n.process.kill()
		n.Disk.wake()
	}
	for _, p := range n.processes {
		select {
		case <-p.done:
		case <-time.After(testkit.Patience):
			n.c.T.Errorf("a process of %s doesn't end", n)
		}
	}
}

// copyDir copies a directory. RocksDB's threads run outside the bubble and may remove a file meanwhile:
// then it starts again.
func copyDir(to, from string) error {
	for {
		err := os.CopyFS(to, os.DirFS(from))
		if _, gone := os.Stat(from); gone != nil || !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}
}
