package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// gone checks that no command shows a key.
func gone(t *testing.T, c *redis.Client, key string) {
	t.Helper()
	ctx := bounded(t)
	if err := c.Get(ctx, key).Err(); !errors.Is(err, redis.Nil) {
		t.Errorf("GET %s: %v", key, err)
	}
	if n, err := c.Exists(ctx, key).Result(); err != nil || n != 0 {
		t.Errorf("EXISTS %s: %d, %v", key, n, err)
	}
	if d, err := c.PTTL(ctx, key).Result(); err != nil || d != -2 {
		t.Errorf("PTTL %s: %v, %v", key, d, err)
	}
	if kind, err := c.Type(ctx, key).Result(); err != nil || kind != "none" {
		t.Errorf("TYPE %s: %s, %v", key, kind, err)
	}
	keys, _, err := c.Scan(ctx, 0, key, 5000).Result()
	if err != nil || len(keys) > 0 {
		t.Errorf("SCAN MATCH %s: %v, %v", key, keys, err)
	}
}

// removed returns the event that removed an expired key.
func removed(t *testing.T, c *processes.Cluster, key string) change {
	t.Helper()
	f := following(t, tailArgs(c, "default", partitionOf(t, c, key, c.Partitions), "--from", "earliest")...)
	defer func() {
		_ = f.cmd.Process.Kill()
		_ = f.cmd.Wait() // killed
	}()
	for f.lines.Scan() {
		if list := changes(t, f.lines.Text()); list[0].Key == key && list[0].Op == "expire" {
			return list[0]
		}
	}
	t.Fatalf("the feed ended before the removal of %s: %v", key, f.lines.Err())
	return change{}
}

// setExpiring sets a key with a time to live, and returns when it expires. A time that the test chose
// could pass before the node gets the command.
func setExpiring(t *testing.T, c *redis.Client, key string, ttl time.Duration) time.Time {
	t.Helper()
	pipe := c.TxPipeline()
	pipe.Set(t.Context(), key, "v", ttl)
	at := pipe.PExpireTime(t.Context(), key)
	_, err := pipe.Exec(t.Context())
	must(t, "SET", err)
	return time.UnixMilli(at.Val().Milliseconds())
}

// TestExpiry checks that an expired key disappears on all nodes at once, and that the feed has its
// removal.
func TestExpiry(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	for i, n := range c.Nodes {
		key := fmt.Sprintf("expiry:%d", i)
		at := setExpiring(t, plain(t, n.Bound("default")), key, 300*time.Millisecond)
		testkit.Await(t, key+" expires", func() error {
			if err := plain(t, n.Bound("default")).Get(t.Context(), key).Err(); !errors.Is(err, redis.Nil) {
				return fmt.Errorf("GET: %v", err)
			}
			return nil
		})
		if time.Now().Before(at) {
			t.Errorf("%s expired before its time", key)
		}
		for _, m := range c.Nodes {
			gone(t, plain(t, m.Bound("default")), key)
		}
		if e := removed(t, c, key); e.Time.Before(at) {
			t.Errorf("%s, due at %v, was removed at %v", key, at, e.Time)
		}
	}
}

// TestExpirySurvivesRestarts checks that a restart doesn't change expiry times, and that keys that
// expired while the node was down are gone.
func TestExpirySurvivesRestarts(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1})
	n := c.Nodes[0]
	client := plain(t, n.Bound("default"))
	ctx := t.Context()
	must(t, "SET", client.Set(ctx, "stays", "v", time.Hour).Err())
	must(t, "SET", client.Set(ctx, "for ever", "v", 0).Err())
	at := setExpiring(t, client, "goes", time.Second)
	want, err := client.PExpireTime(ctx, "stays").Result()
	must(t, "PEXPIRETIME", err)
	n.Kill()
	testkit.Eventually(t, "its time", func() bool { return time.Now().After(at) })
	must(t, "start", n.Start())
	must(t, "ready", c.Ready(bounded(t), n))
	if got, err := client.PExpireTime(ctx, "stays").Result(); err != nil || got != want || want <= 0 {
		t.Errorf("PEXPIRETIME after a restart: %v, %v; want %v", got, err, want)
	}
	if got, err := client.PTTL(ctx, "for ever").Result(); err != nil || got != -1 {
		t.Errorf("PTTL of a key without: %v, %v", got, err)
	}
	gone(t, client, "goes")
	removed(t, c, "goes")
}
