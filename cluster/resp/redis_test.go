package resp

import (
	"context"
	"net"
	"os/exec"
	"strconv"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// The tests that compare with a real Redis have names that end in AsRedis. They keep the real clock and
// real sockets, as the benchmarks do, because Redis is another process. They assert no duration.

// loopback is the machine's own network.
type loopback struct{}

func (loopback) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

func (loopback) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// startOurs starts one node on loopback, to be compared with Redis.
func startOurs(t testing.TB, change func(*Options), ns *Namespace) *fakeNode {
	return newClusterOn(t, loopback{}, 1, change, ns).nodes[0]
}

// startRedis starts a real Redis server, the reference of these tests, and returns its address.
func startRedis(t testing.TB, args ...string) string {
	testkit.NeedsProcess(t)
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatalf("redis-server is what these tests compare with: %v", err)
	}
	free, err := freeport.Range(2)
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(free)
	addr := "127.0.0.1:" + port
	// A cluster's bus would be 10000 ports higher, where outgoing connections take their ports.
	args = append(args, "--cluster-port", strconv.Itoa(free+1), "--loglevel", "warning")
	cmd := exec.Command(path, append([]string{"--port", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", t.TempDir()}, args...)...)
	cmd.Stdout = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	testkit.Await(t, "redis-server", func() error {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return nc.Close()
	})
	return addr
}

func splitAddr(t testing.TB, addr string) (host, port string) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := strconv.Atoi(port); err != nil {
		t.Fatal(err)
	}
	return host, port
}
