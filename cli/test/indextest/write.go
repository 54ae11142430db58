package indextest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// shortLife is the life of the keys and fields that expire. The others live for days.
const shortLife, longLife = 20 * time.Millisecond, 100 * time.Hour

var (
	tags    = []string{"red", "Red", "rose", "blue", "green"}
	numbers = []string{"-2", "0", "1", "1.5", "2", "3", "10"}
	// misfits are parts of the errors for a command that doesn't fit its key.
	misfits = []string{
		"WRONGTYPE", "wrong", "no such key", "not an integer", "not a float", "at the root", "doesn't exist",
	}
)

const swapScript = `local old = redis.call('HGET', KEYS[1], 'n')
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'tag', ARGV[1])
return redis.call('HSET', KEYS[2], 'n', old or 7)`

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// Write makes a random change. If that sets a short expiry, Write returns after it has passed. After an
// error the change may still take effect.
func (t *Table) Write(c redis.UniversalClient) error {
	r, ctx := t.Rand, context.Background()
	slot, group := r.IntN(slots), r.IntN(groups)
	key, other := t.key(slot, group, r.IntN(members)), t.key(slot, r.IntN(groups), r.IntN(members))
	outside := fmt.Sprintf("%s-outside:{%d}", t.Name, slot)
	tag, n, field := pick(r, tags...), pick(r, numbers...), pick(r, "tag", "n", "note")
	life := pick(r, shortLife, shortLife, longLife).Milliseconds()
	document := fmt.Sprintf(`{"tag":[%q,%q],"n":%s}`, tag, pick(r, tags...), n)
	hash := []any{"HSET", key, "tag", tag + ", " + pick(r, tags...), "n", n}
	commands := pick(r, [][][]any{
		{hash}, {hash}, {hash}, {{"DEL", key}, hash}, {hash, {"HSET", key, "n", 4}, {"HDEL", key, field}},
		{{"HSET", key, field, tag}}, {{"HSETNX", key, "n", n}}, {{"HDEL", key, field}}, {{"HDEL", key, "tag", "n", "note"}},
		{{"HINCRBY", key, "n", 1}}, {{"HINCRBYFLOAT", key, "n", 0.5}},
		{{"JSON.SET", key, "$", document}}, {{"UNLINK", key}, {"JSON.SET", key, "$", document}},
		{{"UNLINK", key}, {"JSON.SET", key, "$", document}, {"JSON.NUMINCRBY", key, "$.n", 1}},
		{{"JSON.SET", key, "$.n", pick(r, n, `"text"`, "null")}}, {{"JSON.DEL", key, "$." + field}},
		{{"JSON.ARRAPPEND", key, "$.tag", `"` + tag + `"`}}, {{"JSON.MERGE", key, "$", `{"n":` + n + `}`}},
		{{"EVAL", swapScript, 2, key, other, tag}}, {{"SET", key, n}}, {{"DEL", key}},
		{{"RENAME", key, other}}, {{"RENAME", key, outside}}, {{"RENAME", outside, key}},
		{{"COPY", key, outside, "REPLACE"}, {"COPY", outside, other, "REPLACE"}}, {{"RESTORE"}},
		{{"PEXPIRE", key, life}}, {{"PERSIST", key}}, {{"HPEXPIRE", key, life, "FIELDS", 1, field}},
		{{"HPEXPIRE", key, life, "FIELDS", 3, "tag", "n", "note"}},
		{{"DELPREFIX", strings.TrimRight(key, "0123456789")}},
	}...)
	var err error
	switch first := commands[0]; {
	case first[0] == "RESTORE":
		var dump string
		if dump, err = c.Dump(ctx, key).Result(); err == nil {
			err = do(c, "RESTORE", other, 0, dump, "REPLACE")
		}
	case len(commands) == 1:
		err = do(c, first...)
	default:
		tx := c.TxPipeline()
		for _, args := range commands {
			tx.Do(ctx, args...)
		}
		_, err = tx.Exec(ctx)
	}
	if strings.HasSuffix(commands[0][0].(string), "EXPIRE") {
		time.Sleep(shortLife + 2*time.Millisecond)
	}
	misfit := func(text string) bool { return strings.Contains(err.Error(), text) }
	if err == nil || errors.Is(err, redis.Nil) || slices.ContainsFunc(misfits, misfit) {
		return nil
	}
	return fmt.Errorf("%v: %w", commands, err)
}
