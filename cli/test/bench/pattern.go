package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/bench/keyload"
)

const (
	patternName = "delete-pattern"
	// patternKeys is the number of keys that match.
	patternKeys = 10
)

// patternSection sends the commands of django-redis's delete_pattern: a whole SCAN with MATCH, and then a transaction
// with a DEL for each key. All three servers sync that transaction.
func patternSection(o *Options) Section {
	data := keyload.Data{Keys: o.Keys, ValueBytes: 100}
	ours := &largeStore{o: o, name: "pattern", server: &raftGroup{o: o, nodes: 1}, data: data}
	kvrocks := &largeStore{o: o, name: "kvrocks-pattern", server: &kvrocksServer{o: o, syncs: true}, data: data}
	valkey := &valkeyGroup{o: o}
	valkeyAddr := func() string { return valkey.servers[0].Addr() }
	s := Section{
		Name: patternName, About: "django-redis's delete_pattern for 10 of --keys keys, against Valkey and Kvrocks",
		Systems: []System{ours.server, kvrocks.server, valkey},
		Prepare: func(ctx context.Context) error {
			return errors.Join(ours.fill(ctx), kvrocks.fill(ctx), data.Fill(ctx, valkeyAddr()))
		},
	}
	for _, count := range []int64{10, 1000} { // django-redis's default, and a usual DJANGO_REDIS_SCAN_ITERSIZE
		add := func(name string, addr func() string) string {
			m := patternMeasurement(o, fmt.Sprint(name, ".count", count), addr, count)
			s.Measurements = append(s.Measurements, m)
			return m.Name
		}
		z := add(ours.name, func() string { return ours.server.serving().addr })
		k := add(kvrocks.name, func() string { return kvrocks.server.serving().addr })
		v := add("valkey-pattern", valkeyAddr)
		s.Rows = append(s.Rows,
			Row{What: fmt.Sprintf("COUNT %d: µs / Kvrocks's", count), Of: z + ".us", Over: k + ".us", AtMost: 2},
			Row{What: "  Valkey's µs / ours", Of: v + ".us", Over: z + ".us"},
			Row{What: "  the scan alone, µs / Kvrocks's", Of: z + ".scan.us", Over: k + ".scan.us", AtMost: 2},
			Row{What: "  the scan alone, Valkey's µs / ours", Of: v + ".scan.us", Over: z + ".scan.us", AtLeast: 1000},
			Row{What: "  calls of SCAN, Valkey's / ours", Of: v + ".calls", Over: z + ".calls"})
	}
	return s
}

// patternMeasurement repeats the deletion for Options.Each, and takes the medians.
func patternMeasurement(o *Options, name string, addr func() string, count int64) Measurement {
	return Measurement{Name: name, Turn: turnPrefix, Run: func(ctx context.Context) (Samples, error) {
		client := redis.NewClient(&redis.Options{Addr: addr(), Protocol: 2, MaxRetries: -1, ReadTimeout: -1})
		defer client.Close()
		taken := Results{}
		for i, began := 0, time.Now(); i == 0 || time.Since(began) < o.Each; i++ {
			// Each prefix is new, and lies among the other keys.
			prefix := fmt.Sprintf("key:%012d:%d:", (o.Keys/2+i)%o.Keys, began.UnixNano())
			samples, err := deletePattern(ctx, client, prefix, count)
			if err != nil {
				return nil, err
			}
			taken.add(samples)
		}
		medians := Samples{}
		for what, values := range taken {
			medians[name+"."+what] = median(values)
		}
		return medians, nil
	}}
}

// deletePattern writes keys with a prefix, and measures their deletion.
func deletePattern(ctx context.Context, client *redis.Client, prefix string, count int64) (Samples, error) {
	var pairs []any
	for i := range patternKeys {
		pairs = append(pairs, fmt.Sprint(prefix, i), value)
	}
	if err := client.MSet(ctx, pairs...).Err(); err != nil {
		return nil, err
	}
	began, deletes, calls := time.Now(), client.TxPipeline(), 0
	for cursor := uint64(0); calls == 0 || cursor != 0; calls++ {
		keys, next, err := client.Scan(ctx, cursor, prefix+"*", count).Result()
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			deletes.Del(ctx, key)
		}
		cursor = next
	}
	scanned := time.Since(began)
	replies, err := deletes.Exec(ctx)
	took, removed := time.Since(began), int64(0)
	for _, reply := range replies {
		removed += reply.(*redis.IntCmd).Val()
	}
	if err == nil && removed != patternKeys {
		err = fmt.Errorf("%d keys that begin with %s were removed, want %d", removed, prefix, patternKeys)
	}
	return Samples{"us": took.Seconds() * 1e6, "scan.us": scanned.Seconds() * 1e6, "calls": float64(calls)}, err
}
