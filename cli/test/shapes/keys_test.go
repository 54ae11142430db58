package shapes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// state is a key as clients see it. The zero state is an absent key.
type state struct {
	kind     string
	parts    []part
	expireAt int64
}

// part is a value or an element. A field of a hash may expire.
type part struct {
	text     string
	expireAt int64
}

// at returns the state without what has expired by a time.
func (s state) at(now time.Time) state {
	over := func(at int64) bool { return at > 0 && at <= now.UnixMilli() }
	s.parts = slices.DeleteFunc(slices.Clone(s.parts), func(p part) bool { return over(p.expireAt) })
	if over(s.expireAt) || len(s.parts) == 0 {
		return state{}
	}
	return s
}

func (s state) equal(o state) bool {
	return s.kind == o.kind && s.expireAt == o.expireAt && slices.Equal(s.parts, o.parts)
}

func (s state) String() string {
	if s.kind == "" {
		return "nothing"
	}
	parts := strings.ReplaceAll(fmt.Sprint(s.parts), "\x00", "")
	return fmt.Sprintf("%s of %d parts %.300q until %d", s.kind, len(s.parts), parts, s.expireAt)
}

// key is a key with one writer.
type key struct {
	writer *cluster
	states []state // in order, from the absent key on
}

// do runs a command. A refusal is an answer, too: the key may be absent or of another type.
func (w *world) do(c *cluster, args ...any) any {
	w.t.Helper()
	answer, err := c.client.Do(w.t.Context(), args...).Result()
	if err != nil && !errors.Is(err, redis.Nil) && !refusal(err.Error()) {
		w.t.Fatalf("%s: %.80v: %v", c, args, err)
	}
	return answer
}

func refusal(text string) bool {
	return slices.ContainsFunc([]string{
		"WRONGTYPE", "NOGROUP", "BUSYGROUP", "no such key", "not an integer", "out of range", "doesn't exist",
		"wrong Redis type",
	}, func(s string) bool { return strings.Contains(text, s) })
}

// read returns a key's state.
func (w *world) read(c *cluster, name string) state {
	s := state{kind: w.do(c, "type", name).(string)}
	var all any
	switch s.kind {
	case "none":
		return state{}
	case "string":
		all = []any{w.do(c, "get", name)}
	case "ReJSON-RL":
		all = []any{w.do(c, "json.get", name)}
	case "list":
		all = w.do(c, "lrange", name, 0, -1)
	case "set":
		all = w.do(c, "smembers", name)
	case "zset":
		all = w.do(c, "zrange", name, 0, -1, "withscores")
	case "stream":
		all = []any{w.do(c, "xrange", name, "-", "+"), w.do(c, "xinfo", "groups", name)}
	case "hash":
		for pair := range slices.Chunk(w.do(c, "hgetall", name).([]any), 2) {
			at := w.do(c, "hpexpiretime", name, "fields", 1, pair[0]).([]any)[0].(int64)
			s.parts = append(s.parts, part{fmt.Sprint(pair), max(at, 0)})
		}
		all = []any{}
	}
	for _, one := range all.([]any) {
		s.parts = append(s.parts, part{text: fmt.Sprint(one)})
	}
	if len(s.parts) == 0 { // a hash whose fields have all expired, and aren't removed yet
		return state{}
	}
	if s.kind == "set" || s.kind == "hash" {
		slices.SortFunc(s.parts, func(a, b part) int { return strings.Compare(a.text, b.text) })
	}
	s.expireAt = max(w.do(c, "pexpiretime", name).(int64), 0)
	return s
}

// write runs a command on a key that only this cluster writes, and remembers the result.
func (w *world) write(c *cluster, command, name string, args ...any) {
	w.t.Helper()
	name = c.id + ":" + name
	k := w.keys[name]
	if k == nil {
		k = &key{writer: c, states: []state{{}}}
		w.keys[name] = k
	}
	if err := w.checkWriter(name, k); err != nil {
		w.t.Fatal(err)
	}
	w.do(c, append([]any{command, name}, args...)...)
	k.states = append(k.states, w.read(c, name))
}

// checkWriter checks that a key is still as its writer left it.
func (w *world) checkWriter(name string, k *key) error {
	now, last := time.Now().Add(k.writer.clock), k.states[len(k.states)-1]
	got := w.read(k.writer, name)
	if got.equal(last.at(now)) || got.equal(last.at(now.Add(-time.Millisecond))) { // it may end just now
		return nil
	}
	return fmt.Errorf("at %s, key %s has changed at its writer: %s, want %s", time.Since(w.began), name, got, last)
}
