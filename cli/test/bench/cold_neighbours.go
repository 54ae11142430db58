package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/bench/keyload"
)

// expiringRate is in keys a second.
const expiringRate = 2000

// coldNeighbours measures what the misses of others cost a write whose key is cached.
func coldNeighbours(o *Options) Section {
	store := newColdNode(o, "cold-neighbours")
	hot, cold := by(1, 1, o.coldMix(0, "INCR hot")), o.coldMix(coldField, setField)
	expiry := store.measurement("expiry", func(ctx context.Context) (Samples, error) { return store.expire(ctx, hot) })
	single, pipelined := store.load("hset", hot, cold), store.load("pipelines", hot, by(40, 500, cold))
	return Section{
		Name: coldName + "-neighbours", About: "p99 of a cached INCR while other keys miss, 1 ms a read",
		Systems: []System{store}, Prepare: store.fillUsual, Measurements: []Measurement{single, pipelined, expiry},
		Rows: []Row{
			{What: "beside HSET of 50 clients, ms", Of: single.Name + ".p99ms", AtMost: 20},
			{What: "beside 40 pipelines of 500, ms", Of: pipelined.Name + ".p99ms", AtMost: 100},
			{What: "while 2000 keys expire each second, ms", Of: expiry.Name + ".p99ms", AtMost: 20},
			{What: "  from the last expiry to its removal, s", Of: expiry.Name + ".late", AtMost: 2},
		},
	}
}

// expire runs a load while random strings expire. Afterwards it writes them again.
func (s *coldStore) expire(ctx context.Context, load keyload.Mix) (Samples, error) {
	client := redis.NewClient(&redis.Options{Addr: s.serving().addr, ReadTimeout: time.Minute})
	defer client.Close()
	keys := rand.Perm(load.Keys)[:min(int(load.Duration.Seconds()*expiringRate), load.Keys)]
	first, p := time.Now().Add(load.Duration), client.Pipeline()
	for i, key := range keys {
		p.PExpireAt(ctx, fmt.Sprint("s:", key), first.Add(load.Duration*time.Duration(i)/time.Duration(len(keys))))
	}
	_, err := p.Exec(ctx)
	displace := s.o.coldMix(coldString, "SET other:{k} {v}") // from the caches and the memtables
	displace.Keys /= 2
	if err := cmp.Or(err, s.fill(ctx, displace), wait.For(ctx, time.Until(first))); err != nil {
		return nil, err
	}
	samples := Samples{}
	_, err = s.slowly(ctx, func() error {
		r, err := load.Run(ctx, s.serving().addr)
		ended := time.Now()
		for err == nil && !strings.Contains(client.Info(ctx, "keyspace").Val(), ",expires=0") {
			err = wait.For(ctx, 10*time.Millisecond)
		}
		samples["p99ms"], samples["late"] = r.P99.Seconds()*1000, time.Since(ended).Seconds()
		return err
	})
	return samples, cmp.Or(err, s.fill(ctx, s.o.coldMix(coldString, setString)))
}
