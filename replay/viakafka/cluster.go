package viakafka

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// callWithin is the deadline of a call to a cluster.
const callWithin = 10 * time.Second

// dial returns a client of the cluster that an end of a link reaches.
func dial(nodes []string, options []grpc.DialOption, log *slog.Logger) *client.Client {
	return client.New(client.Options{
		Nodes: nodes, AskWithin: callWithin, Patience: callWithin, Unattended: true, GRPC: options, Logger: log,
	})
}

func placesOf(ctx context.Context, c *client.Client, namespace string, n uint32) (*replaypb.PlacesResponse, error) {
	var places *replaypb.PlacesResponse
	req := &replaypb.PlacesRequest{Namespace: namespace, Partition: n}
	call := client.Call{Namespace: namespace, Partition: n, Within: callWithin}
	err := c.AtLeader(ctx, call, func(ctx context.Context, node client.Node) (err error) {
		places, err = replaypb.NewReplayClient(node.Conn).Places(ctx, req)
		return err
	})
	return places, err
}

// senderPlace returns a target partition's checkpoint for a partition of the source, or nil.
func senderPlace(places *replaypb.PlacesResponse, cluster, namespace string, n uint32) *replaypb.SenderPlace {
	for _, p := range places.GetSenders() {
		if s := p.GetSender(); s.GetCluster() == cluster && s.GetNamespace() == namespace && s.GetPartition() == n {
			return p
		}
	}
	return nil
}
