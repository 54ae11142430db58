package psynctest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// Redis gets a namespace's content as a file, and as a replica.
func TestReplica(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
			ours := pairtest.NewSide(t, "dc-a", partitions).Client
			restoretest.Fill(t, r, ours)
			ours.Persist(t.Context(), "short:1")
			host, port, err := net.SplitHostPort(ours.Options().Addr)
			if err != nil {
				t.Fatal(err)
			}
			if partitions > 1 {
				t.Run("file", func(t *testing.T) { checkFile(t, ours, host, port) })
			}
			t.Run("changes", func(t *testing.T) { checkChanges(t, r, ours, host, port) })
		})
	}
}

// deletions has commands that Redis 7.0 lacks, and a read that only creates a consumer. The replica gets
// their effects.
const deletions = `XADD q 1 f v|XADD q 2 f v|XADD q 3 f v|XADD q 4 f v|XADD q 5 f v|XADD q 6 f v|
XGROUP CREATE q g 0|XGROUP CREATE q h 0|XREADGROUP GROUP g c STREAMS q >|XREADGROUP GROUP h c STREAMS q >|
XREADGROUP GROUP g idle STREAMS q >|XDELEX q IDS 1 1|XDELEX q DELREF IDS 1 2|XACKDEL q g ACKED IDS 2 3 4|
XACKDEL q h ACKED IDS 1 3|XACKDEL q g DELREF IDS 2 1 6`

// checkChanges lets redis-server follow the namespace. It must have the keys from before, and get every
// later change.
func checkChanges(t *testing.T, r *rand.Rand, ours *redis.Client, host, port string) {
	loadLibrary(t, ours, "copied", "moves", 1)
	replica := restoretest.Redis(t, t.TempDir(),
		"--masteruser", pairtest.Namespace, "--masterauth", "none", "--replicaof", host+" "+port)
	testkit.Eventually(t, "the full sync", func() bool {
		return strings.Contains(replica.Info(t.Context(), "replication").Val(), "master_link_status:up")
	})
	for range testkit.Rounds(t, 2000) {
		ours.Do(t.Context(), restoretest.Command(r)...)
	}
	for line := range strings.SplitSeq(deletions, "|") {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		if err := ours.Do(t.Context(), args...).Err(); err != nil && !errors.Is(err, redis.Nil) {
			t.Fatalf("%s: %v", line, err)
		}
	}
	removeLargeGroup(t, ours)
	changeLibraries(t, ours, replica)
	want := restoretest.Describe(t, ours)
	defer func() { restoretest.Same(t, "the replica", restoretest.Describe(t, replica), want) }() // names differences
	testkit.Eventually(t, "the changes", func() bool { return maps.Equal(restoretest.Describe(t, replica), want) })
}

// removeLargeGroup removes a consumer and a group in several pages. Long names make the pages short.
func removeLargeGroup(t *testing.T, ours *redis.Client) {
	ctx, consumer := t.Context(), strings.Repeat("c", 20_000)
	_, err := ours.Pipelined(ctx, func(p redis.Pipeliner) error {
		for range 100 {
			p.Do(ctx, "XADD", "pages", "*", "f", "v")
		}
		for _, group := range []string{"stays", "goes"} {
			p.Do(ctx, "XGROUP", "CREATE", "pages", group, "0")
			p.Do(ctx, "XREADGROUP", "GROUP", group, "ann", "COUNT", 3, "STREAMS", "pages", ">")
			p.Do(ctx, "XREADGROUP", "GROUP", group, consumer, "STREAMS", "pages", ">")
		}
		p.Do(ctx, "XGROUP", "DELCONSUMER", "pages", "stays", consumer)
		p.Do(ctx, "XGROUP", "DESTROY", "pages", "goes")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// checkFile checks that redis-cli gets a file that Redis finds intact and loads.
func checkFile(t *testing.T, ours *redis.Client, host, port string) {
	path := filepath.Join(t.TempDir(), "dump.rdb")
	_, err := processes.Output(t.Context(), "redis-cli", "-h", host, "-p", port,
		"--user", pairtest.Namespace, "--pass", "none", "--no-auth-warning", "--rdb", path)
	if err != nil {
		t.Fatal(err)
	}
	out, err := processes.Output(t.Context(), "redis-check-rdb", path)
	if err != nil || !strings.Contains(out, "Checksum OK") || !strings.Contains(out, "RDB looks OK") {
		t.Error(out, err)
	}
	loaded := restoretest.Redis(t, filepath.Dir(path), "--dbfilename", filepath.Base(path))
	restoretest.Same(t, "redis-server", restoretest.Describe(t, loaded), restoretest.Describe(t, ours))
}

// Redis and ZanKV read each other's FUNCTION DUMP.
func TestFunctions(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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

func TestFileOfFunctionsHasNoKeys(t *testing.T) {
	t.Parallel()
	ours, ctx, dir := pairtest.NewSide(t, "dc-a", 2).Client, t.Context(), t.TempDir()
	const code = "#!lua name=l\nredis.register_function('f', function() return 7 end)"
	host, port, err := net.SplitHostPort(ours.Options().Addr)
	if err := errors.Join(err, ours.MSet(ctx, "a", 1, "b", 2).Err(), ours.FunctionLoad(ctx, code).Err()); err != nil {
		t.Fatal(err)
	}
	_, err = processes.Output(ctx, "redis-cli", "-h", host, "-p", port, "--user", pairtest.Namespace, "--pass", "none",
		"--functions-rdb", filepath.Join(dir, "functions.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	loaded := restoretest.Redis(t, dir, "--dbfilename", "functions.rdb")
	if n, err := loaded.FCall(ctx, "f", nil).Int(); n != 7 || loaded.DBSize(ctx).Val() != 0 {
		t.Errorf("the function gives %d, %v; %v", n, err, loaded.DBSize(ctx))
	}
}
