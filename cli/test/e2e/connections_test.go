package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestConnections has a cluster of its own, because its pipelines take much of a node's memory for clients.
func TestConnections(t *testing.T) {
	t.Parallel()
	certs := certificates(t.TempDir())
	certs.run(t, "--cluster-id", "a", "--hosts", "127.0.0.1")
	c := ownCluster(t, processes.Options{ClusterID: "a", Nodes: 2, Partitions: 1, Replicas: 2,
		Configure: func(i int, c *config.Config) {
			steadyLeaders(i, c)
			c.Files, c.FirstMode = certs.files("node-127.0.0.1"), secure.Accept
		}})
	leads := slices.Index(c.Nodes, leaderOf(t, c, "default", 0))
	leader, follower := c.Nodes[leads].Bound("default"), c.Nodes[1-leads].Bound("default")
	oracle, seed := conformance.StartRedis(t), testkit.Seed(t)
	t.Run("leader", func(t *testing.T) { conformance.RunConnections(t, leader, oracle, seed) })
	t.Run("follower", func(t *testing.T) { conformance.RunConnections(t, follower, oracle, seed+1) })
	t.Run("256 MiB with TLS", func(t *testing.T) { testLongestPipeline(t, follower, certs) })
}

// go-redis sends all of a pipeline before it reads.
func testLongestPipeline(t *testing.T, addr string, certs certificates) {
	ca, err := os.ReadFile(certs.file("ca.crt"))
	must(t, "authority", err)
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(ca)
	client := redis.NewClient(&redis.Options{
		Addr: addr, TLSConfig: trust, MaxRetries: -1, DialTimeout: testkit.Patience, ReadTimeout: testkit.Patience,
	})
	defer client.Close()
	const parts = 256
	ctx, pipe, value := t.Context(), client.Pipeline(), strings.Repeat("v", 64<<10)
	var reads []*redis.StringCmd
	for range parts {
		pipe.Incr(ctx, "parts")
		pipe.Set(ctx, "page", value, 0)
		reads = append(reads, pipe.Get(ctx, "page"))
		for range 15 {
			reads = append(reads, pipe.Echo(ctx, value))
		}
	}
	_, err = pipe.Exec(ctx)
	must(t, "pipeline", err)
	wrong := slices.IndexFunc(reads, func(r *redis.StringCmd) bool { return r.Val() != value })
	if n, err := client.Get(ctx, "parts").Int(); wrong >= 0 || n != parts {
		t.Errorf("first wrong reply: %d; counter: %d, %v", wrong, n, err)
	}
}
