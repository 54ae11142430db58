package links

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// Senders returns the clusters that have sent changes to a namespace.
func Senders(places []*replaypb.PlacesResponse, namespace string) []string {
	var all []string
	for _, p := range places {
		for _, s := range p.Senders {
			if s.Sender.GetNamespace() == namespace {
				all = append(all, s.Sender.GetCluster())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Neighbours returns the clusters that a namespace gets changes of, or sends changes to.
func Neighbours(places []*replaypb.PlacesResponse) (ids []string) {
	for _, p := range places {
		for _, o := range client.Origins(p) {
			ids = append(ids, o.Cluster)
		}
	}
	ids = append(ids, Peers(places)...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Peers returns the clusters that take the changes of a namespace.
func Peers(places []*replaypb.PlacesResponse) (ids []string) {
	for _, p := range places {
		for _, peer := range p.Peers {
			ids = append(ids, peer.Cluster)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// RelayedFrom returns how the changes of a cluster are relayed to a namespace, or nil if they aren't.
func RelayedFrom(places []*replaypb.PlacesResponse, cluster string) *replaypb.Origin {
	for _, o := range client.Relayed(places) {
		if o.Cluster == cluster {
			return o
		}
	}
	return nil
}

// Position converts a position of the protocol.
func Position(p *replaypb.Position) event.Position {
	return event.Position{Term: p.GetTerm(), Index: p.GetIndex()}
}

// CutOf returns the partition hash and the partition count of a namespace.
func CutOf(ctx context.Context, c *client.Cluster, namespace string) (store.Partitioning, error) {
	top, err := c.Topology(ctx, namespace)
	if err != nil {
		return store.Partitioning{}, err
	}
	return store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))}, nil
}

// KeysOf returns the number of keys in a namespace.
func KeysOf(ctx context.Context, c *client.Cluster, namespace string) (uint64, error) {
	live, err := contents.Open(ctx, c, namespace)
	if err != nil {
		return 0, err
	}
	return live.Keys(ctx)
}

// Described returns a cluster's namespace for primaries.Judge.
func Described(c *client.Cluster, top *replaypb.TopologyResponse, side *primacy.Side, places []*replaypb.PlacesResponse,
) primaries.Cluster {
	return primaries.Cluster{
		Side: side, Nodes: c.String(), HTTP: clusterclient.PrintedHTTP(top), Neighbours: Neighbours(places),
		Targets: Peers(places),
	}
}

// Register makes a database of From keep tombstones for To, as the link does when it begins.
func (l Link) Register(ctx context.Context, name string, partitions uint32) error {
	var group errgroup.Group
	for n := range partitions {
		req := &replaypb.ConfirmRequest{Namespace: name, Partition: n, Peer: l.To.ID}
		group.Go(func() error {
			return l.From.AtLeader(ctx, name, n, func(conn *grpc.ClientConn) error {
				_, err := replaypb.NewReplayClient(conn).Confirm(ctx, req)
				return err
			})
		})
	}
	return client.Wrong("namespace "+name, group.Wait())
}
