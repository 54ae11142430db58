package bench

import (
	"context"
	"errors"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// windowScript is a rate limiter over the last second. It is one line, because redis-benchmark prints it in its table.
const windowScript = `local time = redis.call('TIME') ` +
	`local now = time[1] * 1000 + math.floor(time[2] / 1000) ` +
	`redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - 1000) ` +
	`redis.call('ZADD', KEYS[1], now, now .. ARGV[1]) ` +
	`return redis.call('ZCARD', KEYS[1])`

// costsSection measures commands whose cost must not grow with their key, or with its past.
func costsSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	const pool = "bench:pool"
	members := 3 * o.Keys
	s := Section{Name: "costs", About: "a large set, and a sliding window: 1 node", Systems: []System{server, zankv}}
	s.Prepare = func(ctx context.Context) error {
		return errors.Join(fillSet(ctx, server.port(), pool, members), fillSet(ctx, zankv.port(), pool, members))
	}
	for i, load := range []struct {
		name, what string
		command    []string
	}{
		{"spop", "SPOP of " + strconv.Itoa(members) + " members", []string{"SPOP", pool}},
		{"window", "a sliding window in a script", []string{"EVAL", windowScript, "1", "bench:window", "__rand_int__"}},
	} {
		sample := ".costs." + load.name
		s.Rows = append(s.Rows,
			Row{What: load.what + ", 50 clients, /s", Of: "zankv1" + sample + ".rps", Over: "redis" + sample + ".rps"})
		for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
			run := func(ctx context.Context) (Samples, error) {
				rps, err := commandRate(ctx, o, port(), max(members/(10*o.Rounds), 2*commandTrial), load.command...)
				return Samples{name + sample + ".rps": rps}, err
			}
			s.Measurements = append(s.Measurements, Measurement{Name: name + sample, Turn: turnCosts + i, Run: run})
		}
	}
	return s
}

func fillSet(ctx context.Context, port int, key string, n int) (err error) {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + strconv.Itoa(port), ReadTimeout: startLimit})
	for next := 0; next < n && err == nil; {
		var members []any
		for ; len(members) < 1000 && next < n; next++ {
			members = append(members, "member:"+strconv.Itoa(next))
		}
		err = client.SAdd(ctx, key, members...).Err()
	}
	return errors.Join(err, client.Close())
}
