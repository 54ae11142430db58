package direct

import (
	"context"
	"net"
)

type networkKey struct{}

// WithNetwork returns a context in which network takes the place of TCP, below proxies and TLS. Whole programs
// run on a network in memory that way.
func WithNetwork(ctx context.Context, network Dial) context.Context {
	return context.WithValue(ctx, networkKey{}, network)
}

// Network returns the network of a context. The default is TCP, bounded only by the context of each call.
func Network(ctx context.Context) Dial {
	if network, ok := ctx.Value(networkKey{}).(Dial); ok {
		return network
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
}

// TCP is the Dial without a proxy, TLS or a token.
func TCP(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialWithin)
	defer cancel()
	return Network(ctx)(ctx, address)
}

// On returns a Dial that uses the network of ctx. Libraries dial with contexts of their own.
func (d Dial) On(ctx context.Context) Dial {
	network := Network(ctx)
	return func(ctx context.Context, address string) (net.Conn, error) {
		return d(WithNetwork(ctx, network), address)
	}
}
