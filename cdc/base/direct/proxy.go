package direct

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
)

// ByEnvironment returns a Dial that uses the environment's proxy for an address, if it has one.
func ByEnvironment() Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
		switch {
		case err != nil:
			return nil, err
		case proxy == nil:
			return Network(ctx)(ctx, address)
		}
		return through(ctx, proxy, address)
	}
}

// Through returns a Dial that uses an HTTP proxy that supports CONNECT, given as http://host:port.
func Through(proxy string) (Dial, error) {
	u, err := url.Parse(proxy)
	if err != nil || u.Scheme != "http" || u.Port() == "" || u.User != nil || u.Path != "" {
		return nil, fmt.Errorf("proxy %q: want http://host:port", proxy)
	}
	return func(ctx context.Context, address string) (net.Conn, error) { return through(ctx, u, address) }, nil
}

func through(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	host := net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), "443")) // gRPC's default
	conn, err := Network(ctx)(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("proxy %s: %w", host, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	from, err := tunnel(conn, proxy.User, address)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("proxy %s: connect to %s: %w", host, address, err), conn.Close())
	}
	return &tunneled{conn, from}, nil
}

// tunnel asks the proxy for a connection to address. user may be nil. The node's first bytes may already
// be in the returned reader.
func tunnel(conn net.Conn, user *url.Userinfo, address string) (*bufio.Reader, error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Host: address, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		both := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		req.Header.Set("Proxy-Authorization", "Basic "+both)
	}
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
