package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// prefixSection measures DELPREFIX of ten times Options.Keys keys in a new cluster. SCAN and UNLINK
// remove a tenth as many, because they take minutes. Both run beside the same writers.
func prefixSection(o *Options) Section {
	const of, before = "prefix.", "prefix.writes.before"
	return Section{
		Name: "prefix", About: "deletion of 10 × --keys keys by prefix beside 8 writers, 3 nodes and 3 replicas",
		Measurements: []Measurement{{Name: "prefix", Turn: turnPrefix, Run: func(ctx context.Context) (Samples, error) {
			return measurePrefix(ctx, o)
		}}},
		Rows: []Row{
			{What: "DELPREFIX / SCAN and UNLINK, keys/s", Of: of + "range.rps", Over: of + "unlink.rps", AtLeast: 20},
			{What: "writes/s during DELPREFIX / before", Of: of + "writes.during", Over: before, AtLeast: 0.7},
			{What: "  until the space is back / before", Of: of + "writes.after", Over: before, AtLeast: 0.7},
			{What: "  during SCAN and UNLINK / before", Of: of + "writes.unlink", Over: before},
			{What: "reads/s afterwards / before", Of: of + "reads.after", Over: of + "reads.before", AtLeast: 0.9},
			{What: "share of the keys' disk space that comes back", Of: of + "space.share", AtLeast: 0.9},
			{What: "  it is back after, s", Of: of + "space.s"},
		},
	}
}

const (
	// prefixKept is the number of keys that the writers and readers use.
	prefixKept = 10_000
	// spaceWithin bounds the wait for the disk space.
	spaceWithin = 4 * time.Minute
)

type prefixRun struct {
	o       *Options
	z       *zankvLocal
	client  *redis.Client
	samples Samples
}

func measurePrefix(ctx context.Context, o *Options) (_ Samples, err error) {
	r := &prefixRun{o: o, z: newZankvLocal(o, "prefix", 3, 3), samples: Samples{}}
	if err := r.z.Check(); err != nil {
		return nil, err
	}
	defer func() {
		r.z.Stop()
		err = errors.Join(err, os.RemoveAll(filepath.Join(o.Dir, r.z.name)))
	}()
	if err := r.z.Start(ctx); err != nil {
		return nil, err
	}
	r.client = redis.NewClient(&redis.Options{Addr: r.z.addr(), MaxRetries: -1, ReadTimeout: -1, PoolSize: 16})
	defer r.client.Close()
	if err := r.byUnlink(ctx); err != nil {
		return nil, err
	}
	return r.samples, r.byRange(ctx)
}

func prefixKey(prefix string, i int) string { return fmt.Sprintf("%s%09d", prefix, i) }

// fill writes keys whose values compress about as well as lines of a log.
func (r *prefixRun) fill(ctx context.Context, prefix string, keys int) error {
	const atOnce = 2000
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(fillClients)
	for first := 0; first < keys && ctx.Err() == nil; first += atOnce {
		group.Go(func() error {
			var pairs []any
			for i := first; i < min(first+atOnce, keys); i++ {
				line := fmt.Sprintf("level=info status=200 request=%016x took=%dus", rand.Uint64(), rand.IntN(100_000))
				pairs = append(pairs, prefixKey(prefix, i), line)
			}
			return r.client.MSet(ctx, pairs...).Err()
		})
	}
	return group.Wait()
}

// beside returns the rate of writes, or reads, of eight clients while do runs.
func (r *prefixRun) beside(ctx context.Context, write bool, do func() error) (rate float64, err error) {
	const pipeline = 16
	calls, stop := eightClients(ctx, func(ctx context.Context, _ int64) error {
		_, err := r.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for range pipeline {
				if key := prefixKey("kept:", rand.IntN(prefixKept)); write {
					p.Set(ctx, key, value, 0)
				} else {
					p.Get(ctx, key)
				}
			}
			return nil
		})
		return err
	})
	err = wait.For(ctx, r.o.Each/4) // connections and caches
	first, began := calls.Load(), time.Now()
	if err == nil {
		err = do()
	}
	rate = float64(pipeline*(calls.Load()-first)) / time.Since(began).Seconds()
	return rate, errors.Join(err, stop())
}

// alone is beside without other work.
func (r *prefixRun) alone(ctx context.Context, write bool) (rate float64, err error) {
	return r.beside(ctx, write, func() error { return wait.For(ctx, 2*r.o.Each) })
}

// byUnlink runs first, so that SCAN meets few keys that it doesn't want.
func (r *prefixRun) byUnlink(ctx context.Context) (err error) {
	const prefix = "log:20261226:"
	if err := errors.Join(r.fill(ctx, "kept:", prefixKept), r.fill(ctx, prefix, r.o.Keys)); err != nil {
		return err
	}
	r.samples["prefix.writes.unlink"], err = r.beside(ctx, true, func() error {
		began, removed := time.Now(), int64(0)
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			keys, next, err := r.client.Scan(ctx, cursor, prefix+"*", 1000).Result()
			if cursor = next; err == nil && len(keys) > 0 {
				unlink := r.client.Unlink(ctx, keys...)
				removed, err = removed+unlink.Val(), unlink.Err()
			}
			if err != nil {
				return err
			}
		}
		return r.noteRemoved("prefix.unlink.rps", removed, r.o.Keys, began)
	})
	return err
}

func (r *prefixRun) noteRemoved(sample string, removed int64, want int, began time.Time) error {
	if removed != int64(want) {
		return fmt.Errorf("%s: %d keys were removed, want %d", sample, removed, want)
	}
	r.samples[sample] = float64(removed) / time.Since(began).Seconds()
	return nil
}

func (r *prefixRun) byRange(ctx context.Context) error {
	const prefix = "log:20261227:"
	s, keys := r.samples, 10*r.o.Keys
	empty, err := r.storeBytes(ctx)
	if err == nil {
		err = r.fill(ctx, prefix, keys)
	}
	if err == nil {
		err = r.awaitCalm(ctx)
	}
	if err != nil {
		return err
	}
	if s["prefix.reads.before"], err = r.alone(ctx, false); err != nil {
		return err
	}
	if s["prefix.writes.before"], err = r.alone(ctx, true); err != nil {
		return err
	}
	full, err := r.storeBytes(ctx)
	if err != nil {
		return err
	}
	s["prefix.writes.during"], err = r.beside(ctx, true, func() error {
		began := time.Now()
		removed, err := r.client.Do(ctx, "DELPREFIX", prefix).Int64()
		return errors.Join(err, r.noteRemoved("prefix.range.rps", removed, keys, began))
	})
	if err != nil {
		return err
	}
	ended := time.Now()
	if s["prefix.writes.after"], err = r.beside(ctx, true, func() error { return r.awaitSpace(ctx) }); err != nil {
		return err
	}
	s["prefix.space.s"] = time.Since(ended).Seconds()
	left, err := r.storeBytes(ctx)
	if err != nil {
		return err
	}
	s["prefix.space.share"] = min(1, (full-left)/max(full-empty, 1))
	s["prefix.reads.after"], err = r.alone(ctx, false)
	return err
}

// askNodes decodes each node's answer into answer, and calls add.
func (r *prefixRun) askNodes(ctx context.Context, path string, answer any, add func()) error {
	for i := range r.z.nodes {
		body, err := processes.Get(ctx, r.z.p.Addr(processes.HTTPPort, i), path)
		if err == nil {
			err = json.Unmarshal(body, answer)
		}
		if err != nil {
			return err
		}
		add()
	}
	return nil
}

// storeBytes returns the disk space of all replicas.
func (r *prefixRun) storeBytes(ctx context.Context) (sum float64, err error) {
	var answer nodeapi.Stats
	err = r.askNodes(ctx, "/stats?leader_only=false", &answer, func() {
		for _, p := range answer.Stats.Partitions {
			sum += float64(p.DiskBytes)
		}
	})
	return sum, err
}

// awaitCalm waits until the compactions after the filling have ended. They would slow down the writers
// with which the later ones are compared.
func (r *prefixRun) awaitCalm(ctx context.Context) error {
	for before := -1.0; ; {
		now, err := r.storeBytes(ctx)
		if err != nil || now == before {
			return err
		}
		if before = now; wait.For(ctx, 2*r.o.Each) != nil {
			return ctx.Err()
		}
	}
}

// awaitSpace waits until no node has a deleted range left to compact.
func (r *prefixRun) awaitSpace(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, spaceWithin)
	defer cancel()
	for {
		if err := wait.For(ctx, 250*time.Millisecond); err != nil {
			return fmt.Errorf("the deleted range isn't compacted: %w", err)
		}
		var answer struct {
			Ranges int `json:"deleted_ranges"`
		}
		ranges := 0
		err := r.askNodes(ctx, "/kv/optimize", &answer, func() { ranges += answer.Ranges })
		if err != nil || ranges == 0 {
			return err
		}
	}
}
