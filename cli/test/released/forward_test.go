package released

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// receiptlessRelease is 1.4.0, the last whose leaders log no receipts.
	receiptlessRelease = "80bfb793"
	// messagelessRelease is 1.5.0, whose receipts lack the messages of scripts.
	messagelessRelease = "a9453a7a"
)

// TestForwardingBetweenReleases upgrades the nodes of a cluster one by one. At each stage, each node leads in turn, and
// all take writes. Then the leader freezes with a write on its way.
//
//zankv:test release
func TestForwardingBetweenReleases(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	for _, release := range []string{receiptlessRelease, messagelessRelease} {
		t.Run(release, func(t *testing.T) { forwardBetweenReleases(t, release) })
	}
}

func forwardBetweenReleases(t *testing.T, release string) {
	must(t, processes.SeeSources())
	current, err := processes.Build(false)
	must(t, err)
	old, err := processes.BuildRelease(release)
	must(t, err)
	dir := t.TempDir()
	link := func(node int) string { return filepath.Join(dir, fmt.Sprint("zankv", node)) }
	for node := range 3 {
		must(t, os.Symlink(old.Zankv, link(node)))
	}
	c, err := processes.Start(patient(t), processes.Options{
		Binaries: old, Dir: dir, Nodes: 3, Partitions: 1, Replicas: 3, Namespace: "default",
		Configure: func(_ int, c *config.Config) { c.LeaderReturnSeconds = new(int64) },
		Wrap:      func(node int) []string { return []string{"sh", "-c", `shift; exec "$0" "$@"`, link(node)} },
	})
	must(t, err)
	t.Cleanup(c.Kill)
	var clients []*redis.Client
	for _, n := range c.Nodes {
		clients = append(clients, redis.NewClient(&redis.Options{Addr: n.Bound("default"), MaxRetries: -1, ReadTimeout: testkit.Patience}))
		defer clients[n.Number].Close()
	}
	count := int64(0)
	increment := func(node int) error {
		const script = "redis.call('PUBLISH', 'news', 'm') return redis.call('INCR', KEYS[1])"
		got, err := clients[node].Eval(t.Context(), script, []string{"n"}).Int64()
		if err == nil && got != count+1 {
			t.Fatalf("INCR at node %d: got %d, want %d", node, got, count+1)
		} else if err == nil {
			count++
		}
		return err
	}
	for upgraded, n := range c.Nodes {
		must(t, errors.Join(n.Stop(patient(t)), os.Remove(link(upgraded)), os.Symlink(current.Zankv, link(upgraded)), n.Start()))
		must(t, c.Ready(patient(t), n))
		for _, leader := range c.Nodes {
			lead(t, c, leader)
			for node := range clients {
				must(t, increment(node))
			}
		}
		// Node 0 is upgraded first, and node 2 last. A leader of 1.4.0 leaves a write undecided.
		last := c.Nodes[2]
		last.Signal(syscall.SIGSTOP)
		err := increment(0)
		last.Kill()
		unknown := err != nil && strings.HasPrefix(err.Error(), "UNKNOWN")
		if unknown != (n != last && release == receiptlessRelease) || !unknown && err != nil {
			t.Fatalf("with %d upgraded nodes: got %v", upgraded+1, err)
		}
		must(t, last.Start())
		must(t, c.Ready(patient(t), last))
	}
	must(t, c.Alarms())
}

// lead returns when a node leads the only partition.
func lead(t *testing.T, c *processes.Cluster, to *processes.Node) {
	t.Helper()
	var info struct {
		ID int `json:"node_id"`
	}
	must(t, processes.GetJSON(t.Context(), to.HTTP(), "/info", &info))
	processes.Await(t, "the handover", func(ctx context.Context) error {
		leader, err := c.Leader(ctx, 0)
		if err != nil || leader == to.Number {
			return err
		}
		api := nodeapi.Client{HTTP: http.DefaultClient, Timeout: testkit.Patience}
		_, err = api.Do(ctx, nodeapi.Request{
			Method: http.MethodPost, Address: c.Nodes[leader].HTTP(),
			Target: fmt.Sprint("/cluster/leader/transfer/default-0?to=", info.ID),
		})
		return errors.Join(fmt.Errorf("node %d leads", leader), err)
	})
}
