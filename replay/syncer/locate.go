package syncer

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
)

// Locate returns gRPC addresses of a cluster's nodes. Each of the given addresses, host:port, is
// that of a placement driver or the gRPC port of a data node. Placement drivers name the nodes.
// If none answers and a data node does, the addresses stand for themselves. dial may be nil.
func Locate(ctx context.Context, addresses []string, dial direct.Dial) ([]string, error) {
	nodes, err := canvass.DataNodes(ctx, addresses, dial)
	if errors.Is(err, canvass.ErrNoDriver) {
		return addresses, nil
	}
	return nodes, err
}
