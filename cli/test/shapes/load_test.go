package shapes

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// longestLife is the longest expiry that ends during a run.
const longestLife = 40 * time.Second

// kinds are the names of a cluster's keys. The key "any" gets the commands of all kinds.
var kinds = []string{"string", "counter", "hash", "set", "zset", "list", "stream", "bits", "json"}

// sharedKeys returns the names of the keys that all clusters write.
func sharedKeys() (names []string) {
	for _, kind := range kinds {
		names = append(names, "shared:"+kind)
	}
	return append(names, "shared:any")
}

// draw returns a key's name and a command without that name.
func draw(r *rand.Rand) (name string, command []any) {
	kind := pick(r, kinds)
	if name = kind; r.IntN(6) == 0 {
		name = "any"
	}
	life := pick(r, []int64{1 + r.Int64N(longestLife.Milliseconds()), 1e9 + r.Int64N(1e6)})
	if r.IntN(6) == 0 {
		return name, pick(r, [][]any{{"del"}, {"del"}, {"pexpire", life}, {"pexpire", life}, {"persist"}})
	}
	e, f, n := fmt.Sprint("e", r.IntN(4)), fmt.Sprint("e", r.IntN(4)), r.IntN(1000)
	return name, pick(r, map[string][][]any{
		"string":  {{"set", n}, {"set", n, "px", life}, {"set", n, "keepttl"}, {"append", e}},
		"counter": {{"incr"}, {"incrby", n}},
		"hash": {
			{"hset", e, n}, {"hset", e, n, f, n}, {"hincrby", e, 1}, {"hdel", e}, {"hdel", e, f},
			{"hpexpire", life, "fields", 1, e},
		},
		"set":  {{"sadd", e}, {"sadd", e, f}, {"srem", e}, {"srem", e, f}},
		"zset": {{"zadd", n, e}, {"zincrby", 1, e}, {"zrem", e}, {"zpopmin"}},
		"list": {
			{"rpush", n}, {"rpush", e, n}, {"lpush", n}, {"lpop"}, {"rpop", 2}, {"lset", 0, n}, {"lrem", 0, e},
			{"linsert", "before", e, n}, {"ltrim", 1, -1},
		},
		"stream": {{"xadd", "*", e, n}, {"xadd", "maxlen", 3, "*", e, n}, {"xtrim", "maxlen", 1}},
		"bits":   {{"setbit", n, 1}, {"setbit", 10 * n, 1}, {"setbit", 10 * n, 0}},
		"json":   {{"json.set", "$", fmt.Sprintf(`{"a":[%d]}`, n)}, {"json.arrappend", "$.a", n}},
	}[kind])
}

func pick[T any](r *rand.Rand, of []T) T { return of[r.IntN(len(of))] }

// load makes a number of writes in all clusters, spread over a time.
func (s *story) load(writes int, over time.Duration) {
	for range writes {
		c := pick(s.r, s.survivors())
		name, command := draw(s.r)
		switch n := s.r.IntN(10); {
		case n == 0: // these two never lose anything, so each write must have arrived exactly once
			s.write(c, "incr", "total")
			s.write(c, "rpush", "journal", s.r.IntN(1000))
		case n < 3:
			s.do(c, append([]any{command[0], "shared:" + name}, command[1:]...)...)
		default:
			s.write(c, command[0].(string), name, command[1:]...)
		}
		pass(time.Duration(s.r.Int64N(2*over.Milliseconds()/int64(writes)+1)) * time.Millisecond)
	}
}
