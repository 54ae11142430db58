package restoretest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cli/test/processes"
)

// Redis starts a redis-server in a folder, with further arguments.
func Redis(t *testing.T, dir string, args ...string) *redis.Client {
	t.Helper()
	testkit.NeedsProcess(t)
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	program, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(ports[0])
	p := processes.New("redis", filepath.Join(t.TempDir(), "log"), program, append([]string{"--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", dir}, args...)...)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, MaxRetries: -1, Protocol: 2, DisableIdentity: true, ReadTimeout: time.Minute})
	t.Cleanup(func() { c.Close() })
	testkit.Await(t, "redis-server", func() error {
		select {
		case <-p.Ended():
			t.Fatal(p.LogTail())
		default:
		}
		return c.DBSize(t.Context()).Err()
	})
	return c
}

// Describe returns each key's type, content and expiry. DUMP wouldn't do, because Redis has several
// encodings.
func Describe(t *testing.T, c *redis.Client) map[string]string {
	t.Helper()
	all, ctx := map[string]string{}, t.Context()
	libraries := c.FunctionList(ctx, redis.FunctionListQuery{WithCode: true}).Val()
	slices.SortFunc(libraries, func(a, b redis.Library) int { return strings.Compare(a.Name, b.Name) })
	all["functions"] = fmt.Sprint(libraries)
	for key := range Content(t, c) {
		kind := c.Type(ctx, key).Val()
		var got any
		switch kind {
		case "string":
			got = c.Get(ctx, key).Val()
		case "hash":
			got = c.HGetAll(ctx, key).Val() // fmt sorts a map's keys
		case "set":
			members := c.SMembers(ctx, key).Val()
			slices.Sort(members)
			got = members
		case "zset":
			got = c.ZRangeWithScores(ctx, key, 0, -1).Val()
		case "list":
			got = c.LRange(ctx, key, 0, -1).Val()
		case "stream":
			got = stream(ctx, c, key)
		}
		all[key] = fmt.Sprint(kind, got, c.Do(ctx, "PEXPIRETIME", key).Val())
	}
	return all
}

// stream returns what clients see of a stream and its groups, except for times.
func stream(ctx context.Context, c *redis.Client, key string) (all []string) {
	info := c.XInfoStream(ctx, key).Val()
	all = append(all, fmt.Sprint(info.Length, info.LastGeneratedID, info.MaxDeletedEntryID, info.EntriesAdded, c.XRange(ctx, key, "-", "+").Val()))
	for _, g := range c.XInfoGroups(ctx, key).Val() {
		all = append(all, fmt.Sprint(g.Name, g.Pending, g.LastDeliveredID, g.EntriesRead))
		for _, one := range c.XInfoConsumers(ctx, key, g.Name).Val() {
			all = append(all, fmt.Sprint(one.Name, one.Pending))
		}
		for _, p := range c.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: key, Group: g.Name, Start: "-", End: "+", Count: 1 << 20}).Val() {
			all = append(all, fmt.Sprint(p.ID, p.Consumer, p.RetryCount))
		}
	}
	return all
}

// commands are those of a random load. K is a key, and # a digit.
const commands = `SET K #|SET K # PX 99000000|APPEND K #|INCR K|SETRANGE K # #|DEL K|DEL K|PEXPIRE K 88000000|PERSIST K|GETDEL K|
HSET K f# # f# #|HDEL K f#|HINCRBY K f# #|SADD K # # #|SREM K #|SPOP K|ZADD K # m# # m#|ZREM K m#|ZINCRBY K # m#|ZPOPMIN K|
LPUSH K # #|RPUSH K # # #|LPOP K|RPOP K 2|LSET K 0 #|LINSERT K BEFORE # #|LREM K 0 #|LTRIM K 1 5|SETBIT K 9000 1|SETBIT K 70## 0|BITFIELD K SET u8 80## #|
XADD K * f# #|XADD K * f# # g #|XGROUP CREATE K g# 0 MKSTREAM|XREADGROUP GROUP g# c# COUNT 2 STREAMS K >|XTRIM K MAXLEN 3|XGROUP DESTROY K g#`

// Command returns a random command. Many of them fail, because their key has another type.
func Command(r *rand.Rand) (words []any) {
	if r.IntN(150) == 0 {
		return []any{"FLUSHDB"}
	}
	all := strings.Split(commands, "|")
	for _, word := range strings.Fields(all[r.IntN(len(all))]) {
		if word == "K" {
			word = fmt.Sprintf("%s%d", []string{"a:", "b:", ""}[r.IntN(3)], r.IntN(12))
		}
		for strings.Contains(word, "#") {
			word = strings.Replace(word, "#", fmt.Sprint(r.IntN(10)), 1)
		}
		words = append(words, word)
	}
	return words
}
