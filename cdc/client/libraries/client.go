package libraries

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client"
)

// Through returns a namespace that is reached through a client. Each call makes one attempt, which
// may take as long as within.
func Through(c *client.Client, name string, partitions uint32, within time.Duration) *Namespace {
	atLeader := func(ctx context.Context, partition uint32, do func(context.Context, *grpc.ClientConn) error) error {
		call := client.Call{Namespace: name, Partition: partition, Within: within}
		return c.TryLeader(ctx, call, func(ctx context.Context, n client.Node) error { return do(ctx, n.Conn) })
	}
	return &Namespace{Name: name, Partitions: partitions, AtLeader: atLeader}
}
