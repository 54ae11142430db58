package datanode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	metaadmin "github.com/zankv/zankv/cluster/meta/admin"
)

// deleteNamespace deletes the namespace default. Its data is kept for the time grace.
func (c *testCluster) deleteNamespace(grace time.Duration) meta.Namespace {
	c.t.Helper()
	ns, err := c.store.Update(c.t.Context(), "default", func(ns *meta.Namespace) error { return ns.Delete(time.Now(), grace) })
	must(c.t, err)
	return ns
}

// TestDeletedNamespace deletes a namespace while clients, a blocked one too, and readers of the
// feed use it. All of them must learn why. A node restarts meanwhile. Then the namespace comes
// back with everything that was written before.
func TestDeletedNamespace(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 2, 3, 0)
		c.fill(c.nodes[0], 0, 20)
		_, err := c.admin(c.nodes[0]).Create(t.Context(), spec("deleted"))
		must(t, err)
		client := c.client()
		blocked := make(chan error, 1)
		go func() { blocked <- client.BLPop(context.Background(), 0, "t:list").Err() }()
		testkit.Eventually(t, "the client is blocked", func() bool {
			return strings.Contains(ask(t, c.nodes[0], "INFO", "clients"), "blocked_clients:1")
		})
		cfg := c.reading(feed.Latest())
		cfg.Follow = true
		reader, err := feed.Open(t.Context(), cfg)
		must(t, err)
		defer reader.Close()
		_, err = reader.Next()
		must(t, err)

		c.deleteNamespace(time.Hour)
		const why = "DELETED namespace default was deleted"
		if err := <-blocked; err == nil || !strings.HasPrefix(err.Error(), why) {
			t.Errorf("the blocked client gets %v", err)
		}
		for err == nil {
			_, err = reader.Next()
		}
		if problem, ok := errors.AsType[*feed.Error](err); !ok || problem.Kind != feed.Unknown || !strings.Contains(err.Error(), "undelete default") {
			t.Errorf("the reader of the feed gets %v", err)
		}
		if _, _, err := c.nodes[0].clusters.Directory.Target("default", 0); err == nil || !strings.Contains(err.Error(), "undelete default") {
			t.Errorf("another cluster that sends changes gets %v", err)
		}
		restarted := c.nodes[2]
		restarted.end(t)
		c.nodes[2] = c.start(restarted.opts.DataDir, false)
		for _, n := range c.nodes {
			for _, command := range [][]string{{"GET", "default:t:1"}, {"SET", "default:t:1", "x"}, {"MGET", "default:t:1", "default:t:2"}} {
				testkit.Eventually(t, fmt.Sprint("node ", n.id, " refuses ", command), func() bool {
					return strings.Contains(ask(t, n, command...), why)
				})
			}
		}
		if _, err := client.TxPipelined(t.Context(), func(p redis.Pipeliner) error { p.Set(t.Context(), "t:1", "x", 0); return nil }); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("a transaction gets %v", err)
		}

		_, err = c.store.Update(t.Context(), "default", (*meta.Namespace).Undelete)
		must(t, err)
		for i := range 20 {
			testkit.Eventually(t, fmt.Sprint("key ", i, " is back"), func() bool {
				return ask(t, c.nodes[i%3], "GET", fmt.Sprint("default:t:", i)) == fmt.Sprint(i)
			})
		}
		c.fill(c.nodes[0], 20, 30)
		for i := range uint32(2) {
			gapless(t, c.sink.until(t, "after it came back", i, caughtUp(c.applied(i))))
		}
	})
}

// TestPurgedNamespace deletes a namespace for good while one node is away, and creates another one
// of the same name. Every node must delete the old data, also the one that was away and had been
// interrupted before. Data that metadata says nothing about must stay.
func TestPurgedNamespace(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 2, 3, 0)
		c.fill(c.nodes[0], 0, 20)
		old := c.store.View().Namespaces["default"].Namespace
		away := c.nodes[2]
		dir := away.opts.DataDir
		away.end(t)

		c.deleteNamespace(0)
		must(t, c.store.PurgeNamespace(t.Context(), "default", time.Now()))
		for _, n := range c.nodes[:2] {
			for i := range 2 {
				n.gone(t, meta.PartitionID{Namespace: "default", Number: i}, old.GroupID(i))
			}
		}
		testkit.Eventually(t, "two nodes have confirmed", func() bool {
			p := c.store.View().Purges[old.MagicCode]
			return p != nil && len(p.Nodes) == 1
		})
		if got := c.store.View().Purges[old.MagicCode].Nodes[0]; got != away.id {
			t.Errorf("node %d is left, want the one that is away, %d", got, away.id)
		}
		if got := ask(t, c.nodes[0], "GET", "default:t:1"); !strings.Contains(got, "namespace is not found") {
			t.Errorf("a client of the purged namespace gets %q", got)
		}

		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas = "default", 1, 2
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := metaadmin.CreateNamespace(ctx, c.store, metaadmin.CreateOptions{Namespace: ns})
		must(t, err)
		must(t, metaadmin.WaitReady(ctx, c.store, "default"))
		testkit.Eventually(t, "the new namespace serves", func() bool {
			return ask(t, c.nodes[0], "SET", "default:t:1", "new") == "+OK"
		})

		// A node that gets the order again leaves the new namespace alone.
		again := c.nodes[0]
		again.end(t)
		c.nodes[0] = c.start(again.opts.DataDir, false)
		testkit.Eventually(t, "the new namespace serves again", func() bool {
			return ask(t, c.nodes[0], "GET", "default:t:1") == "new"
		})

		// The node was interrupted between the partitions of an earlier attempt.
		must(t, os.Rename(filepath.Join(dir, "default-1"), filepath.Join(dir, "default-1"+datadir.RemovedMark+"1")))
		lost := filepath.Join(dir, "lost-0")
		must(t, os.Mkdir(lost, 0o755))
		must(t, os.WriteFile(filepath.Join(lost, "magic"), []byte("12345\n"), 0o644))
		back := c.start(dir, false)
		for i := range 2 {
			back.gone(t, meta.PartitionID{Namespace: "default", Number: i}, old.GroupID(i))
		}
		testkit.Eventually(t, "all have confirmed", func() bool { return len(c.store.View().Purges) == 0 })
		testkit.Eventually(t, "it is ready", func() bool {
			status, _ := c.fetch(back, "/node/allready")
			return status == http.StatusOK
		})
		if got := ask(t, back, "GET", "default:t:1"); got != "new" {
			t.Errorf("the new namespace has %q", got)
		}
		if got := get(t, back, "/namespaces/lost"); !strings.Contains(got, `"lost"`) || strings.Contains(got, `"default"`) {
			t.Errorf("lost namespaces are %s", got)
		}
		if _, err := os.Stat(lost); err != nil {
			t.Errorf("the data of a lost namespace: %v", err)
		}
	})
}

// TestPurgedNamespaceInABackup restores metadata from before a namespace was purged. The nodes
// must not found its raft groups anew, because one that was away could still have the old ones.
func TestPurgedNamespaceInABackup(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 2, 1, 2, 0, func(o *Options) {
			log, err := os.Create(o.DataDir + ".log")
			must(t, err)
			t.Cleanup(func() { must(t, log.Close()) })
			o.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
		c.fill(c.nodes[0], 0, 3)
		before := c.store.View().Namespaces["default"]
		purge := func() {
			t.Helper()
			c.deleteNamespace(0)
			must(t, c.store.PurgeNamespace(t.Context(), "default", time.Now()))
			testkit.Eventually(t, "all have confirmed", func() bool { return len(c.store.View().Purges) == 0 })
		}
		purge()
		restarted := c.nodes[1]
		restarted.end(t)
		c.nodes[1] = c.start(restarted.opts.DataDir, false)
		must(t, c.store.RestoreNamespace(t.Context(), before.Namespace, []meta.Placement{before.Partitions[0].Placement}))
		for _, n := range c.nodes {
			testkit.Eventually(t, "the node has refused it", func() bool {
				log, err := os.ReadFile(n.opts.DataDir + ".log")
				must(t, err)
				return strings.Contains(string(log), `partition=default err="this node deleted the namespace's data`)
			})
			if _, err := os.Stat(filepath.Join(n.opts.DataDir, "default-0")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the node has a replica again: %v", err)
			}
		}
		purge()
	})
}

// TestSettingsOfARunningNamespace changes a namespace's settings. The replicas on all nodes must
// have them without a restart.
func TestSettingsOfARunningNamespace(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 2, 1, 2, 0, func(o *Options) { o.Retention.MaxBytes = 256 << 20 })
		_, err := c.store.Update(t.Context(), "default", func(ns *meta.Namespace) error {
			ns.OptimizedFsync, ns.RetainBytes = true, 1<<40
			return nil
		})
		must(t, err)
		for _, n := range c.nodes {
			testkit.Eventually(t, "the log is kept for longer", func() bool {
				h, err := n.replica("default", 0).Holding()
				return err == nil && h.LimitBytes == 1<<40
			})
			client := c.connect(redis.Options{Addr: n.bound})
			if got, err := client.Do(t.Context(), "WAITAOF", 0, 0, 0).Result(); err != nil || fmt.Sprint(got) != "[0 0]" {
				t.Errorf("WAITAOF of a namespace with optimizedfsync: %v, %v", got, err)
			}
		}
		c.fill(c.nodes[0], 0, 3)
	})
}
