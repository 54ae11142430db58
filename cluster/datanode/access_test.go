package datanode

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
)

// These tests connect from 127.0.0.2 to play a stranger at 10.9.0.2.
var (
	strangersHome = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}
	stranger      = &net.TCPAddr{IP: net.IPv4(10, 9, 0, 2), Port: 1}
)

type strangers struct{ net.Listener }

func (l strangers) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil && conn.RemoteAddr().(*net.TCPAddr).IP.Equal(strangersHome.IP) {
		return strangersConn{conn}, nil
	}
	return conn, err
}

type strangersConn struct{ net.Conn }

func (strangersConn) RemoteAddr() net.Addr { return stranger }

func dialAsStranger(ctx context.Context, _, addr string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: strangersHome}).DialContext(ctx, "tcp", addr)
}

// startGuarded starts a node with the namespaces default and secret. The latter has a password.
func startGuarded(t *testing.T, tune func(*Options)) *testCluster {
	c := startTuned(t, 1, 1, 1, 1, func(o *Options) {
		l := &o.Listeners
		l.Redis, l.HTTP, l.GRPC, l.Raft = strangers{l.Redis}, strangers{l.HTTP}, strangers{l.GRPC}, strangers{l.Raft}
		l.Namespace["default"] = strangers{l.Namespace["default"]}
		if tune != nil {
			tune(o)
		}
	})
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas, ns.Password = "secret", 1, 1, "sésame"
	_, err := metaadmin.CreateNamespace(t.Context(), c.store, metaadmin.CreateOptions{Namespace: ns, MinNodes: 1})
	must(t, err)
	must(t, metaadmin.WaitReady(t.Context(), c.store, "secret"))
	must(t, c.nodes[0].Serves(t.Context(), "secret"))
	c.fill(c.nodes[0], 0, 1)
	return c
}

// tail reads a namespace's changes and returns the error.
func tail(n *testNode, namespace string, as ...grpc.DialOption) error {
	r, err := feed.Open(context.Background(), feed.Config{Nodes: []string{n.grpc}, Namespace: namespace, From: feed.Earliest(), GiveUp: 1, Dial: as})
	if err != nil {
		return err
	}
	defer r.Close()
	if _, err = r.Next(); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func postFrom(t *testing.T, client *http.Client, url string, headers ...string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, nil)
	must(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := client.Do(req)
	must(t, err)
	must(t, resp.Body.Close())
	return resp.StatusCode
}

func wants(t *testing.T, what string, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

// checkStranger checks what a stranger gets on each port. refusal is "" if the node lets everybody in.
func checkStranger(t *testing.T, n *testNode, refusal string) {
	t.Helper()
	ctx := t.Context()
	bound := redis.NewClient(&redis.Options{Addr: n.bound, Dialer: dialAsStranger, MaxRetries: -1})
	defer bound.Close()
	wants(t, "SET", bound.Set(ctx, "k", "v", 0).Err(), refusal)
	with := redis.NewClient(&redis.Options{Addr: n.redis, Dialer: dialAsStranger, MaxRetries: -1, Username: "secret", Password: "sésame"})
	defer with.Close()
	wants(t, "SET with a password", with.Set(ctx, "k", "v", 0).Err(), "")

	from := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dialAsStranger(ctx, "", addr) })
	wants(t, "tail", tail(n, "default", from), refusal)
	protected := direct.PasswordEnv
	if refusal == "" {
		protected = "" // as in older versions
	}
	wants(t, "tail of a namespace with a password", tail(n, "secret", from), protected)
	t.Setenv(direct.PasswordEnv, "sésame")
	wants(t, "tail with the password", tail(n, "secret", from), "")
	t.Setenv(direct.PasswordEnv, "")
	wants(t, "tail on the node's machine", tail(n, "secret"), "")

	client := &http.Client{Transport: &http.Transport{DialContext: dialAsStranger}}
	want := http.StatusOK
	if refusal != "" {
		want = http.StatusForbidden
	}
	if got := postFrom(t, client, "http://"+n.http+"/synceronly?enable=false"); got != want {
		t.Errorf("POST: %d, want %d", got, want)
	}
	resp, err := client.Get("http://" + n.http + "/health")
	must(t, err)
	must(t, resp.Body.Close())

	conn, err := dialAsStranger(ctx, "", n.opts.Listeners.Raft.Addr().String())
	must(t, err)
	defer conn.Close()
	_, _ = conn.Write(make([]byte, 1000)) // no hello: the transport answers that
	if b, _ := io.ReadAll(conn); (len(b) > 0) != (refusal == "") {
		t.Errorf("raft answers %q", b)
	}
}

func TestStrangers(t *testing.T) {
	c := startGuarded(t, nil)
	checkStranger(t, c.nodes[0], `add "allow": ["10.9.0.2"]`)
}

// A node whose folder an older version made lets everybody in until its configuration says otherwise.
func TestStrangersAfterAnUpgrade(t *testing.T) {
	c := startGuarded(t, func(o *Options) {
		must(t, os.WriteFile(filepath.Join(o.DataDir, "myid"), []byte("7 dc-a\n"), 0o600))
	})
	checkStranger(t, c.nodes[0], "")
}

// Web pages can't change anything, other programs can.
func TestForeignPages(t *testing.T) {
	n := startGuarded(t, nil).nodes[0]
	_, port, err := net.SplitHostPort(n.http)
	must(t, err)
	byName := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", n.http)
	}}}
	page := []string{"Origin", "http://page.example", "Sec-Fetch-Site", "cross-site"}
	for _, c := range []struct {
		client  *http.Client
		host    string
		headers []string
		want    int
	}{
		{http.DefaultClient, "127.0.0.1", nil, 200},
		{http.DefaultClient, "127.0.0.1", page, 403},
		{http.DefaultClient, "127.0.0.1", page[2:], 403},
		{direct.HTTP(0, nil), "127.0.0.1", page, 200},
		{byName, "page.example", append([]string{direct.Header, "1"}, page...), 403}, // its name leads here
		{byName, "node.example", nil, 200},
	} {
		if got := postFrom(t, c.client, "http://"+c.host+":"+port+"/synceronly?enable=false", c.headers...); got != c.want {
			t.Errorf("%s %q: %d, want %d", c.host, c.headers, got, c.want)
		}
	}
	resp, err := http.Post("http://"+n.bound, "text/plain", strings.NewReader("SET t:page was-here\r\n"))
	if err == nil {
		_ = resp.Body.Close()
		t.Errorf("HTTP on the Redis port: %s", resp.Status)
	}
	if got := ask(t, n, "GET", "default:t:page"); got != "" {
		t.Errorf("a page wrote %q", got)
	}
}
