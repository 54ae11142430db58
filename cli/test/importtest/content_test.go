package importtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/test/processes"
)

// This comparison shares nothing with the importer's. It reads each type with its usual commands.

type item struct {
	db  int
	key string
}

type value struct {
	text     string
	expireAt int64
}

type content map[item]value

// reader reads a server.
type reader struct {
	t        *testing.T
	c        *redis.Client
	relative bool // the server has no PEXPIRETIME
	fields   bool // fields may expire
	err      error
}

func (r *reader) ask(args ...any) any {
	reply, err := r.c.Do(r.t.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) && r.err == nil {
		r.err = fmt.Errorf("%q: %w", args, err)
	}
	return reply
}

func (r *reader) list(args ...any) []any {
	all, _ := r.ask(args...).([]any)
	return all
}

func (r *reader) readInto(all content, address string) {
	for db := range database.Count {
		r.c = redis.NewClient(&redis.Options{Addr: address, DB: db, Protocol: 2, ReadTimeout: time.Minute})
		keys, err := r.c.Keys(r.t.Context(), "*").Result()
		if !redis.HasErrorPrefix(err, "SELECT is not allowed") && !redis.HasErrorPrefix(err, "DB index is out") {
			r.err = errors.Join(r.err, err)
		}
		for _, key := range keys {
			all[item{db, key}] = value{r.text(key), r.expiry(key)}
		}
		r.c.Close()
	}
}

func (r *reader) expiry(key string) int64 {
	if !r.relative {
		at, _ := r.ask("pexpiretime", key).(int64)
		return at
	}
	left, _ := r.ask("pttl", key).(int64)
	if left >= 0 {
		left += time.Now().UnixMilli()
	}
	return left
}

func (r *reader) text(key string) string {
	kind := r.ask("type", key)
	var parts []string
	add := func(words ...any) { parts = append(parts, fmt.Sprintf("%q", words)) }
	switch kind {
	case "string":
		text, _ := r.ask("get", key).(string)
		if len(text) >= 16 && text[:4] == "HYLL" { // without the cached count
			text = text[:8] + text[16:]
		}
		add(text)
	case "list":
		add(r.list("lrange", key, 0, -1)...)
	case "set":
		for _, member := range r.list("smembers", key) {
			add(member)
		}
	case "zset":
		for _, z := range r.c.ZRangeWithScores(r.t.Context(), key, 0, -1).Val() {
			add(z.Member, fmt.Sprint(z.Score+0))
		}
	case "hash":
		for pair := range slices.Chunk(r.list("hgetall", key), 2) {
			if r.fields {
				pair = append(pair, fmt.Sprint(r.ask("hpexpiretime", key, "fields", 1, pair[0])))
			}
			add(pair...)
		}
	case "stream":
		add(r.list("xrange", key, "-", "+")...)
		for _, g := range r.list("xinfo", "groups", key) {
			g := g.([]any)
			add(g[1], g[slices.Index(g, any("last-delivered-id"))+1])
			for _, pending := range r.list("xpending", key, g[1], "-", "+", 1<<20) {
				add(g[1], pending.([]any)[:2])
			}
		}
	}
	slices.Sort(parts)
	return fmt.Sprint(kind, parts)
}

// checkEqual compares a namespace with some masters. It repeats that until the keys with short lives are gone.
func checkEqual(t *testing.T, target string, masters ...*source) content {
	t.Helper()
	relative, fields := !masters[0].has(t, "pexpiretime"), masters[0].has(t, "hpexpiretime")
	var want content
	processes.Await(t, "the check", func(context.Context) (err error) {
		got, ours := content{}, reader{t: t, fields: fields}
		theirs := reader{t: t, fields: fields, relative: relative}
		want = content{}
		for _, m := range masters {
			theirs.readInto(want, m.address())
		}
		ours.readInto(got, target)
		for i, w := range want {
			g := got[i]
			// Redis 6.2 sends durations, which begin when they arrive.
			if late := g.expireAt - w.expireAt; relative && w.expireAt > 0 && late > -1000 && late < 300_000 {
				g.expireAt = w.expireAt
			}
			if g != w && err == nil {
				err = fmt.Errorf("database %d, key %q:\n got %.500s %d\nwant %.500s %d",
					i.db, i.key, g.text, g.expireAt, w.text, w.expireAt)
			}
		}
		if len(got) != len(want) {
			err = errors.Join(err, fmt.Errorf("got %d keys, want %d", len(got), len(want)))
		}
		return errors.Join(err, ours.err, theirs.err)
	})
	return want
}
