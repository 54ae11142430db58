package direct

import (
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Go reads the environment's proxy only once in a process, so this is one test.
func TestNoProxyIsAsked(t *testing.T) {
	proxy, asked := listen(t), make(chan struct{}, 1000)
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		t.Setenv(name, "http://"+proxy.Addr().String())
	}
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
	go func() {
		for {
			conn, err := proxy.Accept()
			if err != nil {
				return
			}
			asked <- struct{}{}
			_ = conn.Close()
		}
	}()
	// Go never uses a proxy for "localhost" and 127.0.0.1. It doesn't recognise "LOCALHOST".
	byName := func(l net.Listener) string { return strings.Replace(l.Addr().String(), "127.0.0.1", "LOCALHOST", 1) }

	node, api := listen(t), listen(t)
	server := grpc.NewServer()
	go func() { _ = server.Serve(node) }()
	defer server.Stop()
	conn, err := GRPC(byName(node))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure || !conn.WaitForStateChange(t.Context(), state) {
			t.Fatalf("gRPC doesn't reach the node: %v", state)
		}
	}

	go func() { _ = http.Serve(api, http.NotFoundHandler()) }()
	client := HTTP(1, nil)
	client.Timeout = 10 * time.Second
	resp, err := client.Get("http://" + byName(api))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if len(asked) > 0 {
		t.Errorf("the proxy was asked %d times", len(asked))
	}

	other, err := GRPC(byName(node), ByEnvironment().Option())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	other.Connect()
	select {
	case <-asked:
	case <-time.After(time.Minute):
		t.Error("a connection to another cluster doesn't ask the proxy")
	}
}
