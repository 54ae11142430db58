package bench

import (
	"context"
	"fmt"
	"math"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/test/processes"
)

// scriptCode is a script that reads a key and writes it.
const scriptCode = "redis.call('GET', KEYS[1]) return redis.call('SET', KEYS[1], ARGV[1])"

// scriptsSection measures scripts by name, as client libraries run them.
func scriptsSection(o *Options, server *redisServer, zankv *zankvLocal) Section {
	s := Section{
		Name: "scripts", About: "Lua scripts: 1 node, 1 replica", Needs: []string{"redis"}, Systems: []System{zankv},
		Rows: []Row{{What: "EVALSHA of a GET and a SET, 50 clients, /s", Of: "zankv1.script.rps", Over: "redis.script.rps", AtLeast: 0.5}},
	}
	for name, port := range map[string]func() int{"redis": server.port, "zankv1": zankv.port} {
		s.Measurements = append(s.Measurements, Measurement{Name: name + ".script", Turn: turnScripts, Run: func(ctx context.Context) (Samples, error) {
			rps, err := runScripts(ctx, o, port())
			return Samples{name + ".script.rps": rps}, err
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
