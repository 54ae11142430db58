package direct

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// The network gets the name for each connection. gRPC looks nothing up, so it can't keep an old or a failed answer.
func TestGRPCLeavesNamesToTheNetwork(t *testing.T) {
	var queries atomic.Int32
	system := net.DefaultResolver
	defer func() { net.DefaultResolver = system }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		queries.Add(1)
		return nil, net.ErrClosed
	}}
	for _, address := range []string{"node.test:12382", "localhost:12382", "unix:12382", "[::1%lo]:12382"} {
		var dialed atomic.Value
		call(WithNetwork(t.Context(), func(_ context.Context, address string) (net.Conn, error) {
			dialed.Store(address)
			return nil, net.ErrClosed
		}), address)
		if queries.Load() != 0 || dialed.Load() != address {
			t.Errorf("%s: it dialed %v after %d queries", address, dialed.Load(), queries.Load())
		}
	}
}

// A node restarts while the name server is silent, and later moves to another address.
func TestGRPCOutlastsTheNameServer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const name = "node.test:1"
		host := memnet.New().Host()
		var record atomic.Value
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ctx = WithNetwork(ctx, func(ctx context.Context, address string) (net.Conn, error) {
			if address == name {
				address = record.Load().(string)
			}
			if address == "" {
				<-ctx.Done()
				return nil, &net.DNSError{IsTimeout: true}
			}
			return host.Dial(ctx, address)
		})
		conn := must(GRPC(name))
		defer conn.Close()
		for _, step := range []struct{ node, record string }{
			{"127.0.0.1:1", "127.0.0.1:1"}, {"127.0.0.1:1", ""}, {"127.0.0.1:2", "127.0.0.1:2"},
		} {
			record.Store(step.record)
			server := grpc.NewServer()
			go server.Serve(must(host.Listen(step.node)))
			err := conn.Invoke(ctx, "/any/call", new(emptypb.Empty), new(emptypb.Empty), grpc.WaitForReady(true))
			if status.Code(err) != codes.Unimplemented {
				t.Errorf("%+v: %v", step, err)
			}
			server.Stop()
			time.Sleep(time.Second)
		}
	})
}
