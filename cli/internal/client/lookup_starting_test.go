package client

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/failure"
)

// unregistered answers as the first node of a cluster does, in the moment before etcd has it as live.
type unregistered struct {
	replaypb.UnimplementedReplayServer
}

func (unregistered) Topology(context.Context, *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	return &replaypb.TopologyResponse{Cluster: "dc-a", Nodes: []*replaypb.Node{{Id: 1}}}, nil
}

// A backup waits only for a cluster that is unavailable.
func TestStartingClusterIsUnavailable(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	replaypb.RegisterReplayServer(server, unregistered{})
	go server.Serve(l)
	defer server.Stop()
	_, _, err = LookupNamespace(t.Context(), l.Addr().String(), "default")
	if err == nil || failure.Of(err).Code != failure.Unavailable {
		t.Fatalf("got %v, want that the cluster is unavailable", err)
	}
}
