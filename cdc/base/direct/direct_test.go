package direct

import (
	"errors"
	"net"
	"net/http"
	"os"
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

// proxy is the proxy in the environment. It outlives each test, because Go reads the variables only
// once in a process.
var proxy *net.TCPListener

func TestMain(m *testing.M) {
	var err error
	if proxy, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
		panic(err)
	}
	defer proxy.Close()
	url := "http://" + proxy.Addr().String()
	for name, value := range map[string]string{"https_proxy": url, "http_proxy": url, "no_proxy": ""} {
		if err := errors.Join(os.Setenv(name, value), os.Setenv(strings.ToUpper(name), value)); err != nil {
			panic(err)
		}
	}
	m.Run()
}

// The proxy answers nobody, so a client that gets an answer has not asked it.
func TestNoProxyIsAsked(t *testing.T) {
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

	other, err := GRPC(byName(node), ByEnvironment().Option())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	other.Connect()
	_ = proxy.SetDeadline(time.Now().Add(time.Minute)) // fails only after Close
	asked, err := proxy.Accept()
	if err != nil {
		t.Fatalf("a connection to another cluster doesn't ask the proxy: %v", err)
	}
	// The client ends first. Otherwise it could connect again, and the next run would accept that.
	if err := errors.Join(other.Close(), asked.Close()); err != nil {
		t.Error(err)
	}
}

func TestPlain(t *testing.T) {
	const text = `n1: rpc error: code = Unavailable desc = connection error: desc = "transport: Error while dialing: ` +
		`dial tcp 127.0.0.1:1: connect: connection refused"; try later`
	if got := Plain(text); got != "n1: dial tcp 127.0.0.1:1: connect: connection refused; try later" {
		t.Errorf("got %s", got)
	}
}
