package datanode

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
)

// stranger connects so that nodes see the address 10.9.0.2.
type stranger struct {
	*network
	mu   sync.Mutex
	from map[string]bool // the local addresses of its connections
}

func (s *stranger) dialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	s.mu.Lock() // until the address is known, because the node may accept before dial returns
	defer s.mu.Unlock()
	conn, err := s.dial(ctx, addr)
	if err == nil {
		s.from[conn.LocalAddr().String()] = true
	}
	return conn, err
}

type strangersListener struct {
	net.Listener
	stranger *stranger
}

func (l strangersListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	l.stranger.mu.Lock()
	defer l.stranger.mu.Unlock()
	if err == nil && l.stranger.from[conn.RemoteAddr().String()] {
		return strangersConn{conn}, nil
	}
	return conn, err
}

type strangersConn struct{ net.Conn }

func (strangersConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 9, 0, 2), Port: 1} }

// startGuarded starts a node with the namespaces default and secret. The latter has a password.
func startGuarded(t *testing.T, tune func(*Options)) (*testNode, *stranger) {
	s := &stranger{network: inMemory(t), from: map[string]bool{}}
	c := s.startCluster(1, 1, 1, 1, func(o *Options) {
		l := &o.Listeners
		for _, port := range []*net.Listener{&l.Redis, &l.HTTP, &l.GRPC, &l.Raft} {
			*port = strangersListener{*port, s}
		}
		l.Namespace["default"] = strangersListener{l.Namespace["default"], s}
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
	return c.nodes[0], s
}

// tail reads a namespace's changes and returns the error.
func tail(n *testNode, namespace string, dial direct.Dial) error {
	r, err := feed.Open(context.Background(), feed.Config{
		Nodes: []string{n.grpc}, Namespace: namespace, From: feed.Earliest(), GiveUp: 1,
		Dial: []grpc.DialOption{dial.Option()},
	})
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
func checkStranger(t *testing.T, n *testNode, s *stranger, refusal string) {
	t.Helper()
	ctx := t.Context()
	bound := n.connect(redis.Options{Addr: n.bound, Dialer: s.dialContext, MaxRetries: -1})
	wants(t, "SET", bound.Set(ctx, "k", "v", 0).Err(), refusal)
	with := n.connect(redis.Options{
		Addr: n.redis, Dialer: s.dialContext, MaxRetries: -1, Username: "secret", Password: "sésame",
	})
	wants(t, "SET with a password", with.Set(ctx, "k", "v", 0).Err(), "")

	from := func(ctx context.Context, addr string) (net.Conn, error) { return s.dialContext(ctx, "", addr) }
	wants(t, "tail", tail(n, "default", from), refusal)
	protected := direct.PasswordEnv
	if refusal == "" {
		protected = "" // as in older versions
	}
	wants(t, "tail of a namespace with a password", tail(n, "secret", from), protected)
	t.Setenv(direct.PasswordEnv, "sésame")
	wants(t, "tail with the password", tail(n, "secret", from), "")
	t.Setenv(direct.PasswordEnv, "")
	wants(t, "tail on the node's machine", tail(n, "secret", n.dial), "")

	client := &http.Client{Transport: &http.Transport{DialContext: s.dialContext}}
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

	conn, err := s.dialContext(ctx, "", n.opts.Listeners.Raft.Addr().String())
	must(t, err)
	defer conn.Close()
	_, _ = conn.Write(make([]byte, 1000)) // no hello: the transport answers that
	if b, _ := io.ReadAll(conn); (len(b) > 0) != (refusal == "") {
		t.Errorf("raft answers %q", b)
	}
}

func TestStrangers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, s := startGuarded(t, nil)
		checkStranger(t, n, s, `add "allow": ["10.9.0.2"]`)
	})
}

// A node whose folder an older version made lets everybody in until its configuration says otherwise.
func TestStrangersAfterAnUpgrade(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, s := startGuarded(t, func(o *Options) {
			must(t, os.WriteFile(filepath.Join(o.DataDir, "myid"), []byte("7 dc-a\n"), 0o600))
		})
		checkStranger(t, n, s, "")
	})
}

// Web pages can't change anything, other programs can.
func TestForeignPages(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := startGuarded(t, nil)
		_, port, err := net.SplitHostPort(n.http)
		must(t, err)
		byName := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return n.dial(ctx, n.http)
		}}}
		page := []string{"Origin", "http://page.example", "Sec-Fetch-Site", "cross-site"}
		for _, c := range []struct {
			client  *http.Client
			host    string
			headers []string
			want    int
		}{
			{n.web, "127.0.0.1", nil, 200},
			{n.web, "127.0.0.1", page, 403},
			{n.web, "127.0.0.1", page[2:], 403},
			{direct.HTTP(0, n.dial), "127.0.0.1", page, 200},
			{byName, "page.example", append([]string{direct.Header, "1"}, page...), 403}, // its name leads here
			{byName, "node.example", nil, 200},
		} {
			if got := postFrom(t, c.client, "http://"+c.host+":"+port+"/synceronly?enable=false", c.headers...); got != c.want {
				t.Errorf("%s %q: %d, want %d", c.host, c.headers, got, c.want)
			}
		}
		resp, err := n.web.Post("http://"+n.bound, "text/plain", strings.NewReader("SET t:page was-here\r\n"))
		if err == nil {
			_ = resp.Body.Close()
			t.Errorf("HTTP on the Redis port: %s", resp.Status)
		}
		if got := ask(t, n, "GET", "default:t:page"); got != "" {
			t.Errorf("a page wrote %q", got)
		}
	})
}

// refusals counts the lines of a log that report a refused connection.
type refusals struct{ atomic.Int32 }

func (r *refusals) Write(line []byte) (int, error) {
	r.Add(int32(strings.Count(string(line), "a connection was refused")))
	return len(line), nil
}

func TestOnlyRefusalsAreLoggedAsSuch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var logged refusals
		n, s := startGuarded(t, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&logged, nil)) })
		resp, err := (&http.Client{Transport: &http.Transport{DialContext: s.dialContext}}).Get("http://" + n.http + "/health")
		must(t, err)
		must(t, resp.Body.Close())
		with := n.connect(redis.Options{Addr: n.redis, Dialer: s.dialContext, Username: "secret", Password: "sésame"})
		if must(t, with.Ping(t.Context()).Err()); logged.Load() != 0 {
			t.Error("a probe or a client with a password counts as refused")
		}
		without := n.connect(redis.Options{Addr: n.bound, Dialer: s.dialContext, MaxRetries: -1})
		wants(t, "GET", without.Get(t.Context(), "k").Err(), "DENIED")
		time.Sleep(2 * time.Minute)
		from := func(ctx context.Context, addr string) (net.Conn, error) { return s.dialContext(ctx, "", addr) }
		if wants(t, "tail", tail(n, "default", from), "allow"); logged.Load() != 2 {
			t.Errorf("%d of 2 refusals are logged", logged.Load())
		}
	})
}
