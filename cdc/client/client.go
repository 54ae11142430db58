package client

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

const (
	// maxLearned bounds the number of learned nodes that are asked after the given ones.
	maxLearned = 16
	// idleHTTP is the number of idle HTTP connections that are kept to each node.
	idleHTTP = 4
)

// Options configure a Client.
type Options struct {
	// Nodes are the gRPC addresses (host:port) of any nodes of the cluster.
	Nodes []string
	// AskWithin bounds each node's answer in Ask, Any and Topology; 0 means no limit.
	AskWithin time.Duration
	// Patience is how long a call is repeated after its first failure; 0 means until its context ends.
	Patience time.Duration
	// Unattended also repeats calls whose failure is Unclear. A command leaves it off, because its
	// user wants to read the error at once.
	Unattended bool
	// Locate asks a node for a partition's leader, as a question of Ask. nil takes it from the topology.
	Locate func(ctx context.Context, n Node, namespace string, partition uint32) (leader string, err error)

	// GRPC are further options for gRPC connections. They override the client's own. A direct.Pin among them
	// names the cluster, or learns it.
	GRPC []grpc.DialOption
	// Dial makes the connections for gRPC and HTTP; nil means TCP.
	Dial direct.Dial
	// MaxNodes bounds the number of gRPC connections; 0 means no limit.
	MaxNodes int
	// Logger gets changes of leaders; nil discards them.
	Logger *slog.Logger
}

// Client is a client of one cluster.
type Client struct {
	o    Options
	list canvass.List
	pool direct.Pool
	http *http.Client

	mu struct {
		sync.Mutex
		nodes      []*replaypb.Node // of the last topology
		namespaces map[string]*namespace
	}
}

// Node is a connection to a node. It belongs to the Client.
type Node struct {
	Address string
	Conn    *grpc.ClientConn
}

// New returns a client that connects at its first call. The caller must close it.
func New(o Options) *Client {
	o.Nodes = slices.Clone(o.Nodes)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	pin := direct.PinIn(o.GRPC)
	c := &Client{o: o, http: pin.HTTP(idleHTTP, o.Dial)}
	c.list = canvass.List{Given: o.Nodes, Learned: c.learned, Pin: pin, Probe: question(c, c.probe)}
	c.pool.Limit = o.MaxNodes
	c.pool.Options = append([]grpc.DialOption{
		o.Dial.Option(), pin,
		// A node that vanishes silently must not hold up a call without a deadline.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		// By default gRPC waits up to two minutes before it dials a failed node again.
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: 5 * time.Second,
			Backoff: backoff.Config{
				BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second,
			},
		}),
	}, o.GRPC...)
	c.mu.namespaces = map[string]*namespace{}
	return c
}

// Nodes returns the given addresses. The caller must not change them.
func (c *Client) Nodes() []string { return c.o.Nodes }

// Close closes the connections. gRPC calls in progress fail, and later ones with direct.ErrClosed.
func (c *Client) Close() error {
	c.http.CloseIdleConnections()
	return c.pool.Close()
}

// Conn returns the connection to a node, for a stream that outlives a call. It belongs to the Client.
func (c *Client) Conn(address string) (*grpc.ClientConn, error) { return c.pool.Conn(address) }

// At calls one node once. within bounds the call; 0 means no limit.
func (c *Client) At(ctx context.Context, address string, within time.Duration,
	do func(context.Context, Node) error) error {
	conn, err := c.Conn(address)
	if err != nil {
		return err
	}
	if within > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, within)
		defer cancel()
	}
	return do(ctx, Node{address, conn})
}

// HTTPAddress returns a node's HTTP address as the last topology has it, or "".
func (c *Client) HTTPAddress(n Node) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, known := range c.mu.nodes {
		if known.Grpc == n.Address {
			return known.Http
		}
	}
	return ""
}

// HTTP returns a client for the nodes' HTTP ports, which connects as c does.
func (c *Client) HTTP() *http.Client { return c.http }
