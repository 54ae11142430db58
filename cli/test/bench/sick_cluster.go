package bench

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/testnode"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/wal"
)

// The nodes of a sickCluster. The sick one is alone at its end of the line.
const clientNode, thirdNode, sickNode = 0, 1, 2

// sickCluster is three nodes, of which each leads a partition. They run in this process, because only there can a
// log's syncs be delayed. Their logs are on disk, and their stores and metadata in memory.
type sickCluster struct {
	ends    []*processes.LineEnd
	oneLine bool         // the third node's connections bypass the line
	sync    atomic.Int64 // the sick node's delay
	redis   string       // of the client's node
	owners  sync.Map     // the node, by address
	running errgroup.Group
}

func (c *sickCluster) endOf(node int) *processes.LineEnd { return c.ends[node/sickNode] }

// start returns when the nodes serve. They run until ctx ends.
func (c *sickCluster) start(ctx context.Context, dir string) error {
	store, nodes := memmeta.New(), make([]*datanode.Node, 3)
	for i := range nodes {
		o, err := c.options(ctx, i, dir, store)
		if err != nil {
			return err
		}
		opened := make(chan *datanode.Node)
		c.running.Go(func() error {
			defer close(opened)
			return testnode.Run(ctx, o, func(n *datanode.Node) { opened <- n })
		})
		if nodes[i] = <-opened; nodes[i] == nil {
			return errors.New("a node doesn't start")
		}
	}
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas = localNamespace, len(nodes), len(nodes)
	if _, err := admin.CreateNamespace(ctx, store, admin.CreateOptions{Namespace: ns, MinNodes: len(nodes)}); err != nil {
		return err
	}
	return datanode.AwaitLeaders(ctx, ns.Name, nodes...)
}

func (c *sickCluster) options(ctx context.Context, node int, dir string, store meta.Store) (datanode.Options, error) {
	var ports [5]net.Listener
	for i := range ports {
		l, err := c.endOf(node).Listen()
		if err != nil {
			return datanode.Options{}, err
		}
		ports[i] = l
		c.owners.Store(l.Addr().String(), node)
	}
	o := testnode.Options(sickName, filepath.Join(dir, strconv.Itoa(node)), store, datanode.Listeners{
		Redis: ports[0], HTTP: ports[1], GRPC: ports[2], Raft: ports[3],
		Namespace: map[string]net.Listener{localNamespace: ports[4]},
	})
	o.Advertise, o.LeaderReturn = c.endOf(node).Address, time.Second
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		from := node
		if to, known := c.owners.Load(address); known && c.oneLine && (node == thirdNode || to == thirdNode) {
			from = to.(int)
		}
		return c.endOf(from).Dial(ctx, "tcp", address)
	}
	switch node {
	case clientNode:
		c.redis = ports[4].Addr().String()
	case sickNode:
		o.LogFS = slowFS{wal.OS, func() { _ = wait.For(ctx, time.Duration(c.sync.Load())) }}
	}
	return o, nil
}

// slowFS pauses before each sync of a file.
type slowFS struct {
	wal.FS
	pause func()
}

func (f slowFS) Create(name string) (wal.File, error) { return f.wrap(f.FS.Create(name)) }
func (f slowFS) Open(name string) (wal.File, error)   { return f.wrap(f.FS.Open(name)) }

func (f slowFS) wrap(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return slowFile{file, f.pause}, nil
}

type slowFile struct {
	wal.File
	pause func()
}

func (f slowFile) Sync() error {
	f.pause()
	return f.File.Sync()
}
