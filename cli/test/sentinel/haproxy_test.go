package sentinel

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// startHAProxy starts HAProxy with the example's configuration and the clusters' nodes, and returns its address.
func startHAProxy(t *testing.T, clusters ...*processes.Cluster) string {
	example, err := os.ReadFile("../../../deployments/examples/haproxy.cfg")
	must(t, "the example", err)
	ports, err := freeport.Find(1)
	must(t, "a port", err)
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	var config string
	for line := range strings.Lines(string(example)) {
		if !strings.HasPrefix(strings.TrimSpace(line), "server ") {
			config += strings.NewReplacer(":6379", address, "/shop", "/default").Replace(line)
		}
	}
	for _, c := range clusters {
		for _, n := range c.Nodes {
			config += fmt.Sprintf("server %s-%s %s port %d\n", c.ClusterID, n.Name, n.Bound("default"), n.Config.HTTPPort)
		}
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	must(t, file, os.WriteFile(file, []byte(config), 0o600))
	keepRunning(t, processes.New("haproxy", file+".log", "haproxy", "-db", "-f", file))
	return address
}

// request sends one command on a connection of its own, as PHP's clients do. It repeats nothing.
func request(address string, args ...any) (string, error) {
	client := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DialerRetries: 1, ReadTimeout: testkit.Patience})
	defer client.Close()
	reply, err := client.Do(context.Background(), args...).Result()
	return fmt.Sprint(reply), err
}

func TestPlannedRestartsBehindHAProxy(t *testing.T) {
	c := startCluster(t, "dc-a")
	address := startHAProxy(t, c)
	testkit.Await(t, "HAProxy", func() error {
		_, err := request(address, "SET", "hits", 0)
		return err
	})
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var served atomic.Int64
	for range 4 {
		clients.Go(func() {
			for wait.For(ctx, 50*time.Millisecond) == nil {
				if _, err := request(address, "INCR", "hits"); err != nil {
					t.Errorf("a request has failed: %v", err)
				} else {
					served.Add(1)
				}
			}
		})
	}
	// At the clients' pace, these requests outlast the checks after which HAProxy removes or adds a node.
	awaitRequests := func() {
		goal := served.Load() + 320
		testkit.Eventually(t, "more requests", func() bool { return served.Load() >= goal })
	}
	for _, n := range c.Nodes {
		must(t, "stop", n.Stop(bounded(t)))
		awaitRequests()
		must(t, "start", n.Start())
		must(t, "start", c.Ready(bounded(t), n))
		awaitRequests()
	}
	stop()
	clients.Wait()
	if got, err := request(address, "GET", "hits"); got != fmt.Sprint(served.Load()) {
		t.Errorf("the counter is %s, %v, after %d requests", got, err, served.Load())
	}
}
