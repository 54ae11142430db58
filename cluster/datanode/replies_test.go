package datanode

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/script"
)

// tightBudget is the memory for clients in these tests. One client may take half.
const tightBudget = 4 << 20

var bigValue = strings.Repeat("v", 256<<10)

// withTightBudget runs a test on a cluster whose key "big" has bigValue. The test gets a client of the leader, of a
// follower, and of a node without a replica in turn. Afterwards all memory must be back.
func withTightBudget(t *testing.T, test func(t *testing.T, client *redis.Client)) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 4, 1, 3, 4, func(o *Options) { o.Memory.Clients = tightBudget })
		for _, n := range c.nodes {
			client := c.connect(redis.Options{Addr: n.bound})
			must(t, client.FlushDB(t.Context()).Err())
			must(t, client.Set(t.Context(), "big", bigValue, 0).Err())
			test(t, client)
			must(t, client.Close())
			synctest.Wait()
			for _, n := range c.nodes {
				if used := n.front.Stats().BufferBytes; used != 0 {
					t.Fatalf("node %d keeps %d bytes", n.id, used)
				}
			}
		}
	})
}

func wantTooLarge(t *testing.T, what string, err error) {
	t.Helper()
	want := fmt.Sprint("OOM the command needs more memory than the ", tightBudget/2, " bytes that one client may take")
	if err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

// TestRepliesLargerThanTheBudget: MGET comes in parts, and the reads of a pipeline take turns.
func TestRepliesLargerThanTheBudget(t *testing.T) {
	withTightBudget(t, func(t *testing.T, client *redis.Client) {
		const n = 2 * tightBudget / (256 << 10)
		ctx := t.Context()
		values, err := client.MGet(ctx, slices.Repeat([]string{"big"}, n)...).Result()
		if err != nil || !slices.Equal(values, slices.Repeat([]any{bigValue}, n)) {
			t.Errorf("MGET: %d values, %v", len(values), err)
		}
		// Rounds with small replies raise the number of reads that may wait behind a write.
		for _, key := range []string{"none", "none", "none", "big"} {
			pipe := client.Pipeline()
			pipe.Set(ctx, "none", "", 0)
			for range n {
				pipe.Get(ctx, key)
			}
			all, err := pipe.Exec(ctx)
			must(t, err)
			for _, get := range all[1:] {
				if got := get.(*redis.StringCmd).Val(); key == "big" && got != bigValue {
					t.Fatalf("GET in a pipeline: %d bytes", len(got))
				}
			}
		}
	})
}

// TestRefusedRepliesChangeNothing: replies that can't come in parts are refused with all changes of their request.
//
//zankv:test system
func TestRefusedRepliesChangeNothing(t *testing.T) {
	withTightBudget(t, func(t *testing.T, client *redis.Client) {
		const n, stored = 12, "return 33"
		ctx := t.Context()
		transaction := func(gets int) error {
			tx := client.TxPipeline()
			tx.Incr(ctx, "count")
			tx.ScriptLoad(ctx, stored)
			for range gets {
				tx.Get(ctx, "big")
			}
			_, err := tx.Exec(ctx)
			return err
		}
		must(t, client.ScriptFlush(ctx).Err())
		wantTooLarge(t, "EXEC", transaction(n))

		const reads = `redis.call('incr', 'count') return redis.pcall('mget', unpack(ARGV))`
		wantTooLarge(t, "EVAL that reads", client.Eval(ctx, reads, nil, slices.Repeat([]any{"big"}, n)...).Err())
		const returns = `redis.call('incr', 'count') return ('x'):rep(3e6)`
		wantTooLarge(t, "EVAL that returns", client.Eval(ctx, returns, nil).Err())

		for range n {
			must(t, client.RPush(ctx, "list", bigValue).Err())
		}
		wantTooLarge(t, "LPOP", client.LPopCount(ctx, "list", n).Err())
		wantTooLarge(t, "BLMPOP", client.BLMPop(ctx, 0, "left", n, "list").Err())
		if left, err := client.LLen(ctx, "list").Result(); left != n || err != nil {
			t.Errorf("%d items are left, %v", left, err)
		}

		// Long scripts make the leader forget those that it has only compiled.
		for i := range 6 {
			must(t, client.Eval(ctx, fmt.Sprint("return ", i, strings.Repeat(" ", 1<<20)), nil).Err())
		}
		if known, err := client.ScriptExists(ctx, script.SHA([]byte(stored))).Result(); err != nil || known[0] {
			t.Errorf("the refused transaction has stored its script: %v, %v", known, err)
		}
		must(t, transaction(2))
		if count, err := client.Get(ctx, "count").Result(); count != "1" || err != nil {
			t.Errorf("count is %q, %v; want only the last transaction's change", count, err)
		}
	})
}
