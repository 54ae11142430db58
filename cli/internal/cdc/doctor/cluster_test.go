package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// topology implements only the Topology request.
type topology struct {
	replaypb.UnimplementedReplayServer
	nodes []*replaypb.Node
}

func (s *topology) Topology(context.Context, *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	return &replaypb.TopologyResponse{Nodes: s.nodes}, nil
}

// serve starts a cluster whose nodes give these answers to /health, and returns its gRPC address.
func serve(t *testing.T, answers ...http.HandlerFunc) string {
	t.Helper()
	top := &topology{}
	for i, answer := range answers {
		s := httptest.NewServer(answer)
		t.Cleanup(s.Close)
		top.nodes = append(top.nodes, &replaypb.Node{Id: uint64(i + 1), Http: s.Listener.Addr().String(), Alive: true})
	}
	top.nodes = append(top.nodes, &replaypb.Node{Id: 9, Http: "127.0.0.1:1"}) // down: the other nodes report it
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	replaypb.RegisterReplayServer(g, top)
	go g.Serve(l)
	t.Cleanup(g.Stop)
	return l.Addr().String()
}

func dial(t *testing.T, addresses ...string) *client.Cluster {
	c := client.Dial(addresses)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func says(status int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status); fmt.Fprint(w, text) }
}

// Each finding of the nodes appears once, with partition, time and action. A warning is a note.
// A node that isn't checked is more than that.
func TestCluster(t *testing.T) {
	const leader = `{"code":"no-leader","severity":"critical","partition":"default-3","reason":"none","action":"start","since":"2026-11-21T10:00:00Z"}`
	const down = `{"code":"node-down","severity":"warning","node_id":9,"reason":"gone","action":"start","since":"2026-11-21T10:00:00Z"}`
	at := serve(t, says(503, `{"node_id":1,"status":"critical","checks":1,"findings":[`+leader+`,`+down+`]}`),
		says(200, `{"node_id":2,"status":"warning","checks":1,"findings":[`+down+`]}`), says(404, "404 page not found"), says(500, "no"))
	r := Report{Well: true}
	if err := r.Cluster(t.Context(), dial(t, "127.0.0.1:1", at), nil); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := r.Write(&b, time.Date(2026, 11, 21, 10, 1, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	want := `namespace default partition 3: cluster, no-leader (critical for 1 min)
  what: none
  do:   start

cluster node 4: cluster, health-unreachable (warning)
`
	if got := b.String(); r.Well || !strings.HasPrefix(got, want) || strings.Count(got, "cluster node 9: cluster, node-down (note for 1 min)\n  what: gone\n") != 1 ||
		!strings.HasSuffix(got, "0 changefeeds, 0 partitions: unhealthy\n") || len(r.Findings) != 4 ||
		!strings.Contains(got, "cluster node 3: cluster, not-checked (warning)\n") {
		t.Errorf("well: %v\n%s", r.Well, got)
	}
}

// If the changefeeds can't be listed, the cluster's health is read all the same. If that fails too,
// the first error is returned.
func TestClusterWithoutChangefeeds(t *testing.T) {
	unlisted := errors.New("no registry")
	r := Report{Well: true}
	if err := r.Cluster(t.Context(), dial(t, serve(t, says(200, `{"node_id":1,"status":"ok","checks":1}`))), unlisted); err != nil || r.Well || len(r.Findings) != 1 || r.Findings[0].Code != changefeed.CodeRegistry {
		t.Errorf("%v: %+v", err, r)
	}
	if err := r.Cluster(t.Context(), dial(t, "127.0.0.1:1"), unlisted); !errors.Is(err, unlisted) {
		t.Error(err)
	}
}

// The text form shows only a few of hundreds of partitions with the same finding.
func TestWriteAlike(t *testing.T) {
	r := Report{}
	for i := range 300 {
		f := ofCluster(&health.Finding{Code: health.ReplicaSilent, Severity: health.Warning, Partition: fmt.Sprint("default-", i), Node: 2, Reason: "r", Since: now})
		r.Findings = append(r.Findings, f)
	}
	var b strings.Builder
	if err := r.Write(&b, now); err != nil {
		t.Fatal(err)
	}
	if got := b.String(); strings.Count(got, "partition ") != 3 || !strings.Contains(got, "replica-silent: the same for 297 partitions more; --json lists them\n") {
		t.Error(got)
	}
}
