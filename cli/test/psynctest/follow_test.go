package psynctest

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// follower starts a redis-server that follows a namespace as Redis 7.0. log returns what it has logged.
func follower(t *testing.T, ours *redis.Client) (replica *redis.Client, log func() string) {
	host, port, _ := net.SplitHostPort(ours.Options().Addr)
	dir := t.TempDir()
	replica = restoretest.Redis(t, dir, "--logfile", filepath.Join(dir, "log"), "--replica-announce-ip", "redis7.0",
		"--masteruser", pairtest.Namespace, "--masterauth", "none", "--replicaof", host+" "+port)
	return replica, func() string {
		text, _ := os.ReadFile(filepath.Join(dir, "log"))
		return string(text)
	}
}

func selecting(t *testing.T, c *redis.Client, database int) *redis.Client {
	o := c.Options()
	selected := redis.NewClient(&redis.Options{
		Addr: o.Addr, Username: o.Username, Password: o.Password, DB: database,
		Protocol: 2, DisableIdentity: true, MaxRetries: -1, ReadTimeout: o.ReadTimeout,
	})
	t.Cleanup(func() { selected.Close() })
	return selected
}

func do(t *testing.T, c *redis.Client, args ...any) {
	t.Helper()
	if err := c.Do(t.Context(), args...).Err(); err != nil {
		t.Fatalf("%v: %v", args, err)
	}
}

func replication(t *testing.T, c *redis.Client) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(c.Info(t.Context(), "replication").Val()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields
}

// caughtUp waits as an operator does before a cutover.
func caughtUp(t *testing.T, ours *redis.Client) {
	t.Helper()
	testkit.Eventually(t, "equal offsets", func() bool {
		info := replication(t, ours)
		return strings.Contains(info["slave0"], "state=online,offset="+info["master_repl_offset"]+",")
	})
}

func library(name string) string {
	return "#!lua name=" + name + "\nredis.register_function('" + name + "', function() return 1 end)"
}

// When the offsets are equal, the replica has all databases and libraries, also those that came later.
func TestEqualOffsetsMeanEqualContent(t *testing.T) {
	t.Parallel()
	ours := pairtest.NewSide(t, "dc-a", 1).Client
	first, later := selecting(t, ours, 1), selecting(t, ours, 15)
	do(t, ours, "SET", "k", "zero")
	do(t, first, "SET", "k", "one")
	do(t, ours, "FUNCTION", "LOAD", library("old"))
	replica, log := follower(t, ours)
	same := func(when string, databases ...int) {
		t.Helper()
		caughtUp(t, ours)
		for _, n := range databases {
			got := restoretest.Describe(t, selecting(t, replica, n))
			want := restoretest.Describe(t, selecting(t, ours, n))
			if !maps.Equal(got, want) {
				t.Fatalf("%s: database %d has %q, want %q", when, n, got, want)
			}
		}
	}
	same("after the file", 0, 1)
	do(t, later, "RPUSH", "k", "fifteen")
	same("after a new database", 15)
	do(t, ours, "FUNCTION", "DELETE", "old")
	do(t, first, "FUNCTION", "LOAD", library("new"))
	same("after new libraries", 0)
	do(t, first, "FLUSHDB")
	do(t, ours, "APPEND", "k", "!")
	same("after changes", 0, 1, 15)

	_, port, _ := net.SplitHostPort(replica.Options().Addr)
	info := replication(t, later)
	if info["connected_slaves"] != "1" || !strings.HasPrefix(info["slave0"], "ip=127.0.0.1,port="+port+",") {
		t.Errorf("%q", info)
	}
	testkit.Eventually(t, "the replica's own offset", func() bool {
		return replication(t, replica)["slave_repl_offset"] == replication(t, ours)["master_repl_offset"]
	})
	if n := strings.Count(log(), "Full resync from master"); n != 1 {
		t.Errorf("%d full syncs, want 1", n)
	}
	do(t, replica, "REPLICAOF", "NO", "ONE")
	testkit.Eventually(t, "no replica", func() bool { return replication(t, ours)["connected_slaves"] == "0" })
}

// Redis 7.0 has neither expiring fields nor JSON. Its link goes down, it is told why, and it keeps its data.
func TestReplicaIsToldWhatItCannotTake(t *testing.T) {
	t.Parallel()
	ours := pairtest.NewSide(t, "dc-a", 1).Client
	do(t, ours, "HSET", "h", "a", "1")
	replica, log := follower(t, ours)
	for _, c := range []struct {
		write, undo []any
		told        string
	}{
		{[]any{"HEXPIRE", "h", 9000, "FIELDS", 1, "a"}, []any{"HPERSIST", "h", "FIELDS", 1, "a"},
			`key "h" is a hash with expiring fields`},
		{[]any{"JSON.SET", "doc", "$", "{}"}, []any{"DEL", "doc"}, `key "doc" is a JSON document`},
	} {
		caughtUp(t, ours)
		do(t, ours, c.write...)
		testkit.Eventually(t, c.told, func() bool { return strings.Contains(log(), c.told) })
		if link := replication(t, replica)["master_link_status"]; link != "down" {
			t.Errorf("%s: the link is %s", c.told, link)
		}
		if got := replication(t, ours)["refused_slave0"]; !strings.Contains(got, c.told) {
			t.Errorf("INFO has %q, want %s", got, c.told)
		}
		if got, err := replica.HGet(t.Context(), "h", "a").Result(); got != "1" {
			t.Errorf("%s: the replica has %q, %v", c.told, got, err)
		}
		do(t, ours, c.undo...)
	}
	caughtUp(t, ours)
	if got := replication(t, ours)["refused_slave0"]; got != "" {
		t.Errorf("INFO still has %q", got)
	}
}
