package local_test

import (
	"log/slog"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// A call that only a serving leader answers needs no second try. At the second start, etcd still names the leaders of
// the first. For each partition, one of the nodes has no replica.
func TestLeadersServeAfterStart(t *testing.T) {
	o := local.Options{
		ClusterID: "dc-a", DataDir: t.TempDir(), Nodes: 3, Replicas: 2, Partitions: 3, FreePorts: true,
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, start := range []string{"first", "second"} {
		t.Run(start, func(t *testing.T) {
			c, err := local.Start(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			for partition := range uint32(o.Partitions) {
				leaders := map[string]bool{}
				for _, node := range c.Addresses() {
					leaders[askForLeader(t, node.GRPC, partition)] = true
				}
				if len(leaders) != 1 {
					t.Errorf("partition %d: got the leaders %v, want one", partition, leaders)
				}
			}
		})
	}
}

// askForLeader returns node if it answers as the leader, or else the other node that it names.
func askForLeader(t *testing.T, node string, partition uint32) string {
	conn, err := direct.GRPC(node)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = comparepb.NewCompareClient(conn).Digests(t.Context(), &comparepb.DigestsRequest{
		Scope: &comparepb.Scope{Namespace: local.Namespace, Partition: partition}, Buckets: 1,
	})
	if err == nil {
		return node
	}
	p, ok := problem.Of(err)
	if !ok || p.Leader == "" || p.Leader == node {
		t.Fatalf("partition %d: %s neither leads nor names another leader: %v", partition, node, err)
	}
	return p.Leader
}
