package canvass

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/base/direct"
)

// ErrNoDriver means that an address doesn't speak HTTP, as a data node's gRPC port.
var ErrNoDriver = errors.New("it is no placement driver")

// DataNodes returns the gRPC addresses of the data nodes that some placement drivers name. dial may be nil.
func DataNodes(ctx context.Context, drivers []string, dial direct.Dial) ([]string, error) {
	l := &List{Given: drivers, Pin: new(direct.Pin)}
	ask := func(ctx context.Context, address string) ([]string, error) {
		nodes, err := l.Pin.DataNodes(ctx, address, dial)
		if err == nil && nodes == nil {
			err = ErrNoDriver
		}
		return nodes, err
	}
	l.Probe = func(ctx context.Context, address string) (string, error) {
		_, err := ask(ctx, address)
		return "", err
	}
	answers, err := Ask(ctx, l, ask)
	if err != nil {
		return nil, err
	}
	Belong(ctx, answers[0].Value, answers[0].Cluster)
	return answers[0].Value, nil
}
