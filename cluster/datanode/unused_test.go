package datanode

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// readsOfAllKinds returns command lines for each command that only reads.
func readsOfAllKinds() (lines [][]any) {
	for _, spec := range command.All() {
		if spec.Flags&(command.ReadOnly|command.Blocking) != command.ReadOnly || spec.Scope == command.ScopeConnection {
			continue
		}
		for _, word := range []string{"0", "1"} {
			line := []any{spec.Name}
			for len(line) < max(spec.Arity, -spec.Arity) {
				line = append(line, word)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// An unused database answers like an empty one, and only a change creates it.
func TestUnusedDatabase(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 2, 0)
		ctx := t.Context()
		must(t, c.createDatabase(1))
		exists := func(number int) bool { return c.store.View().Namespaces[fmt.Sprint("default_db", number)] != nil }
		const reads, writes = "return {redis.call('get', KEYS[1]), 7}", "return redis.call('incr', KEYS[1])"
		zero := c.client()
		readSHA, writeSHA := zero.ScriptLoad(ctx, reads).Val(), zero.ScriptLoad(ctx, writes).Val()
		must(t, zero.FunctionLoad(ctx, "#!lua name=l\nredis.register_function{function_name='f', "+
			"callback=function(k) return redis.call('llen', k[1]) end, flags={'no-writes'}}").Err())
		empty, unused := c.database(1), c.database(2)
		same := func(lines ...[]any) {
			t.Helper()
			for _, line := range lines {
				var got [2]string
				for i, db := range []*redis.Client{empty, unused} {
					if got[i] = db.Do(ctx, line...).String(); line[0] == "scan" { // cursors are random
						continue
					}
					var queued *redis.Cmd
					_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
						queued = p.Do(ctx, line...)
						return nil
					})
					got[i] += fmt.Sprint(" in MULTI: ", queued, err)
				}
				if got[0] != got[1] && line[0] != "scan" || exists(2) {
					t.Fatalf("empty:  %s\nunused: %s\ncreated: %v", got[0], got[1], exists(2))
				}
			}
		}
		harmless := [][]any{
			{"del", "a", "b"}, {"flushdb"}, {"lpop", "a"}, {"expire", "a", 5}, {"set", "a", "v", "xx"},
			{"rename", "a", "a"}, {"mget", "a", "b"}, {"xread", "streams", "a", "0"}, {"object", "encoding", "a"}, {"keys", "*"},
			{"eval", reads, 1, "a"}, {"evalsha", readSHA, 1, "a"}, {"evalsha_ro", readSHA, 1, "a"},
			{"eval_ro", writes, 1, "a"},
			{"evalsha", strings.Repeat("0", 40), 0}, {"fcall", "f", 1, "a"}, {"fcall_ro", "f", 1, "a"},
			{"eval_ro", "return redis.call('get', 'b')", 1, "a"},
			{"eval_ro", "return redis.call('hscan', 'a', 0)", 1, "a"},
			{"function", "list"},
			{"blpop", "a", "b", 0.01}, {"blpop", "a", "x"}, {"blmove", "a", "a", "left", "left", 0.01},
			{"bzmpop", 0.01, 1, "a", "min"}, {"xread", "block", 10, "streams", "a", "b", "$", "0"},
			{"xreadgroup", "group", "g", "c", "block", 10, "streams", "a", ">"},
		}
		same(readsOfAllKinds()...)
		same(harmless...)
		for scan := unused.Scan(ctx, 0, "", 0).Iterator(); scan.Next(ctx) || scan.Err() != nil; {
			t.Fatalf("SCAN: %q, %v", scan.Val(), scan.Err())
		}

		c.synceronly(c.nodes[0], "POST", "?enable=true", 200)
		same(harmless...)
		same([]any{"set", "a", "v"}, []any{"mset", "a", 1, "b", 2})
		same([]any{"blpop", "a", 1}, []any{"eval", writes, 1, "a"})
		c.synceronly(c.nodes[0], "POST", "?enable=false", 200)

		// The first change creates the database, and the commands around it keep their order.
		var got []string
		replies, _ := unused.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.Exists(ctx, "a")
			p.EvalSha(ctx, writeSHA, []string{"a"})
			p.Get(ctx, "a")
			p.FlushAll(ctx)
			p.DBSize(ctx)
			return nil
		})
		for _, r := range replies {
			got = append(got, r.String()[strings.LastIndex(r.String(), " ")+1:])
		}
		if fmt.Sprint(got) != "[0 1 1 OK 0]" {
			t.Errorf("a pipeline: %v", replies)
		}
		session := func(number int, first ...string) *talker {
			return talk(t, c.nodes[1], c.nodes[1].bound, append([]string{fmt.Sprint("SELECT ", number)}, first...)...)
		}
		if got := session(3, "MULTI", "MSET a 1 b 2", "MGET a b").do("EXEC"); !strings.Contains(got, "1 2") {
			t.Errorf("a transaction: %s", got)
		}

		// Another client creates the database while these wait.
		queued, watching := session(4, "MULTI", "GET a"), session(5, "WATCH a", "MULTI", "GET a")
		var blocked sync.WaitGroup
		blocked.Go(func() {
			if got := session(6).do("BLPOP a 0"); !strings.Contains(got, "pushed") {
				t.Errorf("BLPOP: %s", got)
			}
		})
		c.settle()
		must(t, c.database(4).Set(ctx, "a", "written", 0).Err())
		must(t, c.database(5).Set(ctx, "a", "written", 0).Err())
		must(t, c.database(6).LPush(ctx, "a", "pushed").Err())
		blocked.Wait()
		if got := queued.do("EXEC"); !strings.Contains(got, "written") {
			t.Errorf("EXEC after the first write: %s", got)
		}
		if got := watching.do("EXEC"); got != "" { // the null array
			t.Errorf("EXEC after a watched key has changed: %s", got)
		}
	})
}
