package psynctest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
	"github.com/zankv/zankv/cluster/local"
)

// redis-server follows a namespace. It has the keys from before, and gets every later change.
func TestReplica(t *testing.T) {
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
			s := pairtest.NewSide(t, "dc-a", partitions)
			restoretest.Fill(t, r, s.Client)
			s.Client.Persist(t.Context(), "short:1")
			host, port, err := net.SplitHostPort(s.Client.Options().Addr)
			if err != nil {
				t.Fatal(err)
			}
			replica := restoretest.Redis(t, t.TempDir(), "--masteruser", local.Namespace, "--masterauth", "none", "--replicaof", host+" "+port)
			await(t, func() bool {
				return strings.Contains(replica.Info(t.Context(), "replication").Val(), "master_link_status:up")
			})
			for range 2000 {
				s.Client.Do(t.Context(), restoretest.Command(r)...)
			}
			want := restoretest.Describe(t, s.Client)
			await(t, func() bool { return maps.Equal(restoretest.Describe(t, replica), want) })
			restoretest.Same(t, "the replica", restoretest.Describe(t, replica), want)
		})
	}
}

// await returns when a condition holds, or after a minute.
func await(t *testing.T, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for until := time.Now().Add(time.Minute); !holds() && time.Now().Before(until); <-tick.C {
	}
}

// redis-cli gets a file that Redis finds intact and loads.
func TestFile(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	s := pairtest.NewSide(t, "dc-a", 3)
	restoretest.Fill(t, r, s.Client)
	s.Client.Persist(t.Context(), "short:1")
	host, port, err := net.SplitHostPort(s.Client.Options().Addr)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "dump.rdb")
	run := func(name string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		return string(out)
	}
	run("redis-cli", "-h", host, "-p", port, "--user", local.Namespace, "--pass", "none", "--no-auth-warning", "--rdb", path)
	if out := run("redis-check-rdb", path); !strings.Contains(out, "Checksum OK") || !strings.Contains(out, "RDB looks OK") {
		t.Error(out)
	}
	loaded := restoretest.Redis(t, filepath.Dir(path), "--dbfilename", filepath.Base(path))
	restoretest.Same(t, "redis-server", restoretest.Describe(t, loaded), restoretest.Describe(t, s.Client))
}

// Redis and ZanKV read each other's FUNCTION DUMP.
func TestFunctions(t *testing.T) {
	s, server := pairtest.NewSide(t, "dc-a", 2).Client, restoretest.Redis(t, t.TempDir())
	long := "#!lua name=long\n" + strings.Repeat("-- a comment that can be compressed\n", 100) + "redis.register_function('f', function() return 7 end)"
	short := "#!lua name=short\nredis.register_function('g', function() return 8 end)"
	for _, from := range []*redis.Client{s, server} {
		to := server
		if from == server {
			to = s
		}
		ctx := t.Context()
		for _, code := range []string{long, short} {
			if err := from.FunctionLoadReplace(ctx, code).Err(); err != nil {
				t.Fatal(err)
			}
		}
		dump := from.FunctionDump(ctx).Val()
		for _, policy := range []string{"FLUSH", "APPEND", "REPLACE", "x"} {
			got, want := fmt.Sprint(to.Do(ctx, "FUNCTION", "RESTORE", dump, policy).Err()), fmt.Sprint(from.Do(ctx, "FUNCTION", "RESTORE", dump, policy).Err())
			if got != want || (got == "<nil>") != (policy == "FLUSH" || policy == "REPLACE") {
				// Which of two libraries is named is up to a hash table.
				if !strings.HasSuffix(got, "already exists") || !strings.HasSuffix(want, "already exists") {
					t.Errorf("%s: %s, and %s", policy, got, want)
				}
			}
		}
		if n, err := to.FCall(ctx, "f", nil).Int(); n != 7 {
			t.Error(n, err)
		}
		if err := to.FunctionFlush(ctx).Err(); err != nil {
			t.Fatal(err)
		}
	}
}

// Clients that may not have a namespace get an error, and other ones go on.
func TestRefused(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 1)
	c, err := net.Dial("tcp", s.Client.Options().Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("PSYNC ? -1\r\nPING\r\n")); err != nil {
		t.Fatal(err)
	}
	var got []byte
	for chunk := make([]byte, 1000); !strings.HasSuffix(string(got), "+PONG\r\n"); {
		n, err := c.Read(chunk)
		if err != nil {
			t.Fatalf("%q: %v", got, err)
		}
		got = append(got, chunk[:n]...)
	}
	if !strings.HasPrefix(string(got), "-ERR") {
		t.Errorf("%q", got)
	}
}
