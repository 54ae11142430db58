package direct

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// Each process in turn has the address, and the clients stay. A refused client dials again.
func TestRequestsReachOnlyTheirRecipient(t *testing.T) {
	for _, withTLS := range []bool{false, true} {
		c := newCluster(t, "a", true)
		below := Dial(TCP)
		if withTLS {
			below = must(c.settings().Load()).Dial
		}
		var webAt, rpcAt atomic.Value
		to := func(at *atomic.Value) Dial {
			return func(ctx context.Context, _ string) (net.Conn, error) { return below(ctx, at.Load().(string)) }
		}
		pin := PinTo("a")
		web := pin.HTTP(1, to(&webAt))
		calls, streams := must(GRPC("n:1", pin, to(&rpcAt).Option())), must(GRPC("n:1", pin, to(&rpcAt).Option()))
		for _, step := range []struct {
			cluster      string
			node, wanted uint64
			refusal      string
		}{
			{"x", 1, 1, `cluster "x", not to "a"`}, {"a", 2, 1, "node 2, not to node 1"},
			{"a", 0, 1, "a placement driver"}, {"a", 2, 0, "another process has registered it"}, {"a", 1, 1, "<nil>"},
		} {
			r := Recipient{Cluster: step.cluster, Node: step.node, Doubt: func(string) string { return WithoutEtcd }}
			r.Others = func(address string) bool { return address == "n:1" && step.node != 1 }
			webPort, rpcPort := c.keys.Listen(listen(t)), c.keys.Listen(listen(t), "h2")
			rpc, server := grpc.NewServer(r.GRPC()...), &http.Server{Handler: r.HTTP(http.NotFoundHandler())}
			healthpb.RegisterHealthServer(rpc, health.NewServer())
			go rpc.Serve(rpcPort)
			go server.Serve(webPort)
			t.Cleanup(func() { rpc.Stop(); server.Close() })
			webAt.Store(webPort.Addr().String())
			rpcAt.Store(rpcPort.Addr().String())

			ctx, speaker := WithSpeaker(ToNode(t.Context(), step.wanted))
			check := func(what string, err error, speaks bool) {
				contains(t, what, fmt.Sprint(err), step.refusal)
				if err != nil && !Misdirected(err) || err == nil && speaks && *speaker != (Speaker{"a", WithoutEtcd}) {
					t.Errorf("%s: %v from %v", what, err, speaker)
				}
				*speaker = Speaker{}
			}
			_, err := web.Do(must(http.NewRequestWithContext(ctx, http.MethodHead, "http://n:1/", nil)))
			check("HTTP", err, true)
			_, err = healthpb.NewHealthClient(calls).Check(ctx, &healthpb.HealthCheckRequest{})
			check("a call", err, true)
			_, err = must(healthpb.NewHealthClient(streams).Watch(ctx, &healthpb.HealthCheckRequest{})).Recv()
			check("a stream", err, false)
			testkit.Eventually(t, "the end of the connections", func() bool {
				return err == nil || calls.GetState() == connectivity.Idle && streams.GetState() == connectivity.Idle
			})
		}
		calls.Close()
		streams.Close()
	}
}
