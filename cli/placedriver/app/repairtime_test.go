package app

import (
	"log/slog"
	"regexp"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/local"
)

// TestRepairTime repairs a node that has written to two databases while its clock was a day ahead.
func TestRepairTime(t *testing.T) {
	dir := t.TempDir()
	with := func(offset time.Duration, use func(client func(database int) *redis.Client)) {
		c, err := local.Start(t.Context(), local.Options{
			ClusterID: "test", DataDir: dir, Nodes: 1, Partitions: 1, Replicas: 1, FreePorts: true, DriverPort: 1,
			NamespacePort: 1, Logger: slog.New(slog.DiscardHandler), BlockCacheBytes: 8 << 20,
			MemtableTotalBytes: 16 << 20, ClockOffset: offset,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("ZANKV_DRIVERS", c.DriverAddress())
		defer func() {
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}()
		use(func(database int) *redis.Client {
			client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Namespace, DB: database, ReadTimeout: testkit.Patience})
			t.Cleanup(func() { _ = client.Close() })
			return client
		})
	}
	with(24*time.Hour, func(client func(int) *redis.Client) {
		for database := range 2 {
			if err := client(database).Set(t.Context(), "lock", "me", time.Hour).Err(); err != nil {
				t.Fatal(err)
			}
		}
	})
	check := func(options string, want int, prints string) {
		t.Helper()
		code, stdout, stderr := run(t, "placedriver ctl namespace repair-time "+options)
		if code != want || !regexp.MustCompile(prints).MatchString(stdout+stderr) {
			t.Errorf("%s: exit %d, want %d, with %s\n%s%s", options, code, want, prints, stdout, stderr)
		}
	}
	with(0, func(client func(int) *redis.Client) {
		clients := []*redis.Client{client(0), client(1)}
		for _, c := range clients {
			if err := c.Get(t.Context(), "lock").Err(); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Eventually(t, "the driver's election", func() bool {
			code, _, _ := run(t, "placedriver ctl namespace repair-time nobody")
			return code == 4
		})
		check("default --partition 1", 4, `no partition "1"`)
		check("default --partition 0", 0, `^default-0: set back by 2[34]h\w+, 1 deadline moved\nversions stay ahead`)
		check("default", 0, `^default_db1-0: set back by 2[34]h\w+, 1 deadline moved\n1 partition needed no repair\n`)
		check("default --json", 0, `^{\s+"complete": true,`)
		for database, c := range clients {
			if ttl, err := c.TTL(t.Context(), "lock").Result(); err != nil || ttl <= 0 || ttl > time.Hour {
				t.Errorf("database %d: the lock has %v left (%v), want an hour at most", database, ttl, err)
			}
		}
	})
}
