package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// centres are two clusters with Sentinel ports, and with links that carry settings.
type centres struct {
	a, b    *processes.Cluster
	syncers map[*processes.Cluster]*processes.Process // by source
	dir     string
}

func newCentres(t *testing.T) *centres {
	o := processes.Options{ClusterID: "dc-a", Nodes: 3, Partitions: 2, Replicas: 3, Drivers: 1, Sentinel: true}
	w := &centres{a: ownCluster(t, o), dir: t.TempDir(), syncers: map[*processes.Cluster]*processes.Process{}}
	o.ClusterID, o.Nodes, o.Replicas = "dc-b", 1, 1
	w.b = ownCluster(t, o)
	succeeds(t, built.Repair, "close", "--cluster", nodesOf(w.b))
	for from, to := range map[*processes.Cluster]*processes.Cluster{w.a: w.b, w.b: w.a} {
		must(t, "the peers", from.FollowPeer(bounded(t), to))
		p := processes.NewSyncer(processes.SyncerOptions{
			Name: from.ClusterID, Dir: w.dir, From: from, To: to, Flags: []string{"--settings"},
		})
		must(t, "the syncer", p.Start())
		t.Cleanup(p.Kill)
		showLogs(t, p.LogTail)
		w.syncers[from] = p
	}
	return w
}

func nodesOf(c *processes.Cluster) string { return strings.Join(c.GRPCAddrs(), ",") }

// eventually repeats a command of zankv-repair until it exits with 0.
func eventually(t *testing.T, args ...string) {
	t.Helper()
	processes.Await(t, args[0], func(ctx context.Context) error {
		_, err := processes.Output(ctx, built.Repair, args...)
		return err
	})
}

func (w *centres) switchOver(t *testing.T, from, to *processes.Cluster) {
	args := []string{"switchover", "--from", nodesOf(from), "--to", nodesOf(to), "--changefeeds",
		"--state", filepath.Join(w.dir, from.ClusterID+".json")}
	eventually(t, append(args, "--dry-run")...)
	t.Log(succeeds(t, built.Repair, args...))
}

// checkRoles checks what load balancers and clients see on each node.
func checkRoles(t *testing.T, open, closed *processes.Cluster) {
	t.Helper()
	for c, want := range map[*processes.Cluster]int{open: http.StatusOK, closed: http.StatusServiceUnavailable} {
		for _, n := range c.Nodes {
			testkit.Await(t, "/primary of "+c.ClusterID, func() error {
				_, err := processes.Get(t.Context(), n.HTTP(), "/primary/default")
				if (err == nil) != (want == http.StatusOK) || err != nil && !strings.Contains(err.Error(), ": 503 ") {
					return fmt.Errorf("got %w, want status %d", err, want)
				}
				return nil
			})
		}
	}
	for _, n := range closed.Nodes {
		client := redis.NewClient(&redis.Options{Addr: n.Bound("default")})
		defer client.Close()
		if err := client.Set(t.Context(), "refused", 1, 0).Err(); !redis.HasErrorPrefix(err, "READONLY") {
			t.Errorf("SET in %s: %v, want READONLY", closed.ClusterID, err)
		}
		if info := client.Info(t.Context(), "replication").Val(); !strings.Contains(info, "role:slave") {
			t.Errorf("INFO in %s has no role:slave:\n%s", closed.ClusterID, info)
		}
		checkMisledWriter(t, n.Bound("default"))
	}
}

// checkMisledWriter plays a client that a Sentinel has sent to the closed cluster after that disconnected its
// clients. Lettuce would stay there until it is disconnected, too.
func checkMisledWriter(t *testing.T, address string) {
	t.Helper()
	testkit.Await(t, "the node's knowledge of the primary", func() error {
		info, err := plain(t, address).Info(t.Context(), "replication").Result()
		if strings.Contains(info, "master_host:?") {
			return errors.New(info)
		}
		return err
	})
	conn, err := net.Dial("tcp", address)
	must(t, "connect", err)
	defer conn.Close()
	must(t, "deadline", conn.SetDeadline(time.Now().Add(testkit.Patience)))
	_, err = io.WriteString(conn, "SET refused 1\r\nPING\r\n")
	must(t, "SET", err)
	if got, err := io.ReadAll(conn); err != nil || !regexp.MustCompile(`^-READONLY.*\n\+PONG\r\n$`).Match(got) {
		t.Errorf("got %q and %v, want READONLY, PONG and a disconnection", got, err)
	}
}

// checkCounted checks that a cluster has each key. With once, no client may have repeated its write.
func checkCounted(t *testing.T, c *processes.Cluster, keys []string, once bool) {
	t.Helper()
	master, err := c.Master(bounded(t))
	must(t, "the master", err)
	values, err := plain(t, master.Bound("default")).MGet(t.Context(), keys...).Result()
	must(t, "MGET", err)
	for i, value := range values {
		if value == nil || once && value != "1" {
			t.Errorf("%s is %v in %s, want 1", keys[i], value, c.ClusterID)
		}
	}
}

// TestApplicationsFollow lets an application with a user, a script and topics run through a node's death,
// a switchover, a failover and the failback.
//
//zankv:test system
func TestApplicationsFollow(t *testing.T) { // not parallel, because it keeps the machine busy
	w := newCentres(t)
	admin := plain(t, w.a.Nodes[0].Bound("default"))
	must(t, "SETUSER", admin.ACLSetUser(t.Context(), "shop", "on", ">secret", "~*", "&*", "+@all").Err())
	script, err := admin.ScriptLoad(t.Context(), "return 7").Result()
	must(t, "SCRIPT LOAD", err)
	topics := newMovingTopics(t, w.a)
	app := startCounter(t, slices.Concat(w.a.Sentinels(), w.b.Sentinels()))
	app.across(t, "the start", func() {})

	dead, err := w.a.Master(bounded(t))
	must(t, "the master", err)
	checkCounted(t, w.a, app.across(t, "a node's death", dead.Kill), false)
	must(t, "restart", dead.Start())
	must(t, "restart", w.a.Ready(bounded(t), dead))

	planned := func(what string, from, to *processes.Cluster) {
		keys := app.across(t, what, func() { w.switchOver(t, from, to) })
		checkCounted(t, to, keys, true)
		topics.checkDeliveredOnce(t, keys)
		checkRoles(t, to, from)
		if n, err := plain(t, to.Nodes[0].Bound("default")).EvalSha(t.Context(), script, nil).Int(); n != 7 {
			t.Errorf("EVALSHA after %s: %v", what, err)
		}
	}
	planned("the switchover", w.a, w.b)

	topics.awaitKnown(t, w.a)
	unsent := app.across(t, "the syncer's death", w.syncers[w.b].Kill)
	topics.checkDeliveredOnce(t, unsent)
	app.across(t, "the failover", func() {
		w.b.Kill()
		t.Log(succeeds(t, built.Repair, "failover", "--to", nodesOf(w.a), "--from-nodes", nodesOf(w.b), "--changefeeds",
			"--state", filepath.Join(w.dir, "failover.json")))
	})
	w.comeBack(t, topics)
	checkCounted(t, w.a, unsent, false)
	planned("the failback", w.a, w.b)

	app.stop()
	topics.checkContents(t, w.b)
}

// comeBack starts B, which was the primary when it died, and settles the keys that both clusters have written.
func (w *centres) comeBack(t *testing.T, topics *movingTopics) {
	node := w.b.Nodes[0]
	must(t, "etcd", w.b.Etcd.Start())
	must(t, "the node", node.Start())
	client := plain(t, node.Bound("default"))
	testkit.Await(t, "the old primary's refusal", func() error {
		switch err := client.Set(t.Context(), "refused", 1, 0).Err(); {
		case err == nil:
			t.Fatal("the old primary took a write")
		case !redis.HasErrorPrefix(err, "READONLY"):
			return err
		}
		return nil
	})
	topics.awaitFenced(t, w.b)
	must(t, "the syncer", w.syncers[w.b].Start())
	t.Log(succeeds(t, built.Repair, "failback", "--from", nodesOf(w.a), "--to", nodesOf(w.b), "--standby",
		"--diverged", "dc-a", "--dir", filepath.Join(w.dir, "failback")))
	checkRoles(t, w.a, w.b)
}
