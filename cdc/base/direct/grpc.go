package direct

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// GRPC returns a client for a node's gRPC address. Its credentials are those of an option, or else those
// of its first call's context (CredentialsOf). A Dial's option turns the latter off. If the environment has a
// login for the address (LoginsEnv, PasswordEnv), every call brings it.
func GRPC(address string, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	l := &line{TransportCredentials: insecure.NewCredentials(), address: address, pin: PinIn(opts)}
	for _, option := range opts {
		switch o := option.(type) {
		case dialOption:
			l.credentials.CompareAndSwap(nil, new(Credentials))
		case noSecrets:
			l.anonymous = true
		case credentialsOption:
			l.credentials.Store(o.credentials)
		}
	}
	own := []grpc.DialOption{
		grpc.WithNoProxy(), grpc.WithTransportCredentials(l), grpc.WithContextDialer(l.dial),
		grpc.WithChainUnaryInterceptor(l.unary), grpc.WithChainStreamInterceptor(l.stream),
		grpc.WithReadBufferSize(0), // TLS and offerChecksums have a buffer, and a second one would cost a copy
	}
	login, err := LoginAt(address, os.Getenv(PasswordEnv))
	if err != nil {
		return nil, err
	}
	if login != (Login{}) && !l.anonymous {
		own = append(own, grpc.WithPerRPCCredentials(login))
	}
	// The dialer gets the name, and looks it up for each connection. gRPC's own resolver would keep an old address for
	// half a minute, and a failure for up to two. A Dial with TLS needs the name, too.
	target := url.URL{Scheme: "passthrough", Path: "/" + address}
	return grpc.NewClient(target.String(), append(own, opts...)...)
}

type credentialsOption struct {
	grpc.EmptyDialOption
	credentials *Credentials
}

// Option makes GRPC use c. It is for the field Dial of feed.Config and the like.
func (c *Credentials) Option() grpc.DialOption { return credentialsOption{credentials: c} }

// line applies credentials to one gRPC client. TLS or checksums begin after gRPC has dialed, so they pass through
// a proxy.
type line struct {
	credentials.TransportCredentials // those of clear text, for the methods that line lacks
	address                          string
	credentials                      atomic.Pointer[Credentials]
	network                          atomic.Pointer[Dial] // that of the first call
	anonymous                        bool                 // see WithoutSecrets
	pin                              *Pin
	conn                             atomic.Pointer[net.Conn] // the latest one
	unresolved                       atomic.Bool              // the latest dial failed at the lookup
}

func (l *line) dial(ctx context.Context, address string) (net.Conn, error) {
	// Like a node, a tool uses a name's last address while it doesn't resolve. That takes an attempt of its own,
	// because a silent name server uses up the time of the first.
	if last := l.conn.Load(); l.unresolved.Load() && last != nil {
		address = (*last).RemoteAddr().String()
	}
	network := Network(ctx)
	if first := l.network.Load(); first != nil {
		network = *first
	}
	conn, err := network(ctx, address)
	_, unresolved := errors.AsType[*net.DNSError](err)
	l.unresolved.Store(unresolved)
	return conn, err
}

// settled returns the client's credentials. The first caller's context decides if no option has.
func (l *line) settled(ctx context.Context) (*Credentials, error) {
	if l.network.Load() == nil {
		l.network.CompareAndSwap(nil, new(Network(ctx)))
	}
	if l.credentials.Load() == nil {
		c, err := CredentialsOf(ctx)
		if err != nil {
			return nil, err
		}
		l.credentials.CompareAndSwap(nil, c)
	}
	return l.credentials.Load(), nil
}

// ClientHandshake implements credentials.TransportCredentials.
func (l *line) ClientHandshake(ctx context.Context, authority string,
	conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	l.conn.Store(new(conn))
	c, err := l.settled(ctx)
	if err == nil {
		conn, err = c.Secure(ctx, conn, authority)
	}
	if err != nil {
		return nil, nil, err
	}
	if !hasTLS(conn) {
		conn = offerChecksums(ctx, conn)
	}
	return l.TransportCredentials.ClientHandshake(ctx, authority, conn)
}

// Clone implements credentials.TransportCredentials.
func (l *line) Clone() credentials.TransportCredentials { return l }

// withMetadata returns a call's context with its recipient and the operator's token.
func (l *line) withMetadata(ctx context.Context) (context.Context, error) {
	c, err := l.settled(ctx)
	if err != nil {
		return nil, err
	}
	if token := c.tokenFor(l.address); token != "" && !l.anonymous {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	}
	l.pin.address(ctx, func(key, value string) { ctx = metadata.AppendToOutgoingContext(ctx, key, value) })
	return ctx, nil
}

// maybeHangUp closes the connection if a call's error says that it leads to the wrong process.
func (l *line) maybeHangUp(err error) {
	if conn := l.conn.Load(); conn != nil && Misdirected(err) {
		_ = (*conn).Close() // another call may have closed it
	}
}

func (l *line) unary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
	next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	ctx, err := l.withMetadata(ctx)
	if err != nil {
		return err
	}
	var trailer metadata.MD
	err = next(ctx, method, req, reply, conn, append(slices.Clip(opts), grpc.Trailer(&trailer))...)
	l.maybeHangUp(err)
	if s := SpeakerOf(ctx); s != nil {
		*s = Speaker{first(trailer[clusterKey]), first(trailer[doubtKey])}
	}
	return err
}

func (l *line) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := l.withMetadata(ctx)
	if err != nil {
		return nil, err
	}
	return next(ctx, desc, conn, method, append(slices.Clip(opts), grpc.OnFinish(l.maybeHangUp))...)
}

var boilerplate = regexp.MustCompile(
	`rpc error: code = \w+ desc = |(?:last )?connection error: desc = "(?:transport: )?(?:Error while dialing: )?(.*?)"`)

// Plain returns an error's text without the phrases that gRPC wraps around the cause.
func Plain(text string) string { return boilerplate.ReplaceAllString(text, "$1") }
