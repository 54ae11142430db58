package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cluster/meta"
)

func handle(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/echo":
		user, password, _ := r.BasicAuth()
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %s:%s %s", r.Method, r.URL, user, password, body)
	case "/role":
		Reply(w, Role{Partition: r.FormValue("p")})
	case "/refuse":
		Refuse(w, http.StatusConflict, errors.New("busy"))
	case "/cut":
		w.Header().Set("Content-Length", "9")
	case "/hang":
		<-r.Context().Done()
	}
}

// startNode serves handle on a network in memory.
func startNode(t *testing.T) (*http.Client, *meta.NodeView) {
	network := memnet.New()
	l, err := network.Host().Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(handle)}
	go s.Serve(l)
	t.Cleanup(func() { _ = s.Close() })
	node := meta.Node{ID: 7, BroadcastAddr: "127.0.0.1", HTTPPort: l.Addr().(*net.TCPAddr).Port}
	return direct.HTTP(1, network.Host().Dial), &meta.NodeView{Node: node}
}

func TestDo(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		web, node := startNode(t)
		post := Request{Method: "POST", Target: "/echo?a=b", Body: []byte("{}"), Login: url.UserPassword("", "p@")}
		for _, c := range []struct {
			req           Request
			limit         int64
			body, message string
		}{
			{post, 0, "POST /echo?a=b :p@ {}", ""},
			{Request{Target: "/echo"}, 5, "GET /", ""},
			{Request{Target: "/refuse"}, 0, `{"message":"busy"}` + "\n", "busy"},
		} {
			c.req.Address = Address(&node.Node)
			a, err := Client{HTTP: web, Limit: c.limit}.Do(t.Context(), c.req)
			if err != nil {
				t.Fatal(err)
			}
			if string(a.Body) != c.body || a.Message() != c.message {
				t.Errorf("got %q and message %q, want %q and %q", a.Body, a.Message(), c.body, c.message)
			}
		}
	})
}

func TestAskPeer(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		web, node := startNode(t)
		var got Role
		ask := func(path string) error {
			return AskPeer(t.Context(), web, "GET", node, path, url.Values{"p": {"a&b"}}, &got)
		}
		if err := ask("/role"); err != nil || got.Partition != "a&b" {
			t.Errorf("got %+v, %v", got, err)
		}
		for path, want := range map[string]string{
			"/refuse": `node 7: /refuse: 409 Conflict: {"message":"busy"}`,
			"/cut":    "node 7: /cut: unexpected EOF",
			"/echo":   "node 7: /echo: its answer can't be read: ",
		} {
			if err := ask(path); err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		began := time.Now()
		if err := ask("/hang"); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != PeerTimeout {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
