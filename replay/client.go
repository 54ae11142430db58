package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/peer/problem"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// Deadlines of calls.
const (
	askTimeout  = 5 * time.Second
	callTimeout = 20 * time.Second
	// tooFresh is the age below which a topology isn't fetched again. When many calls miss a leader
	// at once, only one of them asks.
	tooFresh = 50 * time.Millisecond
)

// ClientOptions configure a Client. Nodes is required.
type ClientOptions struct {
	// Nodes are the gRPC addresses (host:port) of any nodes of the cluster.
	Nodes []string
	// Dial are additional gRPC options. If there are none, connections are not encrypted.
	Dial []grpc.DialOption
	// Logger gets changes of leaders; nil discards them.
	Logger *slog.Logger
}

// Client calls the partition leaders of one cluster, whichever nodes they are on. Its methods may
// be called from any goroutine. Close it after use.
type Client struct {
	nodes []string
	pool  direct.Pool
	log   *slog.Logger

	mu struct {
		sync.Mutex
		spaces map[string]*space
		known  []string // nodes from the last topology that aren't among nodes
	}
}

// space caches the topology of a namespace.
type space struct {
	asking sync.Mutex // held while nodes are asked

	mu      sync.Mutex
	asked   time.Time
	topo    *replaypb.TopologyResponse
	leaders []string // by partition; "" if unknown
}

// NewClient returns a client that connects on its first call.
func NewClient(o ClientOptions) *Client {
	c := &Client{nodes: slices.Clone(o.Nodes), log: o.Logger}
	c.pool.Options = append([]grpc.DialOption{
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: 5 * time.Second,
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second}}),
	}, o.Dial...)
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	c.mu.spaces = map[string]*space{}
	return c
}

// Close closes the connections. Calls in progress fail.
func (c *Client) Close() error { return c.pool.Close() }

func (c *Client) conn(node string) (replaypb.ReplayClient, error) {
	conn, err := c.pool.Conn(node)
	if errors.Is(err, direct.ErrClosed) {
		return nil, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, What: "the client of the cluster was closed"}
	}
	return replaypb.NewReplayClient(conn), err
}

func (c *Client) space(namespace string) *space {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.mu.spaces[namespace]
	if s == nil {
		s = &space{}
		c.mu.spaces[namespace] = s
	}
	return s
}

// Topology returns a namespace's topology. It asks the nodes until one answers, for at most
// patience. For namespace "" it returns the nodes and the names of the namespaces. The error is a
// *changefeed.Error.
func (c *Client) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	var topo *replaypb.TopologyResponse
	err := persist(ctx, nil, func(ctx context.Context) (err error) {
		topo, err = c.refresh(ctx, namespace, time.Now())
		return err
	})
	if err != nil {
		what := "which namespaces there are"
		if namespace != "" {
			what = fmt.Sprintf("how %q is cut", namespace)
		}
		return nil, failure(err, "the cluster at %v: no node says %s", c.nodes, what)
	}
	return topo, nil
}

// refresh asks one node after the other for the topology until one answers. If another call did so
// after since, refresh returns that topology.
func (c *Client) refresh(ctx context.Context, namespace string, since time.Time) (*replaypb.TopologyResponse, error) {
	s := c.space(namespace)
	s.asking.Lock()
	defer s.asking.Unlock()
	s.mu.Lock()
	topo := s.topo
	fresh := topo != nil && s.asked.After(since.Add(-tooFresh))
	s.mu.Unlock()
	if fresh {
		return topo, nil
	}
	var errs []error
	for _, node := range c.candidates() {
		topo, err := c.ask(ctx, node, namespace)
		if err == nil {
			s.update(topo)
			c.remember(topo)
			return topo, nil
		}
		errs = append(errs, &nodeError{node, err})
		if ctx.Err() != nil {
			break
		}
	}
	return nil, worst(errs)
}

// worst returns the most informative error: a node's answer that the namespace is unknown comes
// before nodes that can't be reached.
func worst(errs []error) error {
	for _, err := range errs {
		if p, ok := problem.Of(err); ok && p.Kind == problem.Unknown {
			return err
		}
	}
	return errors.Join(errs...)
}

func (c *Client) ask(ctx context.Context, node, namespace string) (*replaypb.TopologyResponse, error) {
	rc, err := c.conn(node)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return rc.Topology(ctx, &replaypb.TopologyRequest{Namespace: namespace})
}

// candidates returns the configured nodes, followed by those from the last topology.
func (c *Client) candidates() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Concat(c.nodes, c.mu.known)
}

// maxKnown bounds the number of nodes kept from a topology.
const maxKnown = 16

func (c *Client) remember(topo *replaypb.TopologyResponse) {
	var known []string
	for _, n := range topo.Nodes {
		if n.Alive && n.Grpc != "" && !slices.Contains(c.nodes, n.Grpc) && len(known) < maxKnown {
			known = append(known, n.Grpc)
		}
	}
	c.mu.Lock()
	c.mu.known = known
	c.mu.Unlock()
}

func (s *space) update(topo *replaypb.TopologyResponse) {
	leaders := make([]string, len(topo.Partitions))
	for _, p := range topo.Partitions {
		if int(p.Number) < len(leaders) {
			leaders[p.Number] = p.Leader
		}
	}
	s.mu.Lock()
	s.topo, s.leaders, s.asked = topo, leaders, time.Now()
	s.mu.Unlock()
}

// leader returns the node that is believed to lead a partition. It fetches the topology if no
// leader is known.
func (c *Client) leader(ctx context.Context, namespace string, partition uint32) (string, error) {
	s := c.space(namespace)
	if leader := s.leader(partition); leader != "" {
		return leader, nil
	}
	topo, err := c.refresh(ctx, namespace, time.Now())
	if err != nil {
		return "", err
	}
	if int(partition) >= len(topo.Partitions) {
		return "", problem.New(problem.Unknown, "%s has %d partitions: there is no %s-%d", namespace, len(topo.Partitions), namespace, partition)
	}
	if leader := s.leader(partition); leader != "" {
		return leader, nil
	}
	return "", errNoLeader
}

func (s *space) leader(partition uint32) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if int(partition) < len(s.leaders) {
		return s.leaders[partition]
	}
	return ""
}

// learn updates the cached leader after a call to asked failed: to the leader that the error names,
// or else to unknown.
func (c *Client) learn(namespace string, partition uint32, asked string, err error) {
	hint := ""
	p, ok := problem.Of(err)
	if ok && p.Kind != problem.Elsewhere {
		return
	}
	if ok && p.Leader != asked {
		hint = p.Leader
	}
	s := c.space(namespace)
	s.mu.Lock()
	defer s.mu.Unlock()
	if int(partition) < len(s.leaders) && s.leaders[partition] == asked {
		s.leaders[partition] = hint
		c.log.Debug("replay: a partition's leader is elsewhere", "namespace", namespace, "partition", partition, "asked", asked, "leader", hint)
	}
}

// once makes one attempt at a call to a partition's leader.
func (c *Client) once(ctx context.Context, namespace string, partition uint32, timeout time.Duration, do func(context.Context, replaypb.ReplayClient) error) error {
	leader, err := c.leader(ctx, namespace, partition)
	if err != nil {
		return err
	}
	rc, err := c.conn(leader)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err = do(ctx, rc); err != nil {
		c.learn(namespace, partition, leader, err)
		return &nodeError{leader, err}
	}
	return nil
}

// call makes a call to a partition's leader and retries it for at most patience, so do must be safe
// to repeat. persist explains told.
func (c *Client) call(ctx context.Context, namespace string, partition uint32, told func(error), do func(context.Context, replaypb.ReplayClient) error) error {
	err := persist(ctx, told, func(ctx context.Context) error { return c.once(ctx, namespace, partition, callTimeout, do) })
	if err != nil {
		return failure(err, "%s-%d of the cluster at %v", namespace, partition, c.nodes)
	}
	return nil
}

// Confirm tells a partition of this cluster up to which time a peer has its changes; see
// Replay.Confirm.
func (c *Client) Confirm(ctx context.Context, namespace string, partition uint32, peer string, time int64) (at Moment, err error) {
	err = c.call(ctx, namespace, partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) error {
		r, err := rc.Confirm(ctx, &replaypb.ConfirmRequest{Namespace: namespace, Partition: partition, Peer: peer, Time: time})
		at = Moment{Position: positionOf(r.GetApplied()), Time: r.GetTime(), History: event.History(r.GetHistory()), Born: r.GetBorn()}
		return err
	})
	return at, err
}

// Hash returns the partition hash of a namespace: crc16 or murmur3.
func (c *Client) Hash(ctx context.Context, namespace string) (string, error) {
	topo, err := c.Topology(ctx, namespace)
	if err != nil {
		return "", err
	}
	return topo.Hash, nil
}

// Open returns a sender's checkpoint in a target partition; see Replay.Open. Like the methods
// below, it retries for at most patience and returns a *changefeed.Error.
func (c *Client) Open(ctx context.Context, req *replaypb.OpenRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Open(ctx, req)
	})
}

// Begin calls Replay.Begin.
func (c *Client) Begin(ctx context.Context, req *replaypb.BeginRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Begin(ctx, req)
	})
}

// Adopt calls Replay.Adopt.
func (c *Client) Adopt(ctx context.Context, req *replaypb.AdoptRequest) (*replaypb.OpenResponse, error) {
	return c.openCall(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) (*replaypb.OpenResponse, error) {
		return rc.Adopt(ctx, req)
	})
}

// Forget calls Replay.Forget.
func (c *Client) Forget(ctx context.Context, req *replaypb.ForgetRequest) error {
	return c.call(ctx, req.Namespace, req.Partition, nil, func(ctx context.Context, rc replaypb.ReplayClient) error {
		_, err := rc.Forget(ctx, req)
		return err
	})
}

func (c *Client) openCall(ctx context.Context, namespace string, partition uint32, told func(error),
	do func(context.Context, replaypb.ReplayClient) (*replaypb.OpenResponse, error)) (resp *replaypb.OpenResponse, err error) {
	err = c.call(ctx, namespace, partition, told, func(ctx context.Context, rc replaypb.ReplayClient) (err error) {
		resp, err = do(ctx, rc)
		return err
	})
	return resp, err
}
