package direct

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// In a container whose outside resolver is silent, a query for gRPC's service configuration waits for 20 s.
func TestGRPCLooksUpOnlyTheAddress(t *testing.T) {
	var queries atomic.Int32
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) {
		queries.Add(1)
		return nil, net.ErrClosed
	}
	defer func() { net.DefaultResolver.Dial = nil }()
	var dialed atomic.Value
	call(WithNetwork(t.Context(), func(_ context.Context, address string) (net.Conn, error) {
		dialed.Store(address)
		return nil, net.ErrClosed
	}), "localhost:12382")
	if address, _ := dialed.Load().(string); queries.Load() != 0 || !strings.HasSuffix(address, ":12382") {
		t.Errorf("it dialed %q after %d queries", address, queries.Load())
	}
}
