package syncer

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/base/direct"
)

// Locate returns gRPC addresses of a cluster's nodes. Each of the given addresses, host:port, is
// that of a placement driver or the gRPC port of a data node. The first placement driver that
// answers names the nodes. Data nodes stand for themselves. dial may be nil.
func Locate(ctx context.Context, addresses []string, dial direct.Dial) ([]string, error) {
	var nodes []string
	var errs []error
	for _, address := range addresses {
		named, err := direct.DataNodes(ctx, address, dial)
		switch {
		case err != nil:
			errs = append(errs, err)
		case len(named) > 0:
			return named, nil
		default:
			nodes = append(nodes, address)
		}
	}
	if len(nodes) > 0 {
		return nodes, nil
	}
	return nil, errors.Join(errs...)
}
