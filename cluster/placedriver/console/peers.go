package console

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

// peerWithin bounds all questions of one page to other clusters, which may be dead.
const peerWithin = 3 * time.Second

// peers asks the clusters that direct links lead to. It proves itself only by the driver's
// address and certificate. Its methods may run at the same time.
type peers struct {
	ctx    context.Context
	cancel context.CancelFunc
	dial   direct.Dial
	feeds  []feedRow
	mu     struct {
		sync.Mutex
		clients map[string]*client.Client // by cluster
	}
}

func (c *Console) peersOf(v *visit) *peers {
	feeds, _ := c.listFeeds(v.Context(), v, []string{v.ns.Name}) // without them, no peer is known
	return newPeers(v.Context(), c.opts.DialPeer, feeds)
}

func newPeers(ctx context.Context, dial direct.Dial, feeds []feedRow) *peers {
	p := &peers{dial: dial, feeds: feeds}
	p.ctx, p.cancel = context.WithTimeout(ctx, peerWithin)
	p.mu.clients = map[string]*client.Client{}
	return p
}

func (p *peers) close() {
	p.cancel()
	for _, c := range p.mu.clients {
		_ = c.Close() // they have only read
	}
}

// nodes returns the gRPC addresses of a cluster, separated by commas, or "" if no link names them.
func (p *peers) nodes(cluster string) string {
	for i := range p.feeds {
		if f := &p.feeds[i]; !f.inbound && f.leadsTo(cluster) {
			nodes := strings.TrimPrefix(f.Sink, "zankv://")
			return nodes[:strings.IndexAny(nodes+"/", "/?")]
		}
	}
	return ""
}

// topology returns a client of another cluster, and its answer about a namespace. That is nil if there is none.
func (p *peers) topology(cluster, namespace string) (*client.Client, *replaypb.TopologyResponse) {
	nodes := p.nodes(cluster)
	if nodes == "" {
		return nil, nil
	}
	p.mu.Lock()
	if p.mu.clients[cluster] == nil {
		p.mu.clients[cluster] = client.New(client.Options{
			Nodes: client.Split(nodes), Dial: p.dial, AskWithin: peerWithin, Patience: time.Second,
			GRPC: []grpc.DialOption{direct.WithoutSecrets(), direct.PinTo(cluster)},
		})
	}
	c := p.mu.clients[cluster]
	p.mu.Unlock()
	top, err := c.Topology(p.ctx, namespace)
	if err != nil {
		return nil, nil
	}
	return c, top
}

// readKey returns the state of a key in another cluster, or nil if it can't be read.
func (p *peers) readKey(cluster, namespace string, key []byte) *comparepb.State {
	c, top := p.topology(cluster, namespace)
	if len(top.GetPartitions()) == 0 {
		return nil
	}
	cut := store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}
	return readKey(p.ctx, c, namespace, cut.PartitionOf(key), key)
}
