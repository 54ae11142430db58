package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
)

// indexSection measures secondary indexes in three nodes of their own, which have a tenth of Options.Keys
// hashes, as many, and ten times as many.
func indexSection(o *Options) Section {
	small, middle, large := newIndexed(o, "small", o.Keys/10), newIndexed(o, "middle", o.Keys), newIndexed(o, "large", 10*o.Keys)
	measure := func(name string, run func(context.Context) (Samples, error)) Measurement {
		return Measurement{Name: "index." + name, Turn: turnIndex, Run: func(ctx context.Context) (Samples, error) {
			if err := rested(ctx, small.p.PID(), middle.p.PID(), large.p.PID()); err != nil {
				return nil, err
			}
			return run(ctx)
		}}
	}
	return Section{
		Name: "index", About: "a secondary index over hashes of four fields, 1 node, 1 replica",
		Systems: []System{small, middle, large},
		Prepare: func(ctx context.Context) error {
			return errors.Join(large.fill(ctx), middle.fill(ctx), small.fill(ctx))
		},
		Measurements: []Measurement{
			measure("small", small.queries), measure("large", large.queries), measure("middle", middle.queries),
			measure("hset", middle.writes), measure("build", middle.build), measure("churn", small.churn),
		},
		Rows: []Row{
			{What: "HSET with one index / without, 8 clients", Of: "index.hset.p1.with", Over: "index.hset.p1.without", AtLeast: 0.7},
			{What: "  with pipelines of 16", Of: "index.hset.p16.with", Over: "index.hset.p16.without", AtLeast: 0.7},
			{What: "query with 10 results, median µs", Of: "index.middle.query.us"},
			{What: "  among 10 × --keys / a tenth of --keys", Of: "index.large.query.us", Over: "index.small.query.us", AtMost: 2},
			{What: "  10 HGETALL, the same", Of: "index.large.hgetall.us", Over: "index.small.hgetall.us"},
			{What: "  among --keys / a pipeline of 10 HGETALL", Of: "index.middle.query.us", Over: "index.middle.hgetall.us", AtMost: 3},
			{What: "build, keys/s", Of: "index.build.alone.rps"},
			{What: "  / a scan of the engines", Of: "index.build.alone.rps", Over: "index.build.scan.rps", AtLeast: 0.3},
			{What: "  beside 8 writers, keys/s", Of: "index.build.beside.rps"},
			{What: "  writes/s meanwhile / afterwards", Of: "index.build.writes.during", Over: "index.build.writes.after", AtLeast: 0.7},
			{What: "a field overwritten --keys times: index size / before", Of: "index.churn.after.bytes", Over: "index.churn.before.bytes", AtMost: 1.2},
			{What: "  latency of a query over its values / before", Of: "index.churn.after.us", Over: "index.churn.before.us", AtMost: 1.2},
			{What: "  the first such query, µs", Of: "index.churn.first.us"},
			{What: "  those before the compaction, median µs", Of: "index.churn.early.us"},
		},
	}
}

// indexed is a node whose hashes "user:N" fall into groups of groupKeys, spread over all keys.
type indexed struct {
	*zankvLocal
	size   string
	keys   int
	client *redis.Client
}

const groupKeys = 10

func newIndexed(o *Options, size string, keys int) *indexed {
	return &indexed{zankvLocal: newZankvLocal(o, "index-"+size, 1, 1), size: size, keys: max(keys, groupKeys)}
}

// Name implements System.
func (x *indexed) Name() string { return fmt.Sprintf("%s, %d hashes", x.zankvLocal.Name(), x.keys) }

// Start implements System.
func (x *indexed) Start(ctx context.Context) error {
	if err := x.zankvLocal.Start(ctx); err != nil {
		return err
	}
	x.client = redis.NewClient(&redis.Options{Addr: x.addr(), Protocol: 2, MaxRetries: -1, ReadTimeout: -1, PoolSize: 16})
	return nil
}

// Stop implements System.
func (x *indexed) Stop() {
	if x.client != nil {
		_ = x.client.Close()
	}
	x.zankvLocal.Stop()
}

func (x *indexed) groups() int { return x.keys / groupKeys }

func (x *indexed) fill(ctx context.Context) error {
	const atOnce = 1000
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(fillClients)
	for first := 0; first < x.groups()*groupKeys && running.Err() == nil; first += atOnce {
		group.Go(func() error {
			pipe := x.client.Pipeline()
			for i := first; i < min(first+atOnce, x.groups()*groupKeys); i++ {
				pipe.HSet(running, prefixKey("user:", i), "group", i%x.groups(), "visits", rand.IntN(1_000_000),
					"mail", fmt.Sprintf("%x@example.com", rand.Uint64()), "city", fmt.Sprint("city ", i%1000))
			}
			_, err := pipe.Exec(running)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	_, err := x.create(ctx, "group")
	return err
}

// create builds an index that is named after its field. It returns the keys per second.
func (x *indexed) create(ctx context.Context, field string) (rate float64, err error) {
	began := time.Now()
	err = x.client.Do(ctx, "FT.CREATE", field, "PREFIX", 1, "user:", "SCHEMA", field, "NUMERIC").Err()
	for err == nil {
		// This waits up to a second for the index. FT.INFO would take time from the build.
		if _, err = x.search(ctx, field, -1, -1); err == nil {
			return float64(x.keys) / time.Since(began).Seconds(), nil
		}
		if redis.HasErrorPrefix(err, "index ") {
			err = nil
		}
	}
	return 0, err
}

func (x *indexed) drop(ctx context.Context, field string) error {
	return errors.Join(x.client.Do(ctx, "FT.DROPINDEX", field).Err(), x.settle(ctx))
}

// settle waits for the compactions that the last step has caused. Some begin after a second.
func (x *indexed) settle(ctx context.Context) error {
	return errors.Join(wait.For(ctx, x.o.Each), rested(ctx, x.p.PID()))
}

// search returns the number of keys whose field lies in a range. It reads ten of them.
func (x *indexed) search(ctx context.Context, field string, low, high int) (int64, error) {
	reply, err := x.client.Do(ctx, "FT.SEARCH", field, fmt.Sprintf("@%s:[%d %d]", field, low, high)).Slice()
	if err != nil {
		return 0, err
	}
	total, _ := reply[0].(int64)
	return total, nil
}

func (x *indexed) expect(ctx context.Context, field string, low, high int, want int64) error {
	got, err := x.search(ctx, field, low, high)
	if err == nil && got != want {
		err = fmt.Errorf("%d keys have %s from %d to %d, want %d", got, field, low, high, want)
	}
	return err
}

// latency returns the median time of a call, in µs.
func (x *indexed) latency(call func() error) (float64, error) {
	var all []float64
	for end := time.Now().Add(x.o.Each); time.Now().Before(end) || len(all) == 0; {
		began := time.Now()
		if err := call(); err != nil {
			return 0, err
		}
		all = append(all, float64(time.Since(began).Nanoseconds())/1000)
	}
	return median(all), nil
}

// queries reads random groups: by the index, and by their keys.
func (x *indexed) queries(ctx context.Context) (Samples, error) {
	query, err := x.latency(func() error {
		group := rand.IntN(x.groups())
		return x.expect(ctx, "group", group, group, groupKeys)
	})
	if err != nil {
		return nil, err
	}
	hgetall, err := x.latency(func() error {
		pipe := x.client.Pipeline()
		for i := rand.IntN(x.groups()); i < x.groups()*groupKeys; i += x.groups() {
			pipe.Do(ctx, "HGETALL", prefixKey("user:", i))
		}
		_, err := pipe.Exec(ctx)
		return err
	})
	return Samples{"index." + x.size + ".query.us": query, "index." + x.size + ".hgetall.us": hgetall}, err
}

// beside returns the HSET per second of eight clients while do runs. Each gives the field visits of a
// random hash a new value.
func (x *indexed) beside(ctx context.Context, pipeline int, do func() error) (rate float64, err error) {
	calls, stop := eightClients(ctx, func(ctx context.Context, _ int64) error {
		pipe := x.client.Pipeline()
		for range pipeline {
			pipe.HSet(ctx, prefixKey("user:", rand.IntN(x.groups()*groupKeys)), "visits", rand.IntN(1_000_000))
		}
		_, err := pipe.Exec(ctx)
		return err
	})
	err = wait.For(ctx, x.o.Each/2) // connections and caches
	first, began := calls.Load(), time.Now()
	if err == nil {
		err = do()
	}
	rate = float64(int64(pipeline)*(calls.Load()-first)) / time.Since(began).Seconds()
	return rate, errors.Join(err, stop())
}

func (x *indexed) alone(ctx context.Context, pipeline int) (rate float64, err error) {
	return x.beside(ctx, pipeline, func() error { return wait.For(ctx, 2*x.o.Each) })
}

func (x *indexed) writes(ctx context.Context) (Samples, error) {
	s := Samples{}
	both := func(how string) (err error) {
		for _, pipeline := range []int{1, 16} {
			if err == nil {
				s[fmt.Sprint("index.hset.p", pipeline, ".", how)], err = x.alone(ctx, pipeline)
			}
		}
		return err
	}
	if err := both("without"); err != nil {
		return nil, err
	}
	if _, err := x.create(ctx, "visits"); err != nil {
		return nil, err
	}
	return s, errors.Join(x.settle(ctx), both("with"), x.drop(ctx, "visits"))
}

// build indexes a field that the writers don't change, so that they lose only what the build takes.
func (x *indexed) build(ctx context.Context) (s Samples, err error) {
	s = Samples{}
	if s["index.build.scan.rps"], err = x.scanEngines(ctx); err != nil {
		return nil, err
	}
	if s["index.build.alone.rps"], err = x.create(ctx, "visits"); err != nil {
		return nil, err
	}
	if err := errors.Join(x.drop(ctx, "visits"), x.drop(ctx, "group")); err != nil {
		return nil, err
	}
	s["index.build.writes.during"], err = x.beside(ctx, 16, func() (err error) {
		s["index.build.beside.rps"], err = x.create(ctx, "group")
		return err
	})
	if err == nil {
		s["index.build.writes.after"], err = x.alone(ctx, 16)
	}
	return s, errors.Join(err, x.settle(ctx))
}

// scanEngines stops the node, reads all its rows on one core, and starts it again. It returns the keys
// per second.
func (x *indexed) scanEngines(ctx context.Context) (rate float64, err error) {
	if err := x.p.Stop(ctx); err != nil {
		return 0, err
	}
	began := time.Now()
	err = scan(filepath.Join(x.o.Dir, x.name, "node0"))
	rate = float64(x.keys) / time.Since(began).Seconds()
	if err == nil {
		err = within(ctx, startLimit, x.p.Start)
	}
	if err == nil {
		err = x.expect(ctx, "group", 0, 0, groupKeys) // opens the stores
	}
	return rate, err
}

// churn moves one hash through Options.Keys groups of its own, and asks for all of those.
func (x *indexed) churn(ctx context.Context) (s Samples, err error) {
	s = Samples{}
	const key = "user:churn"
	first, last := x.keys, x.keys+x.o.Keys
	query := func() error { return x.expect(ctx, "group", first, last, 1) }
	look := func(when string) (err error) {
		if s["index.churn."+when+".us"], err = x.latency(query); err == nil {
			s["index.churn."+when+".bytes"], err = x.bytes(ctx, "group")
		}
		return err
	}
	if err := errors.Join(x.client.HSet(ctx, key, "group", first).Err(), look("before")); err != nil {
		return nil, err
	}
	for value := first; value < last && err == nil; {
		pipe := x.client.Pipeline()
		for range min(16, last-value) {
			value++
			pipe.HSet(ctx, key, "group", value)
		}
		_, err = pipe.Exec(ctx)
	}
	began := time.Now()
	err = errors.Join(err, query())
	s["index.churn.first.us"] = float64(time.Since(began).Microseconds())
	if err == nil { // only a range that is read gets compacted
		s["index.churn.early.us"], err = x.latency(query)
	}
	return s, errors.Join(err, x.settle(ctx), look("after"))
}

func (x *indexed) bytes(ctx context.Context, name string) (float64, error) {
	info, err := x.client.Do(ctx, "FT.INFO", name).Slice()
	for i := 0; i+1 < len(info); i += 2 {
		if text, _ := info[i+1].(string); info[i] == "inverted_sz_mb" {
			mib, err := strconv.ParseFloat(text, 64)
			return mib * (1 << 20), err
		}
	}
	return 0, errors.Join(err, errors.New("FT.INFO has no size"))
}
