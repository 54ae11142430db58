package importtest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cluster/command"
)

// workload writes random commands to a master, until that refuses writes.
type workload struct {
	t      *testing.T
	rand   *rand.Rand
	line   func() [][]byte
	done   chan struct{}
	ending atomic.Bool // connections may break

	sync.Mutex // held during a step, so that a test can hold the writes up
	clients    []*redis.Client
	steps      int
	counted    int64 // the last acknowledged value of the key "count"
}

var databases = []int{0, 0, 1, 9}

func startWorkload(t *testing.T, seed uint64, master *source) *workload {
	t.Logf("seed %d", seed)
	w := &workload{
		t: t, rand: rand.New(rand.NewPCG(seed, 1)), line: conformance.RandomLines(seed), done: make(chan struct{}),
	}
	w.moveTo(master)
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() {
		cancel()
		<-w.done
	})
	go func() {
		defer close(w.done)
		for w.step(ctx) && wait.For(ctx, 3*time.Millisecond) == nil {
		}
	}()
	return w
}

func (w *workload) moveTo(master *source) {
	w.clients = nil
	for _, db := range databases {
		w.clients = append(w.clients, connect(w.t, master.address(), db))
	}
}

// runs waits for some more steps.
func (w *workload) runs(steps int) {
	w.Lock()
	steps += w.steps
	w.Unlock()
	testkit.Eventually(w.t, "the workload goes on", func() bool {
		w.Lock()
		defer w.Unlock()
		return w.steps >= steps
	})
}

// awaitEnd returns when the workload has been refused. Redis 6.2 keeps a script waiting until it is disconnected.
func (w *workload) awaitEnd(master *source) {
	w.ending.Store(true)
	testkit.Eventually(w.t, "the workload has ended", func() bool {
		do(w.t, master.Client, "CLIENT KILL TYPE normal")
		select {
		case <-w.done:
			return true
		default:
			return false
		}
	})
}

// step returns false if the master refuses writes.
func (w *workload) step(ctx context.Context) bool {
	w.Lock()
	defer w.Unlock()
	w.steps++
	// The keys change every few steps, so that a wrong result stays until the end.
	round := w.steps / 8
	c, tag := w.clients[round%len(w.clients)], fmt.Sprintf("{%d}", round)
	pipe := c.Pipeline()
	if w.rand.IntN(3) == 0 {
		pipe = c.TxPipeline()
	}
	for range 12 {
		if args := w.random(tag); args != nil {
			pipe.Do(ctx, args...)
		}
	}
	_, _ = pipe.Exec(ctx) // many lines are errors
	w.special(ctx, c, tag)
	n, err := w.clients[0].Incr(ctx, "count").Result()
	if err == nil {
		w.counted = n
	} else if ctx.Err() == nil && !redis.HasErrorPrefix(err, "NOREPLICAS") && !w.ending.Load() {
		w.t.Errorf("INCR: %v", err)
	}
	return err == nil
}

// random returns a write of the conformance suite with a tag before its keys, or nil.
func (w *workload) random(tag string) []any {
	args := w.line()
	spec, _, _ := command.Resolve(args, &command.DefaultLimits)
	if spec == nil || spec.Scope != command.ScopeKeys || spec.Flags&(command.Blocking|command.Scripted) != 0 &&
		spec.Name != "xreadgroup" || spec.Flags&command.Write == 0 && spec.Name != "pfcount" {
		return nil
	}
	// BLOCK would wait, DB stops an import, and the last digit of a distance depends on the math library. Releases
	// of Redis disagree about the lowest integer.
	if slices.ContainsFunc(args, func(arg []byte) bool {
		return slices.Contains([]string{"block", "db", "storedist", "-9223372036854775808"},
			strings.ToLower(string(arg)))
	}) {
		return nil
	}
	if spec.Name == "hincrbyfloat" && bytes.Contains(args[3], []byte("inf")) { // Redis 6.2 leaves an empty hash
		return nil
	}
	for _, i := range spec.KeyPositions(nil, args) {
		args[i] = append([]byte(tag), args[i]...)
	}
	return anys(args)
}

const script = `for i = 1, 3 do redis.call('rpush', KEYS[1], math.random(1000), redis.call('time')[2]) end
redis.call('spop', KEYS[2]) return redis.call('incrbyfloat', KEYS[3], 0.1)`

// special runs what the suite lacks: short and sliding lives, scripts, and commands over several partitions.
func (w *workload) special(ctx context.Context, c *redis.Client, tag string) {
	n, life := w.rand.IntN(20), time.Duration(1+w.rand.IntN(60))*time.Millisecond
	a, b := fmt.Sprint("spread:", n), fmt.Sprint("spread:", w.rand.IntN(20))
	_, _ = c.Pipelined(ctx, func(p redis.Pipeliner) error { // some commands are errors
		// A counter that ends unless it is prolonged in time, and one that is saved after a few steps.
		p.Incr(ctx, tag+"sliding")
		p.PExpire(ctx, tag+"sliding", 40*time.Millisecond)
		p.Do(ctx, "hincrby", tag+"fields", "sliding", 1)
		p.Do(ctx, "hpexpire", tag+"fields", 40, "fields", 1, "sliding")
		if w.steps%8 == 7 {
			p.Persist(ctx, tag+"sliding")
			p.Do(ctx, "hpersist", tag+"fields", "fields", 1, "sliding")
		}
		p.Append(ctx, fmt.Sprint("short:", n), "x")
		p.Set(ctx, fmt.Sprint("short:", w.rand.IntN(20)), "", life)
		p.SAdd(ctx, tag+"members", w.steps, -w.steps)
		p.Eval(ctx, script, []string{tag + "drawn", tag + "members", tag + "sum"})
		p.XAdd(ctx, &redis.XAddArgs{Stream: "log", MaxLen: 150, Approx: true, Limit: 200, Values: []any{"step", w.steps}})
		p.Publish(ctx, "channel", "message")
		switch w.rand.IntN(40) {
		case 0, 1, 2, 3:
			p.MSet(ctx, a, w.steps, b, w.steps, tag+"set", n)
		case 4, 5, 6:
			p.Del(ctx, a, b, "none")
		case 7, 8, 9:
			p.MSetNX(ctx, a, w.steps, b, -w.steps)
		case 10, 11:
			p.Do(ctx, "msetex", 2, a, w.steps, b, w.steps, "nx", "ex", 5000)
		case 12:
			p.FunctionLoadReplace(ctx, library(n%3, w.steps))
		case 13:
			p.FunctionDelete(ctx, fmt.Sprint("library", n%3))
		}
		return nil
	})
	_, _ = c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.RPush(ctx, fmt.Sprint("list:", n), w.steps)
		if w.rand.IntN(50) == 0 && c.Options().DB == 9 {
			p.FlushDB(ctx)
		}
		p.RPush(ctx, fmt.Sprint("list:", n+1), w.steps)
		return nil
	})
}

func library(number, result int) string {
	return fmt.Sprintf("#!lua name=library%d\nredis.register_function('f%[1]d', function() return %d end)", number, result)
}

// fill writes a large key of each type, which is loaded and compared in parts.
func fill(t *testing.T, s *source, items int) {
	must(t, s.Eval(t.Context(), `for i = 1, tonumber(ARGV[1]) do
		local text = i .. string.rep('x', tonumber(ARGV[2]))
		redis.call('rpush', 'large:list', text)
		redis.call('sadd', 'large:set', text)
		redis.call('hset', 'large:hash', i, text)
		redis.call('zadd', 'large:zset', i / 7, text)
		redis.call('xadd', 'large:stream', i .. '-1', 'f', text)
	end return 1`, nil, items, 5<<20/items).Err())
	do(t, s.Client, "XGROUP CREATE large:stream g 0|XREADGROUP GROUP g anna COUNT 700 STREAMS large:stream >|"+
		fmt.Sprint("EXPIREAT large:list ", time.Now().Unix()+90000))
}
