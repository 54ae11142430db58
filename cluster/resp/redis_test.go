package resp

import (
	"net"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// startRedis starts a real Redis server, the reference of these tests, and returns its address.
func startRedis(t testing.TB, args ...string) string {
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
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for range 1000 {
		if nc, err := net.Dial("tcp", addr); err == nil {
			nc.Close()
			return addr
		}
		<-tick.C
	}
	t.Fatalf("redis-server on %s doesn't accept connections", addr)
	return ""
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
