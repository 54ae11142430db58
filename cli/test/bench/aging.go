package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// agingSection measures loads that get slower in many stores: collections whose elements come and go,
// ranks in large sorted sets, and keys that expire.
func agingSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "aging", About: "much was deleted, much expires: 1 node, 1 replica", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{
			{What: "ZREVRANK near the top after 60,000 ZINCRBY, /s", Of: "zankv1.aging.rank.rps", Over: "redis.aging.rank.rps"},
			{What: "ZREVRANK in the middle of 300,000 members, µs", Of: "zankv1.aging.middle.us", Over: "redis.aging.middle.us"},
			{What: "ZRANGE of 10 in the middle of 300,000 members, µs", Of: "zankv1.aging.range.us", Over: "redis.aging.range.us"},
		},
	}
	for _, a := range agings {
		s.Rows = append(s.Rows, Row{What: a.what + ": the last hundredth / the first", Of: "zankv1.aging." + a.name + ".last.us", Over: "zankv1.aging." + a.name + ".first.us"})
	}
	s.Rows = append(s.Rows, expiringRows()...)
	for name, address := range map[string]func() string{"redis": server.addr, "zankv1": zankv.addr} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".aging", Turn: turnAging, Run: func(ctx context.Context) (Samples, error) {
			client := redis.NewClient(&redis.Options{Addr: address(), ReadTimeout: time.Minute, MaxRetries: -1})
			defer client.Close()
			a := &agingRun{client: client, name: name + ".aging", samples: Samples{}, rand: rand.New(rand.NewPCG(1, 1))}
			return a.samples, a.run(ctx)
		}})
	}
	return s
}

// agingRun measures one system.
type agingRun struct {
	client  *redis.Client
	name    string
	samples Samples
	rand    *rand.Rand
}

func (a *agingRun) run(ctx context.Context) error {
	for _, f := range []func(context.Context) error{a.rank, a.middle, a.rounds, a.brief, a.deadline} {
		if err := f(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pipelined sends n commands, many at a time.
func (a *agingRun) pipelined(ctx context.Context, n int, command func(p redis.Pipeliner, i int)) error {
	const at = 1000
	for i := 0; i < n; i += at {
		if _, err := a.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for j := i; j < min(n, i+at); j++ {
				command(p, j)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// median returns the median time of a command in µs.
func (a *agingRun) median(ctx context.Context, n int, command func(ctx context.Context) error) (float64, error) {
	times := make([]time.Duration, n)
	for i := range times {
		began := time.Now()
		if err := command(ctx); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return float64(times[n/2].Nanoseconds()) / 1000, nil
}

func (a *agingRun) rank(ctx context.Context) error {
	const key, members = "aging:rank", 1000
	err := a.pipelined(ctx, 60_000, func(p redis.Pipeliner, i int) {
		p.ZIncrBy(ctx, key, a.rand.Float64()*100, fmt.Sprint("m", a.rand.IntN(members)))
	})
	if err != nil {
		return err
	}
	top, err := a.client.ZRangeArgs(ctx, redis.ZRangeArgs{Key: key, Start: 10, Stop: 10, Rev: true}).Result()
	if err != nil {
		return err
	}
	us, err := a.median(ctx, 300, func(ctx context.Context) error { return a.client.ZRevRank(ctx, key, top[0]).Err() })
	a.samples[a.name+".rank.rps"] = 1e6 / us
	return err
}

func (a *agingRun) middle(ctx context.Context) (err error) {
	const key, members = "aging:middle", 300_000
	err = a.pipelined(ctx, members, func(p redis.Pipeliner, i int) {
		p.ZAdd(ctx, key, redis.Z{Score: float64(i * 7919 % members), Member: fmt.Sprint("m", i)})
	})
	if err != nil {
		return err
	}
	near := func() int64 { return int64(members/2 + a.rand.IntN(1000)) }
	a.samples[a.name+".middle.us"], err = a.median(ctx, 100, func(ctx context.Context) error {
		return a.client.ZRevRank(ctx, key, fmt.Sprint("m", near())).Err()
	})
	if err != nil {
		return err
	}
	a.samples[a.name+".range.us"], err = a.median(ctx, 100, func(ctx context.Context) error {
		from := near()
		return a.client.ZRange(ctx, key, from, from+9).Err()
	})
	return err
}

// aging is a load that deletes as much as it writes. Its rounds should all take the same time.
type aging struct {
	name, what string
	rounds     int
	round      func(ctx context.Context, c *redis.Client, n int, r *rand.Rand) error
}

var agings = []aging{
	{"leaderboard", "leaderboard of 500, 50 ZADD a round", 400, func(ctx context.Context, c *redis.Client, n int, r *rand.Rand) error {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := range 50 {
				p.ZAdd(ctx, "aging:board", redis.Z{Score: r.Float64(), Member: n*50 + i})
			}
			return nil
		})
		if err == nil {
			err = c.ZRemRangeByRank(ctx, "aging:board", 500, -1).Err()
		}
		return err
	}},
	{"limiter", "limiter with a sliding window", 3000, func(ctx context.Context, c *redis.Client, n int, _ *rand.Rand) error {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.ZRemRangeByScore(ctx, "aging:window", "-inf", fmt.Sprint(n-100))
			p.ZAdd(ctx, "aging:window", redis.Z{Score: float64(n), Member: n})
			p.ZCard(ctx, "aging:window")
			return nil
		})
		return err
	}},
	{"hash", "hash of 100 fields, one replaced a round, all read", 3000, func(ctx context.Context, c *redis.Client, n int, _ *rand.Rand) error {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.HSet(ctx, "aging:hash", n, n)
			p.HDel(ctx, "aging:hash", fmt.Sprint(n-100))
			p.HGetAll(ctx, "aging:hash")
			return nil
		})
		return err
	}},
	{"queue", "queue of 100 items", 3000, func(ctx context.Context, c *redis.Client, n int, _ *rand.Rand) error {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.RPush(ctx, "aging:queue", n)
			if n >= 100 {
				p.LPop(ctx, "aging:queue")
			}
			p.LRange(ctx, "aging:queue", 0, 9)
			return nil
		})
		return err
	}},
}

func (a *agingRun) rounds(ctx context.Context) error {
	for _, g := range agings {
		part := max(g.rounds/100, 10)
		n := 0
		round := func(ctx context.Context) error { n++; return g.round(ctx, a.client, n, a.rand) }
		var first, last float64
		for _, step := range []struct {
			rounds int
			us     *float64
		}{{2 * part, new(float64)}, {part, &first}, {g.rounds - 4*part, new(float64)}, {part, &last}} { // the first ones fill the collection
			var err error
			if *step.us, err = a.median(ctx, step.rounds, round); err != nil {
				return err
			}
		}
		a.samples[a.name+"."+g.name+".first.us"], a.samples[a.name+"."+g.name+".last.us"] = first, last
	}
	return a.client.Del(ctx, "aging:rank", "aging:middle", "aging:board", "aging:window", "aging:hash", "aging:queue").Err()
}
