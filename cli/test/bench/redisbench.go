package bench

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// load is a load of redis-benchmark.
type load struct {
	command  string // SET, GET or HSET
	clients  int
	pipeline int
}

func (l load) String() string {
	return fmt.Sprintf("%s.c%d.p%d", strings.ToLower(l.command), l.clients, l.pipeline)
}

// loads are the loads for every system with Redis's protocol.
var loads = []load{
	{"SET", 1, 1}, {"SET", 50, 1}, {"SET", 1, 16}, {"SET", 50, 16},
	{"GET", 1, 1}, {"GET", 50, 1}, {"GET", 1, 16}, {"GET", 50, 16},
}

// turnOf returns a load's turn in a round.
func turnOf(l load) int { return slices.Index(loads, l) }

// value is the usual value of a write.
var value = noise(128)

// noise returns letters without a pattern.
func noise(length int) string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	random := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, length)
	for i := range b {
		b[i] = letters[random.IntN(len(letters))]
	}
	return string(b)
}

// target is a server and the keys for it.
type target struct {
	port int
	key  string // contains redis-benchmark's __rand_int__, which becomes a number of 12 digits
}

// redisRoute is a way to reach a system with Redis's protocol.
type redisRoute struct {
	o    *Options
	name string // prefix of its samples
	// targets is called before each load, because leaders move. Each target gets its own
	// redis-benchmark, all at the same time, with a share of the clients, requests and keys.
	targets func(context.Context) ([]target, error)
	// alive returns an error if the system can no longer be measured.
	alive func() error
	// flags are more flags for redis-benchmark.
	flags []string

	rate   map[load]float64 // requests per second in the last run
	filled bool
}

// result is the result of one redis-benchmark.
type result struct {
	requests int
	rps      float64
	p50, p99 float64 // µs
}

// run sends n requests in total. It returns the requests per second from the first start to the
// last end, and the mean of the targets' median latencies, in microseconds.
func (r *redisRoute) run(ctx context.Context, l load, n int) (rps, p50 float64, err error) {
	err = r.whileLeadersStay(func() (err error) {
		rps, p50, err = r.tryRun(ctx, l, n)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	r.rate[l] = rps
	return rps, p50, nil
}

// leaderTries is the number of attempts if a leader moves.
const leaderTries = 3

// whileLeadersStay calls do. If a leader moves in the meantime, do fails with MOVED, or with
// CLUSTERDOWN while there is no new leader. Then it is called again, with the new leaders.
func (r *redisRoute) whileLeadersStay(do func() error) (err error) {
	for range leaderTries {
		err = do()
		if err == nil {
			return nil
		}
		if text := err.Error(); !strings.Contains(text, "MOVED") && !strings.Contains(text, "CLUSTERDOWN") {
			break
		}
		r.o.say("%s: a leader has moved, again", r.name)
	}
	return errors.Join(err, r.alive())
}

func (r *redisRoute) tryRun(ctx context.Context, l load, n int) (rps, p50 float64, err error) {
	targets, err := r.targets(ctx)
	if err != nil {
		return 0, 0, err
	}
	keys := r.keys(len(targets))
	targets = targets[:min(len(targets), l.clients)]
	results, errs := make([]result, len(targets)), make([]error, len(targets))
	done := make(chan int)
	for i, t := range targets {
		part := l
		part.clients = share(l.clients, i, len(targets))
		before := l.clients * i / len(targets)
		requests := max(1, n*(before+part.clients)/l.clients-n*before/l.clients)
		go func() {
			results[i], errs[i] = r.runOne(ctx, part, t, keys, requests)
			done <- i
		}()
	}
	for range targets {
		<-done
	}
	rps, p50 = combine(results)
	return rps, p50, errors.Join(errs...)
}

// share returns the size of the i-th of n parts of whole, which are as equal as possible.
func share(whole, i, n int) int { return whole*(i+1)/n - whole*i/n }

// combine divides all requests by the time of the slowest target. The sum of the rates would be too
// high: some targets are faster only after others have ended.
func combine(results []result) (rps, p50 float64) {
	requests, longest := 0, 0.0
	for _, r := range results {
		requests += r.requests
		longest = max(longest, float64(r.requests)/r.rps)
		p50 += r.p50 / float64(len(results))
	}
	return float64(requests) / longest, p50
}

func (r *redisRoute) runOne(ctx context.Context, l load, t target, keys, n int) (result, error) {
	args := []string{"-h", "127.0.0.1", "-p", strconv.Itoa(t.port), "--csv", "--precision", "3",
		"-c", strconv.Itoa(l.clients), "-P", strconv.Itoa(l.pipeline), "-r", strconv.Itoa(keys), "-n", strconv.Itoa(n)}
	args = append(append(args, r.flags...), l.command, t.key)
	switch l.command {
	case "SET":
		args = append(args, value)
	case "HSET":
		args = append(args, "__rand_int__", value)
	}
	out, err := processes.Output(ctx, r.o.RedisBenchmark, args...)
	if err != nil {
		return result{}, err
	}
	res, err := parseBenchmark(out)
	res.requests = n
	return res, err
}

// parseBenchmark parses redis-benchmark's CSV: the line after the heading.
func parseBenchmark(out string) (result, error) {
	var columns []string
	for line := range strings.Lines(out) {
		fields, err := csv.NewReader(strings.NewReader(line)).Read()
		if err != nil {
			continue
		}
		if columns != nil && len(columns) == len(fields) {
			return benchmarkLine(columns, fields)
		}
		if fields[0] == "test" {
			columns = fields
		}
	}
	return result{}, fmt.Errorf("redis-benchmark: no figures in %q", out[max(0, len(out)-500):])
}

func benchmarkLine(columns, fields []string) (r result, err error) {
	for i, c := range columns {
		v, _ := strconv.ParseFloat(fields[i], 64)
		switch c {
		case "rps":
			r.rps = v
		case "p50_latency_ms":
			r.p50 = v * 1000
		case "p99_latency_ms":
			r.p99 = v * 1000
		}
	}
	if r.rps <= 0 {
		return r, fmt.Errorf("redis-benchmark: no requests a second in %q", fields)
	}
	return r, nil
}

// requests returns the number of requests for a load of about this duration. The first time, it
// finds the rate with a short trial.
func (r *redisRoute) requests(ctx context.Context, l load, during time.Duration) (int, error) {
	if r.rate[l] == 0 {
		if _, _, err := r.run(ctx, l, max(500, 40*l.clients*l.pipeline)); err != nil {
			return 0, err
		}
	}
	return max(int(r.rate[l]*during.Seconds()), 20*l.clients*l.pipeline), nil
}

// measurement runs one load for about Options.Each.
func (r *redisRoute) measurement(l load) Measurement {
	name := r.name + "." + l.String()
	return Measurement{Name: name, Turn: turnOf(l), Run: func(ctx context.Context) (Samples, error) {
		n, err := r.requests(ctx, l, r.o.Each)
		if err != nil {
			return nil, err
		}
		rps, p50, err := r.run(ctx, l, n)
		if err != nil {
			return nil, err
		}
		return Samples{name + ".rps": rps, name + ".p50us": p50}, nil
	}}
}

// oneWriter is the load whose latency is shown in fdatasyncs, because each of its requests waits
// for some.
var oneWriter = load{"SET", 1, 1}

// besideProbes also measures the disk before and after, because the disk's speed changes faster
// than rounds pass.
func (r *redisRoute) besideProbes(m Measurement) Measurement {
	run := m.Run
	m.Run = func(ctx context.Context) (Samples, error) {
		before, _, err := probe(ctx, r.o.Dir)
		if err != nil {
			return nil, err
		}
		s, err := run(ctx)
		if err != nil {
			return nil, err
		}
		after, _, err := probe(ctx, r.o.Dir)
		if err != nil {
			return nil, err
		}
		s[m.Name+".sync.us"] = (before + after) / 2
		return s, nil
	}
	return m
}

func (r *redisRoute) measurements() (all []Measurement) {
	for _, l := range loads {
		m := r.measurement(l)
		if l == oneWriter {
			m = r.besideProbes(m)
		}
		all = append(all, m)
	}
	return all
}
