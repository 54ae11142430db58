//zankv:test system
package compare

import (
	"math"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/rdb"
)

func key(t event.Type, expireAt int64, items ...rdb.Item) side {
	w := rdb.Begin(nil, t, uint64(len(items)))
	if t == event.TypeHash {
		w = rdb.BeginFields(nil, uint64(len(items)))
	}
	for _, i := range items {
		w.Item(t, i.Name, i.Value, i.Score)
	}
	return side{dump: redis.NewStringResult(string(w.End()), nil), expiry: redis.NewCmdResult(expireAt, nil)}
}

// These are the differences that the comparison forgives, each beside the nearest one that it doesn't.
func TestJudge(t *testing.T) {
	const horizon, never = 1_000_000, -1
	missing := side{dump: redis.NewStringResult("", redis.Nil), expiry: redis.NewCmdResult(int64(-2), nil)}
	scored := func(name string, score float64) rdb.Item { return rdb.Item{Name: []byte(name), Score: score} }
	zset := func(score float64) side { return key(event.TypeZSet, never, scored("a", score)) }
	until := func(at int64) side { return key(event.TypeSet, at, scored("a", 0)) }
	hash := func(items ...rdb.Item) side { return key(event.TypeHash, never, items...) }
	for name, c := range map[string]struct {
		source, target side
		relative, same bool
	}{
		"a key expires between the reads": {until(horizon), missing, false, true},
		"or the other way round":          {missing, until(horizon), false, true},
		"it expires later":                {until(horizon + 1), missing, false, false},
		"it stays in the target":          {missing, until(never), false, false},
		"a field expires":                 {hash(scored("a", 0), scored("b", horizon)), hash(scored("a", 0)), false, true},
		"the last field expires":          {missing, hash(scored("b", horizon)), false, true},
		"a field has another expiry":      {hash(scored("b", horizon+1)), hash(scored("b", horizon+2)), false, false},
		"another expiry":                  {until(horizon), until(horizon + 1), false, false},
		"a later one from Redis 6.2":      {until(horizon), until(2 * horizon), true, true},
		"an earlier one from Redis 6.2":   {until(2 * horizon), until(horizon), true, false},
		"none from Redis 6.2":             {until(never), until(horizon), true, false},
		"the last digit of a distance":    {zset(14563.309303188027), zset(14563.309303188023), false, true},
		"another distance":                {zset(14563.3093031), zset(14563.3093032), false, false},
		"the last digit of a place":       {zset(3479099956230698), zset(3479099956230699), false, false},
		"infinity":                        {zset(math.Inf(1)), zset(0.5), false, false},
	} {
		p := Pair{RelativeExpiries: c.relative, Counts: new(Counts)}
		if why := p.judge(c.source, c.target, horizon); (why == "") != c.same {
			t.Errorf("%s: got %q", name, why)
		}
	}
}
