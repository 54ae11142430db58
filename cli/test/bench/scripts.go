package bench

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/processes"
)

// scriptCode is a script that reads a key and writes it.
const scriptCode = "redis.call('GET', KEYS[1]) return redis.call('SET', KEYS[1], ARGV[1])"

// scriptsSection measures scripts by name, as client libraries run them, the interpreter alone, and
// functions.
func scriptsSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "scripts", About: "Lua scripts: 1 node, 1 replica", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{
			{What: "EVALSHA of a GET and a SET, 50 clients, /s", Of: "zankv1.script.rps", Over: "redis.script.rps", AtLeast: 0.5},
			{What: "a loop of 10⁶ steps, CPU ms", Of: "zankv1.loop.ms", Over: "redis.loop.ms", AtMost: 1.3},
			{What: "FCALL among 1000 functions, 50 clients, /s", Of: "zankv1.fcall.rps", Over: "redis.fcall.rps", AtLeast: 0.5},
		},
	}
	pids := map[string]func() int{
		"redis":  func() int { return server.p.PID() },
		"zankv1": func() int { return zankv.p.PID() },
	}
	for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".script", Turn: turnScripts, Run: func(ctx context.Context) (Samples, error) {
			rps, err := runScripts(ctx, o, port())
			return Samples{name + ".script.rps": rps}, err
		}}, Measurement{Name: name + ".loop", Turn: turnLoop, Run: func(ctx context.Context) (Samples, error) {
			seconds, err := runLoops(ctx, o, port(), pids[name]())
			return Samples{name + ".loop.ms": 1000 * seconds}, err
		}}, Measurement{Name: name + ".fcall", Turn: turnFcall, Run: func(ctx context.Context) (Samples, error) {
			rps, err := runFunctions(ctx, o, port())
			return Samples{name + ".fcall.rps": rps}, err
		}})
	}
	return s
}

// runScripts returns the scripts per second.
func runScripts(ctx context.Context, o *Options, port int) (rps float64, err error) {
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", port)})
	defer client.Close()
	sha, err := client.ScriptLoad(ctx, scriptCode).Result()
	if err != nil {
		return 0, err
	}
	return commandRate(ctx, o, port, math.MaxInt, "EVALSHA", sha, "1", "script:__rand_int__", value)
}

const (
	loopCode = "local sum = 0 for i = 1, 1000000 do sum = sum + i end return sum"
	loopSum  = 1_000_000 * 1_000_001 / 2
)

// runLoops returns the CPU time in seconds that the process pid takes for one run of loopCode. The
// kernel counts in steps of 10 ms, so this is the mean of many runs.
func runLoops(ctx context.Context, o *Options, port, pid int) (seconds float64, err error) {
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", port)})
	defer client.Close()
	before, err := processorTime(pid)
	if err != nil {
		return 0, err
	}
	runs := 0
	for start := time.Now(); runs == 0 || time.Since(start) < o.Each; runs++ {
		sum, err := client.Eval(ctx, loopCode, []string{"script:loop"}).Int64()
		if err != nil {
			return 0, err
		}
		if sum != loopSum {
			return 0, fmt.Errorf("the loop's sum is %d, want %d", sum, int64(loopSum))
		}
	}
	after, err := processorTime(pid)
	return (after - before) / float64(runs), err
}

// runFunctions returns the calls per second of one function in a library of 1000. The function runs
// no command, so that the cost of the call itself shows.
func runFunctions(ctx context.Context, o *Options, port int) (rps float64, err error) {
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", port)})
	defer client.Close()
	var library strings.Builder
	library.WriteString("#!lua name=bench\n")
	for i := range 1000 {
		fmt.Fprintf(&library, "redis.register_function('f%d', function(keys, args) return %d end)\n", i, i)
	}
	if err := client.FunctionLoadReplace(ctx, library.String()).Err(); err != nil {
		return 0, err
	}
	return commandRate(ctx, o, port, math.MaxInt, "FCALL", "f500", "1", "script:__rand_int__")
}

const (
	commandClients = "50"
	commandTrial   = 5000 // requests that find the rate
)

// commandRate returns how often 50 clients run a command per second. It runs it at most most times.
func commandRate(ctx context.Context, o *Options, port, most int, command ...string) (rps float64, err error) {
	for _, n := range []func() int{func() int { return commandTrial }, func() int { return max(commandTrial, int(rps*o.Each.Seconds())) }} {
		out, err := processes.Output(ctx, o.RedisBenchmark, append([]string{"-h", "127.0.0.1", "-p", strconv.Itoa(port), "--csv", "--precision", "3",
			"-c", commandClients, "-r", "100000", "-n", strconv.Itoa(min(n(), most))}, command...)...)
		if err != nil {
			return 0, err
		}
		r, err := parseBenchmark(out)
		if err != nil {
			return 0, err
		}
		most -= commandTrial
		rps = r.rps
	}
	return rps, nil
}
