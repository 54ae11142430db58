package client

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
)

// FurtherDatabases returns the databases that a namespace's name means besides itself. A namespace
// that doesn't exist has none, and so has a server without the topology service. It fails with
// failure.Unavailable if no node answers.
func (c *Cluster) FurtherDatabases(ctx context.Context, namespace string) ([]client.Database, error) {
	top, err := c.nodes.Topology(ctx, namespace)
	if err == nil {
		return client.Databases(top, namespace)[1:], nil
	}
	if silent, ok := errors.AsType[client.Unanswered](err); ok {
		p, named := problem.Of(silent[0].Err)
		if named && p.Kind == problem.Unknown || status.Code(silent[0].Err) == codes.Unimplemented {
			return nil, nil
		}
	}
	return nil, c.unanswered(ctx, err)
}
