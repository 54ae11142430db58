package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
)

// expirySection lets Options.Keys keys expire at one moment, under each expiration policy.
func expirySection(o *Options) Section {
	s := Section{Name: "expiry", About: "all keys expire at one moment, under both policies: 1 node, 1 replica"}
	for _, p := range []struct {
		policy string
		aim    float64 // 1 where there is one
	}{{meta.ExpireConsistently, 0}, {meta.ExpireLocally, 1}} {
		of := "expiry." + p.policy
		s.Measurements = append(s.Measurements,
			expiryMeasurement(o, p.policy, of+".log", (*expiryRun).log),
			expiryMeasurement(o, p.policy, of+".writers", (*expiryRun).writers))
		s.Rows = append(s.Rows,
			Row{What: p.policy + ": log of a million expiries, KB", Of: of + ".log.kb", AtMost: 100 * p.aim},
			Row{What: "  writes/s of 8 clients while keys expire / before",
				Of: of + ".writers.during", Over: of + ".writers.before", AtLeast: 0.8 * p.aim},
			Row{What: "  keys removed meanwhile, /s", Of: of + ".writers.removed.rps"},
		)
	}
	return s
}

// expiryRun is a measurement on a cluster of its own.
type expiryRun struct {
	agingRun
	o *Options
}

func expiryMeasurement(o *Options, policy, name string, run func(*expiryRun, context.Context) error) Measurement {
	return Measurement{Name: name, Turn: turnAging, Run: func(ctx context.Context) (_ Samples, err error) {
		z := newZankvLocal(o, "expiry", 1, 1)
		z.flags = []string{"--expiration-policy", policy}
		defer func() { err = errors.Join(err, os.RemoveAll(filepath.Join(o.Dir, z.name))) }()
		defer z.Stop()
		if err := z.Start(ctx); err != nil {
			return nil, err
		}
		client := redis.NewClient(&redis.Options{Addr: z.addr(), ReadTimeout: time.Minute, MaxRetries: -1})
		defer client.Close()
		e := &expiryRun{agingRun{client: client, name: name, samples: Samples{}}, o}
		return e.samples, run(e, ctx)
	}}
}

const (
	// keptKeys is the number of keys that don't expire during the measurement.
	keptKeys = 20_000
	// longestRemoval keeps the measurement of writers within measureLimit.
	longestRemoval = 7 * time.Minute
	// keysPerMSET and smallValue make ten million keys quick to write.
	keysPerMSET, smallValue = 2000, 16
)

// write writes the keys of a table, with one expiry.
func (e *expiryRun) write(ctx context.Context, table string, keys int, at time.Time) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(localPartitions)
	for first := 0; first < keys && ctx.Err() == nil; first += keysPerMSET {
		group.Go(func() error {
			n := min(keysPerMSET, keys-first)
			args := []any{"msetex", n}
			for i := first; i < first+n; i++ {
				args = append(args, fmt.Sprintf("%s:%010d", table, i), value[i%(len(value)-smallValue):][:smallValue])
			}
			return e.client.Do(ctx, append(args, "pxat", at.UnixMilli())...).Err()
		})
	}
	return group.Wait()
}

// fill writes keys that expire at one moment. It returns that moment when it is lead away.
func (e *expiryRun) fill(ctx context.Context, keys int, lead time.Duration) (due time.Time, err error) {
	began := time.Now()
	if err := e.write(ctx, "kept", keptKeys, began.Add(24*time.Hour)); err != nil {
		return due, err
	}
	// The rest of the time lets the engine finish its compactions.
	due = time.Now().Add(3*time.Since(began)*time.Duration(keys)/keptKeys + time.Second + lead)
	if err := e.write(ctx, "due", keys, due); err != nil {
		return due, err
	}
	if time.Until(due) < lead {
		return due, errors.New("writing the keys took more than three times as long as the first ones promised")
	}
	return due, wait.For(ctx, time.Until(due)-lead)
}

// log measures all that the node writes into its log while up to a million keys are removed.
func (e *expiryRun) log(ctx context.Context) error {
	const million = 1_000_000
	written := func() (float64, error) {
		info := e.client.InfoMap(ctx, "persistence")
		bytes, err := strconv.ParseFloat(info.Item("Persistence", "wal_bytes_written"), 64)
		return bytes, errors.Join(info.Err(), err)
	}
	keys := min(e.o.Keys, million)
	if _, err := e.fill(ctx, keys, time.Second); err != nil {
		return err
	}
	before, err := written()
	if err == nil {
		err = e.shrink(ctx, keptKeys)
	}
	if err != nil {
		return err
	}
	after, err := written()
	e.samples[e.name+".kb"] = (after - before) / 1000 * million / float64(keys)
	return err
}

// writers compares the throughput of writers before the expiry with that until the last key is gone,
// or for longestRemoval.
func (e *expiryRun) writers(ctx context.Context) error {
	due, err := e.fill(ctx, e.o.Keys, 2*e.o.Each)
	if err != nil {
		return err
	}
	calls, stop := eightClients(ctx, func(ctx context.Context, n int64) error {
		return e.client.Set(ctx, fmt.Sprintf("kept:%010d", n%keptKeys), value, 0).Err()
	})
	began := time.Now()
	err = wait.For(ctx, time.Until(due))
	first, earlier := calls.Load(), time.Since(began).Seconds()
	left := int64(e.o.Keys)
	for err == nil && left > 0 && time.Since(due) < longestRemoval {
		if err = wait.For(ctx, 100*time.Millisecond); err == nil {
			left, err = e.client.DBSize(ctx).Result()
			left -= keptKeys
		}
	}
	during, took := calls.Load()-first, time.Since(due).Seconds()
	e.samples[e.name+".before"], e.samples[e.name+".during"] = float64(first)/earlier, float64(during)/took
	e.samples[e.name+".removed.rps"] = float64(int64(e.o.Keys)-left) / took
	return errors.Join(err, stop())
}
