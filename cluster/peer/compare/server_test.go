package compare_test

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/peer/compare"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// A node refuses what it can't answer, and says where the answer is.
func TestRefusals(t *testing.T) {
	c, err := local.Start(t.Context(), local.Options{
		ClusterID: "dc-a",
		DataDir:   t.TempDir(), Nodes: 2, Partitions: 2, Replicas: 2, FreePorts: true, Logger: slog.New(slog.DiscardHandler), OptimizedFsync: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var answers, elsewhere int
	for _, at := range c.Addresses() {
		conn, err := direct.GRPC(at.GRPC)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		client := comparepb.NewCompareClient(conn)
		kind := func(scope *comparepb.Scope, buckets uint32) problem.Kind {
			t.Helper()
			resp, err := client.Digests(t.Context(), &comparepb.DigestsRequest{Scope: scope, Buckets: buckets})
			if err == nil {
				if len(resp.Digests) != 16*int(buckets) {
					t.Errorf("%d bytes for %d buckets", len(resp.Digests), buckets)
				}
				return 0
			}
			p, ok := problem.Of(err)
			if !ok {
				t.Fatal(err)
			}
			if p.Kind == problem.Elsewhere && (p.Leader == at.GRPC || p.Leader == "") {
				t.Errorf("%s names %q as the leader", at.GRPC, p.Leader)
			}
			return p.Kind
		}
		for number := range uint32(2) {
			switch got := kind(&comparepb.Scope{Namespace: local.Namespace, Partition: number}, 3); got {
			case 0:
				answers++
			case problem.Elsewhere:
				elsewhere++
			default:
				t.Errorf("partition %d: %s", number, got)
			}
		}
		for _, scope := range []*comparepb.Scope{nil, {Namespace: "none"}, {Namespace: local.Namespace, Partition: 2}} {
			if got := kind(scope, 1); got != problem.Unknown {
				t.Errorf("%v: %s", scope, got)
			}
		}
		if got := kind(&comparepb.Scope{Namespace: local.Namespace}, 1<<17); got != problem.Invalid {
			t.Errorf("too many buckets: %s", got)
		}
	}
	if answers != 2 || elsewhere != 2 {
		t.Errorf("%d answers and %d references to the leader, want 2 of each", answers, elsewhere)
	}
}

// slowDirectory takes a second to find that a partition is unknown.
type slowDirectory struct{}

func (slowDirectory) Partition(string, uint32) (compare.Partition, string, error) {
	time.Sleep(time.Second)
	return nil, "", compare.ErrUnknown
}

func TestCallsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reading, waiting, surplus = 16, 4096, 3
		s, began := compare.NewServer(slowDirectory{}), time.Now()
		var calls sync.WaitGroup
		var refused atomic.Int32
		for range reading + waiting + surplus {
			calls.Go(func() {
				_, err := s.Digests(t.Context(), &comparepb.DigestsRequest{})
				if p, ok := problem.Of(err); ok && p.Kind == problem.Overload {
					refused.Add(1)
				}
			})
			synctest.Wait()
		}
		calls.Wait()
		if took, want := time.Since(began), (1+waiting/reading)*time.Second; refused.Load() != surplus || took != want {
			t.Errorf("got %d refusals and %v, want %d and %v", refused.Load(), took, surplus, want)
		}
	})
}
