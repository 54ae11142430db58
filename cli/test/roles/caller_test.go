package roles

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/secure"
)

// role is what a caller has to show.
type role struct {
	name, address   string
	password, token bool
	certificate     secure.Role
	of              string // the certificate's cluster
}

const (
	home      = "a" // the cluster under test
	firstNode = "10.0.0.1"
)

var (
	shopper         = role{name: "password", address: strangerAddress, password: true}
	allowed         = role{name: "allowed address", address: allowedAddress}
	syncerRole      = role{name: "syncer", address: strangerAddress, certificate: secure.Syncer, of: home}
	tokenHolder     = role{name: "operator by token", address: strangerAddress, token: true}
	certifiedPerson = role{name: "operator", address: strangerAddress, certificate: secure.Operator, of: home}

	allRoles = []role{
		{name: "unauthenticated client", address: strangerAddress},
		allowed, shopper, syncerRole, tokenHolder, certifiedPerson,
		{name: "allowed address with password", address: allowedAddress, password: true},
		{name: "node by address", address: firstNode},
		{name: "node", address: strangerAddress, certificate: secure.Node, of: home},
		{name: "node of another cluster", address: strangerAddress, certificate: secure.Node, of: "b"},
		{name: "operator of another cluster", address: strangerAddress, certificate: secure.Operator, of: "b"},
	}
)

// caller sends requests in a role.
type caller struct {
	*world
	role
	tls  bool
	dial direct.Dial
	web  *http.Client
}

func (w *world) as(r role) *caller {
	c := &caller{world: w, role: r, tls: r.certificate != "" || w.setup.mode == secure.Require, dial: w.from(r.address)}
	if plain := c.dial; c.tls {
		keys := w.keys(secure.Peer{Role: r.certificate, Cluster: r.of, Name: "ann"})
		c.dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := plain(ctx, address)
			if err != nil {
				return nil, err
			}
			return secure.Ring{keys}.Client(ctx, conn, address)
		}
	}
	c.web = direct.HTTP(1, c.dial)
	w.t.Cleanup(c.web.CloseIdleConnections)
	return c
}

func (c *caller) http(method, url string) (status int, body string) { return c.send(method, url, "") }

func (c *caller) send(method, url, content string) (status int, body string) {
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+url, strings.NewReader(content))
	c.must(err)
	if c.password {
		req.SetBasicAuth("shop", password)
	}
	if c.token {
		req.Header.Add("Authorization", "Bearer "+token)
	}
	resp, err := c.web.Do(req)
	c.must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	c.must(err)
	return resp.StatusCode, string(text)
}

// context returns the context for gRPC calls.
func (c *caller) context() context.Context {
	ctx := c.t.Context()
	if c.password {
		ctx = metadata.AppendToOutgoingContext(ctx, direct.PasswordKey, password)
	}
	if c.token {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
	}
	return ctx
}

func (c *caller) grpc(address string) *grpc.ClientConn {
	conn, err := direct.GRPC(address, c.dial.Option())
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// redis is a connection to a Redis port.
type redis struct {
	*caller
	net.Conn
	in *bufio.Reader
}

// redis connects, gives the token if the role has it, and then sends some commands that must succeed.
func (c *caller) redis(address string, first ...string) *redis {
	conn, err := c.dial(c.t.Context(), address)
	c.must(err)
	c.t.Cleanup(func() { _ = conn.Close() })
	r := &redis{c, conn, bufio.NewReader(conn)}
	if c.token {
		r.do("AUTH @operator " + token)
	}
	for _, line := range first {
		r.want(line, "+OK")
	}
	return r
}

// do sends a command and returns its reply. Arrays are joined by spaces.
func (r *redis) do(line string) string {
	_, err := io.WriteString(r, line+"\r\n")
	r.must(err)
	return r.reply()
}

func (r *redis) reply() string {
	text, err := r.in.ReadString('\n')
	r.must(err)
	text = strings.TrimSpace(text)
	var n int
	if _, err := fmt.Sscanf(text, "$%d", &n); err == nil && n >= 0 {
		bulk := make([]byte, n+2)
		_, err = io.ReadFull(r.in, bulk)
		r.must(err)
		return string(bulk[:n])
	}
	if _, err := fmt.Sscanf(text, "*%d", &n); err == nil {
		for range n {
			text += " " + r.reply()
		}
	}
	return text
}

func (r *redis) want(line, prefix string) {
	r.t.Helper()
	if got := r.do(line); !strings.HasPrefix(got, prefix) {
		r.t.Errorf("%s: %s: got %q, want %q", r.name, line, got, prefix)
	}
}
