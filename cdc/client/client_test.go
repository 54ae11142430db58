package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

const (
	askWithin = 3 * time.Second
	patience  = 15 * time.Second
)

// cluster has three nodes in memory, and namespace "ns" with one partition. Node 0 leads it at first.
type cluster struct {
	t          *testing.T
	network    *memnet.Network
	nodes      []*node
	topologies atomic.Int64 // how often one was asked for
}

type node struct {
	replaypb.UnimplementedReplayServer
	cluster    *cluster
	host       *memnet.Host
	server     *grpc.Server
	grpc, http string
	leader     atomic.Value // the address of the node that it takes for the leader, or ""
	behind     atomic.Bool  // it doesn't know the namespace yet
}

// inCluster runs a test in a bubble with a new cluster.
func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	testkit.Bubble(t, func(t *testing.T) {
		c := &cluster{t: t, network: memnet.New()}
		for range 3 {
			c.nodes = append(c.nodes, &node{cluster: c, host: c.network.Host(), server: grpc.NewServer()})
		}
		for _, n := range c.nodes {
			replaypb.RegisterReplayServer(n.server, n)
			n.grpc = n.listen(n.server.Serve, n.server.Stop)
			web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				http.Error(w, r.Method+" "+r.Host+r.RequestURI, http.StatusTeapot)
			})}
			n.http = n.listen(web.Serve, func() { _ = web.Close() })
		}
		c.lead(c.nodes[0].grpc)
		test(t, c)
	})
}

func (n *node) listen(serve func(net.Listener) error, stop func()) (address string) {
	l, err := n.host.Listen("127.0.0.1:0")
	if err != nil {
		n.cluster.t.Fatal(err)
	}
	go func() { _ = serve(l) }() // the bubble waits for it
	n.cluster.t.Cleanup(stop)
	return l.Addr().String()
}

func (c *cluster) lead(leader string) {
	for _, n := range c.nodes {
		n.leader.Store(leader)
	}
}

// client returns a client that is given the nodes with these numbers.
func (c *cluster) client(o Options, given ...int) *Client {
	o.AskWithin, o.Dial = askWithin, c.network.Host().Dial
	for _, i := range given {
		o.Nodes = append(o.Nodes, c.nodes[i].grpc)
	}
	client := New(o)
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

func (n *node) Topology(_ context.Context, req *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	n.cluster.topologies.Add(1)
	if req.Namespace != "ns" || n.behind.Load() {
		return nil, problem.New(problem.Unknown, "no such namespace")
	}
	top := &replaypb.TopologyResponse{Cluster: "dc", Partitions: []*replaypb.Partition{{Leader: n.leader.Load().(string)}}}
	for _, other := range n.cluster.nodes {
		top.Nodes = append(top.Nodes, &replaypb.Node{Grpc: other.grpc, Http: other.http, Alive: true})
	}
	return top, nil
}

func (n *node) Places(context.Context, *replaypb.PlacesRequest) (*replaypb.PlacesResponse, error) {
	if leader := n.leader.Load().(string); leader != n.grpc {
		return nil, &problem.Error{Kind: problem.Elsewhere, Leader: leader, What: "it doesn't lead"}
	}
	return &replaypb.PlacesResponse{}, nil
}

// outcome describes a call to the leader.
type outcome struct {
	asked []string
	took  time.Duration
	err   error
}

func atLeader(ctx context.Context, c *Client) (o outcome) {
	began := time.Now()
	o.err = c.AtLeader(ctx, Call{Namespace: "ns"}, func(ctx context.Context, n Node) error {
		o.asked = append(o.asked, n.Address)
		_, err := replaypb.NewReplayClient(n.Conn).Places(ctx, &replaypb.PlacesRequest{})
		return err
	})
	o.took = time.Since(began)
	return o
}

// Calls share one lookup, a known leader costs none, and a named leader is called without a pause.
func TestLeaderIsRemembered(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		client := c.client(Options{}, 2)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if o := atLeader(t.Context(), client); o.err != nil {
					t.Error(o.err)
				}
			})
		}
		all.Wait()
		time.Sleep(time.Minute)
		old, next := c.nodes[0].grpc, c.nodes[1].grpc
		c.lead(next)
		if o := atLeader(t.Context(), client); o.err != nil || o.took != 0 || !slices.Equal(o.asked, []string{old, next}) {
			t.Errorf("%+v", o)
		}
		if n, leader := c.topologies.Load(), client.Leader("ns", 0); n != 1 || leader != next {
			t.Errorf("%d lookups, leader %q, want 1 and %s", n, leader, next)
		}
	})
}

// The only given node leads, and vanishes without closing its connections.
func TestLearnedNodesNameTheNextLeader(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		client := c.client(Options{Patience: patience}, 0)
		if o := atLeader(t.Context(), client); o.err != nil {
			t.Fatal(o.err)
		}
		c.nodes[0].host.Isolate(true)
		c.lead(c.nodes[2].grpc)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if o := atLeader(ctx, client); o.err != nil || o.asked[len(o.asked)-1] != c.nodes[2].grpc {
			t.Errorf("%+v", o)
		}
	})
}

func TestWithoutALeader(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		const pause = patience / 30
		client := c.client(Options{Patience: patience}, 0)
		c.lead("")
		o := atLeader(t.Context(), client)
		if !errors.Is(o.err, ErrNoLeader) || !client.Repeats(o.err) || o.took < patience || o.took > patience+pause {
			t.Errorf("%+v", o)
		}
		const election = 10 * time.Second
		time.AfterFunc(election, func() { c.lead(c.nodes[1].grpc) })
		if o := atLeader(t.Context(), client); o.err != nil || o.took > election+pause {
			t.Errorf("with an election: %+v", o)
		}
	})
}

// Two nodes that name each other don't make the client spin. Without a patience it tries until the
// context ends.
func TestNodesNameEachOther(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.nodes[0].leader.Store(c.nodes[1].grpc)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if o := atLeader(ctx, c.client(Options{}, 0)); o.err == nil || o.took != 2*time.Minute || len(o.asked) > 60 {
			t.Errorf("%d calls in %s: %v", len(o.asked), o.took, o.err)
		}
	})
}

// If no node answers, a command learns that at once, and a service keeps trying.
func TestNobodyAnswers(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.nodes[0].host.Isolate(true)
		c.nodes[1].server.Stop()
		o := atLeader(t.Context(), c.client(Options{Patience: patience}, 0, 1))
		all, _ := errors.AsType[Unanswered](o.err)
		if len(all) != 2 || all[0].Address != c.nodes[0].grpc || all[1].Address != c.nodes[1].grpc || o.took != askWithin {
			t.Errorf("a command: %+v", o)
		}
		time.AfterFunc(10*time.Second, func() { c.nodes[0].host.Isolate(false) })
		if o := atLeader(t.Context(), c.client(Options{Patience: patience, Unattended: true}, 0, 1)); o.err != nil {
			t.Errorf("a service: %+v", o)
		}
	})
}

func TestUnknown(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.nodes[0].server.Stop()
		c.nodes[1].behind.Store(true)
		client := c.client(Options{Patience: patience, Unattended: true}, 0, 1, 2)
		if _, err := client.Topology(t.Context(), "ns"); err != nil {
			t.Errorf("a namespace that the last node knows: %v", err)
		}
		_, err := client.Topology(t.Context(), "other")
		if p, ok := problem.Of(err); !ok || p.Kind != problem.Unknown || client.Repeats(err) {
			t.Errorf("another namespace: %v", err)
		}
		err = client.AtLeader(t.Context(), Call{Namespace: "ns", Partition: 1}, nil)
		e, ok := errors.AsType[*NoPartition](err)
		if !ok || e.Cluster != "dc" || e.Error() != "ns has 1 partitions: there is no ns-1" || client.Repeats(err) {
			t.Errorf("another partition: %v", err)
		}
	})
}

func TestHTTP(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		client := c.client(Options{}, 1)
		err := client.AtLeader(t.Context(), Call{Namespace: "ns"}, func(ctx context.Context, n Node) error {
			resp, err := client.HTTP().Post("http://"+client.HTTPAddress(n)+"/a?b=c", "", nil)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			want := "POST " + c.nodes[0].http + "/a?b=c\n"
			if err == nil && (resp.StatusCode != http.StatusTeapot || string(body) != want) {
				err = fmt.Errorf("%s: %q, want %q", resp.Status, body, want)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestConnectionsEnd(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		client := c.client(Options{MaxNodes: 1, Unattended: true, Patience: patience}, 1)
		if o := atLeader(t.Context(), client); o.err == nil || o.err.Error() != "over 1 nodes" {
			t.Errorf("a second node: %+v", o)
		}
		_ = client.Close()
		if o := atLeader(t.Context(), client); !errors.Is(o.err, direct.ErrClosed) || o.took >= patience {
			t.Errorf("after Close: %+v", o)
		}
	})
}

func TestClassify(t *testing.T) {
	sent := func(kind problem.Kind) error { return problem.New(kind, "x").GRPCStatus().Err() }
	down, old := status.Error(codes.Unavailable, "x"), status.Error(codes.Unimplemented, "x")
	at := func(err error) *NodeError { return &NodeError{Address: "a", Err: err} }
	for want, errs := range map[Class][]error{
		Final: {
			nil, errors.New("the caller's own"), old, status.Error(codes.InvalidArgument, "x"),
			sent(problem.Unknown), sent(problem.Gap), sent(problem.Refused), Unanswered{at(old)},
		},
		Temporary: {
			down, at(down), ErrNoLeader,
			sent(problem.Elsewhere), sent(problem.Waits), sent(problem.Overload), sent(problem.Outcome),
		},
		Unclear: {
			status.Error(codes.DeadlineExceeded, "x"), status.Error(codes.Internal, "x"),
			Unanswered{at(down)}, Unanswered{at(sent(problem.Unknown)), at(down)},
		},
	} {
		for i, err := range errs {
			if got := Classify(err); got != want {
				t.Errorf("error %d of class %d has class %d: %v", i, want, got, err)
			}
		}
	}
}
