// Package direct makes the clients for nodes of clusters. They connect without a proxy.
//
// The proxy in HTTPS_PROXY and similar variables is for the internet. By default gRPC and net/http
// would also use it to reach another node. Then commands and data would leave the cluster's
// network, and the cluster would stop working when the proxy does. So every client of a node, in
// nodes and in commands, is made here; cli/test/archtest finds those that aren't. Only a
// connection to another cluster may go through a proxy: the environment's (ByEnvironment) or a
// given one (Through), and one to a server that belongs to no cluster (Foreign).
//
// Credentials give a client TLS and the operator's token. They come from an option, from the context
// of its calls, or from the environment, in that order. A client with a Dial takes none from the
// context or the environment: nodes bring their own TLS that way, and never send a token. Foreign
// clients get no credentials at all.
//
// A Pin keeps a client with one cluster, whatever process has the address (identity.go).
//
// Without TLS, connections to gRPC and Redis ports have checksums if the node knows them (checksums.go, redis.go).
package direct

import (
	"context"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
)

// Dial connects to a node's address. It does TLS itself, if any. nil stands for TCP with
// Credentials. Tests use a network in memory.
type Dial func(ctx context.Context, address string) (net.Conn, error)

// Option makes GRPC connect with d.
func (d Dial) Option() grpc.DialOption {
	if d == nil {
		return grpc.EmptyDialOption{}
	}
	return dialOption{grpc.WithContextDialer(d)}
}

type dialOption struct{ grpc.DialOption }

// HTTP returns a client for nodes' HTTP APIs, which keeps up to idle connections to each node. It
// follows no redirection, because a node answers for itself. Requests must bring their own time
// limit in their context. Their URLs begin with http:// even if the connection has TLS.
func HTTP(idle int, dial Dial) *http.Client { return new(Pin).HTTP(idle, dial) }

// HTTP is the function HTTP for the processes of p's cluster.
func (p *Pin) HTTP(idle int, dial Dial) *http.Client {
	connect := dial
	if dial == nil {
		connect = dialWithCredentials
	}
	return &http.Client{
		Transport: transport{sendsToken: dial == nil, pin: p, Transport: &http.Transport{
			DialContext:         func(ctx context.Context, _, address string) (net.Conn, error) { return connect(ctx, address) },
			MaxIdleConnsPerHost: idle, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// TLSOnly returns a Dial with the network and the TLS of ctx. Like every Dial, it sends no token.
func TLSOnly(ctx context.Context) Dial {
	c, err := CredentialsOf(ctx)
	if err != nil {
		return func(context.Context, string) (net.Conn, error) { return nil, err }
	}
	return Dial(c.Dial).On(ctx)
}

func dialWithCredentials(ctx context.Context, address string) (net.Conn, error) {
	c, err := CredentialsOf(ctx)
	if err != nil {
		return nil, err
	}
	return c.Dial(ctx, address)
}
