package bench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
)

func expiringRows() (rows []Row) {
	for _, system := range []struct {
		name, suffix string
		aim          float64 // 1 where there is one
	}{{"zankv1", "", 1}, {"redis", ", redis-server", 0}} {
		of := system.name + ".aging."
		rows = append(rows,
			Row{What: "keys that live 1 s, written at full speed, /s" + system.suffix, Of: of + "brief.rps"},
			Row{What: "  their removal is behind by, s" + system.suffix, Of: of + "brief.behind.s", AtMost: 1 * system.aim},
			Row{What: "100,000 keys with one deadline are removed after, s" + system.suffix, Of: of + "deadline.s", AtMost: 5 * system.aim},
			Row{What: "  writes/s of 8 clients meanwhile / before" + system.suffix, Of: of + "deadline.during", Over: of + "deadline.before", AtLeast: 0.7 * system.aim},
		)
	}
	return rows
}

// eightClients runs a command from eight clients until stop is called. n counts the calls.
func eightClients(ctx context.Context, write func(ctx context.Context, n int64) error) (calls *atomic.Int64, stop func() error) {
	calls = new(atomic.Int64)
	ctx, cancel := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	for range 8 {
		group.Go(func() error {
			for {
				err := write(ctx, calls.Add(1))
				if ctx.Err() != nil {
					return nil
				}
				if err != nil {
					return err
				}
			}
		})
	}
	return calls, func() error { cancel(); return group.Wait() }
}

// brief writes keys that live for a second into one partition. After some seconds it counts those
// that have expired and aren't removed.
func (a *agingRun) brief(ctx context.Context) error {
	const life, pipeline = time.Second, 16
	others, err := a.client.DBSize(ctx).Result()
	if err != nil {
		return err
	}
	calls, stop := eightClients(ctx, func(ctx context.Context, n int64) error {
		_, err := a.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := range pipeline {
				p.Set(ctx, fmt.Sprint("{aging}:brief:", n, ":", i), value, life)
			}
			return nil
		})
		return err
	})
	err = wait.For(ctx, 4*life)
	first, began := calls.Load(), time.Now()
	if err == nil {
		err = wait.For(ctx, life)
	}
	var size int64
	if err == nil {
		size, err = a.client.DBSize(ctx).Result()
	}
	living, took := float64(pipeline*(calls.Load()-first)), time.Since(began).Seconds()
	if stopped := stop(); stopped != nil || err != nil {
		return errors.Join(err, stopped)
	}
	rate := living / took
	a.samples[a.name+".brief.rps"], a.samples[a.name+".brief.behind.s"] = rate, max(0, float64(size-others)/rate-life.Seconds())
	return a.shrink(ctx, others)
}

// shrink waits until the server has at most so many keys.
func (a *agingRun) shrink(ctx context.Context, keys int64) error {
	for {
		size, err := a.client.DBSize(ctx).Result()
		if err != nil || size <= keys {
			return err
		}
		if err := wait.For(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("%d keys, want %d: %w", size, keys, err)
		}
	}
}

// deadline lets many keys of one partition expire at the same time, while clients write others.
func (a *agingRun) deadline(ctx context.Context) error {
	const keys, kept, before = 100_000, 1000, 2 * time.Second
	key := func(i int64) string { return fmt.Sprint("{aging}:kept:", i%kept) }
	if err := a.pipelined(ctx, kept, func(p redis.Pipeliner, i int) { p.Set(ctx, key(int64(i)), value, 0) }); err != nil {
		return err
	}
	others, err := a.client.DBSize(ctx).Result()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := a.pipelined(ctx, keys, func(p redis.Pipeliner, i int) { p.Set(ctx, fmt.Sprint("{aging}:due:", i), value, time.Hour) }); err != nil {
		return err
	}
	due := time.Now().Add(3*time.Since(began) + before) // the next step takes less
	if err := a.pipelined(ctx, keys, func(p redis.Pipeliner, i int) { p.PExpireAt(ctx, fmt.Sprint("{aging}:due:", i), due) }); err != nil {
		return err
	}
	if err := wait.For(ctx, time.Until(due.Add(-before))); err != nil {
		return err
	}
	calls, stop := eightClients(ctx, func(ctx context.Context, n int64) error { return a.client.Set(ctx, key(n), value, 0).Err() })
	began = time.Now()
	err = wait.For(ctx, time.Until(due))
	first, earlier := calls.Load(), time.Since(began)
	if err == nil {
		err = a.shrink(ctx, others)
	}
	during, took := calls.Load()-first, time.Since(due)
	a.samples[a.name+".deadline.before"], a.samples[a.name+".deadline.during"] = float64(first)/earlier.Seconds(), float64(during)/took.Seconds()
	a.samples[a.name+".deadline.s"] = took.Seconds()
	return errors.Join(err, stop())
}
