// Package direct makes the clients for nodes of clusters. They connect without a proxy.
//
// The proxy in HTTPS_PROXY and similar variables is for the internet. By default gRPC and net/http
// would also use it to reach another node. Then commands and data would leave the cluster's
// network, and the cluster would stop working when the proxy does. So every client of a node, in
// nodes and in commands, is made here; cli/test/archtest finds those that aren't. Only a
// connection to another cluster may go through a proxy: the environment's (ByEnvironment) or a
// given one (Through), and one to a server that belongs to no cluster (Foreign).
package direct

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// GRPC returns a client for a node's gRPC address. The connection isn't encrypted unless an option
// says so. If the environment has a password (PasswordEnv), every call brings it.
func GRPC(address string, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	own := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if !slices.Contains(opts, ByEnvironment()) {
		own = append(own, grpc.WithNoProxy())
	}
	if p := environmentPassword(); p != (password{}) {
		own = append(own, grpc.WithPerRPCCredentials(p))
	}
	return grpc.NewClient(address, append(own, opts...)...)
}

type byEnvironment struct{ grpc.EmptyDialOption }

// ByEnvironment makes GRPC use the environment's proxy for an address, as gRPC does by default.
func ByEnvironment() grpc.DialOption { return byEnvironment{} }

// Dial connects to a node's address. nil stands for TCP; tests use a network in memory.
type Dial func(ctx context.Context, address string) (net.Conn, error)

// Option makes GRPC connect with d.
func (d Dial) Option() grpc.DialOption {
	if d == nil {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithContextDialer(d)
}

// HTTP returns a client for nodes' HTTP APIs, which keeps up to idle connections to each node. It
// follows no redirection, because a node answers for itself. Requests must bring their own time
// limit in their context.
func HTTP(idle int, dial Dial) *http.Client {
	connect := (&net.Dialer{Timeout: 2 * time.Second}).DialContext
	if dial != nil {
		connect = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	return &http.Client{
		Transport: transport{&http.Transport{
			DialContext:         connect,
			MaxIdleConnsPerHost: idle, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10,
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Through makes gRPC connect through an HTTP proxy that supports CONNECT, given as
// http://host:port.
func Through(proxy string) (grpc.DialOption, error) {
	u, err := url.Parse(proxy)
	if err != nil || u.Scheme != "http" || u.Port() == "" || u.User != nil || u.Path != "" {
		return nil, fmt.Errorf("proxy %q: want http://host:port", proxy)
	}
	return grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		var d net.Dialer
		conn, err := d.DialContext(ctx, "tcp", u.Host)
		if err != nil {
			return nil, fmt.Errorf("proxy %s: %w", u.Host, err)
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		defer stop()
		from, err := tunnel(conn, address)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("proxy %s: connect to %s: %w", u.Host, address, err), conn.Close())
		}
		return &tunneled{conn, from}, nil
	}), nil
}

// tunnel asks the proxy for a connection to address. The node's first bytes may already be in the
// returned reader.
func tunnel(conn net.Conn, address string) (*bufio.Reader, error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Host: address}
	if err := req.Write(conn); err != nil {
		return nil, err
	}
	from := bufio.NewReader(conn)
	resp, err := http.ReadResponse(from, req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return from, nil
}

type tunneled struct {
	net.Conn
	from *bufio.Reader
}

func (t *tunneled) Read(b []byte) (int, error) { return t.from.Read(b) }
