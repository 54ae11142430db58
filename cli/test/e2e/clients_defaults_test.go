package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// A long pipeline carries 20 MB in each direction, which is more than the sockets' buffers hold.
const (
	pipelineValues     = 1000
	pipelineValueBytes = 20_000
)

// TestClientDefaults runs each client library with its default settings against each node. There is
// one partition, so two nodes lead nothing. testdata/clients/README.md names the raised timeouts.
func TestClientDefaults(t *testing.T) { // not parallel, because it keeps the machine busy
	clients := pipeliners(t)
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3, Configure: steadyLeaders})
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Bound("default"))
	}
	for _, name := range []string{"redis-py", "GLIDE"} {
		t.Run("first minute/"+name, func(t *testing.T) {
			greetings := func() int {
				feed := succeeds(t, built.CDC, tailArgs(c, "default", 0, "--format", "text")...)
				return strings.Count(feed, `greeting  =  "hello"`)
			}
			before := greetings()
			home := installedClients(t)
			script := filepath.Join("testdata", "clients", "python", "greeting.py")
			line := []string{"PYTHONPATH=" + filepath.Join(home, "python"), "python3", "-B", script, name}
			succeeds(t, "env", append(line, addrs...)...)
			if got := greetings() - before; got != len(addrs) {
				t.Errorf("tail shows %d new greetings, want %d", got, len(addrs))
			}
		})
	}
	for name, send := range clients {
		t.Run("pipeline/"+name, func(t *testing.T) {
			t.Parallel()
			checkLongPipeline(t, name, send, addrs)
		})
	}
}

// checkLongPipeline compares every reply. A counter shows whether the client has repeated writes.
func checkLongPipeline(t *testing.T, key string, send pipeliner, addrs []string) {
	counter := key + ":counter"
	commands, want := longPipeline(key, counter)
	replies := send(t, addrs, commands)
	if len(replies) != len(addrs)*len(commands) {
		t.Fatalf("%d replies, want %d from each of %d nodes", len(replies), len(commands), len(addrs))
	}
	count := 0
	for n, reply := range replies {
		node, i := n/len(commands), n%len(commands)
		if commands[i][0] == "INCR" {
			count++
			want[i] = strconv.Itoa(count)
		}
		if reply != want[i] {
			t.Fatalf("node %d, command %d, %.30q: got %.100q, want %.100q", node, i, commands[i], reply, want[i])
		}
	}
	if got, err := plain(t, addrs[0]).Get(bounded(t), counter).Int(); err != nil || got != count {
		t.Errorf("the counter ends at %d, %v; want %d", got, err, count)
	}
}

// longPipeline returns commands and their replies, which are empty for INCR. To spare the disk, it
// stores only every 50th value and echoes the others.
func longPipeline(key, counter string) (commands [][]string, replies []string) {
	for i := range pipelineValues {
		value := strings.Repeat(fmt.Sprintf("v%04d", i), pipelineValueBytes/5)
		if i%50 == 0 {
			commands = append(commands, []string{"INCR", counter}, []string{"SET", key, value}, []string{"GET", key})
			replies = append(replies, "", "OK", value)
		} else {
			commands = append(commands, []string{"ECHO", value})
			replies = append(replies, value)
		}
	}
	return commands, replies
}

// pipeliner connects to each address in turn and sends the commands as one pipeline. It returns all replies.
type pipeliner func(t *testing.T, addrs []string, commands [][]string) []string

// pipeliners returns the client libraries by name.
func pipeliners(t *testing.T) map[string]pipeliner {
	home := installedClients(t)
	all := map[string]pipeliner{"go-redis": goRedisPipelines, "rueidis": rueidisPipelines}
	add := func(interpreter []string, script string, names ...string) {
		for _, name := range names {
			args := []string{filepath.Join("testdata", "clients", script), name}
			all[name] = programPipelines(home, slices.Concat(interpreter, args))
		}
	}
	add([]string{"python3"}, "python/pipeline.py", "redis-py", "redis-py-asyncio", "GLIDE")
	add([]string{"node"}, "node/pipeline.js", "ioredis", "node-redis")
	add(processes.JavaLine(home), "java/Pipelines.java", "Jedis", "Lettuce", "Redisson")
	if processes.HasRubyAndPHP() {
		add([]string{"ruby"}, "ruby/pipeline.rb", "redis-rb")
		add([]string{"php"}, "php/pipeline.php", "phpredis", "Predis")
	}
	return all
}

// programPipelines runs a program that reads a command from each line, and prints a line for each reply.
func programPipelines(home string, line []string) pipeliner {
	return func(t *testing.T, addrs []string, commands [][]string) []string {
		var in, errs bytes.Buffer
		for _, command := range commands {
			fmt.Fprintln(&in, strings.Join(command, " "))
		}
		cmd := exec.CommandContext(boundedForPrograms(t), line[0], slices.Concat(line[1:], addrs)...)
		cmd.Env = append(os.Environ(),
			"PYTHONPATH="+filepath.Join(home, "python"), "NODE_PATH="+filepath.Join(home, "node", "node_modules"))
		cmd.Stdin, cmd.Stderr = &in, &errs
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v\n%.10000s", err, &errs)
		}
		return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	}
}

func goRedisPipelines(t *testing.T, addrs []string, commands [][]string) (replies []string) {
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: testkit.Patience})
		defer client.Close()
		ctx, pipe := bounded(t), client.Pipeline()
		for _, command := range commands {
			var args []any
			for _, word := range command {
				args = append(args, word)
			}
			pipe.Do(ctx, args...)
		}
		results, err := pipe.Exec(ctx)
		must(t, addr, err)
		for _, result := range results {
			replies = append(replies, fmt.Sprint(result.(*redis.Cmd).Val()))
		}
	}
	return replies
}

func rueidisPipelines(t *testing.T, addrs []string, commands [][]string) (replies []string) {
	for _, addr := range addrs {
		client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
		must(t, addr, err)
		defer client.Close()
		var pipe rueidis.Commands
		for _, command := range commands {
			pipe = append(pipe, client.B().Arbitrary(command...).Build())
		}
		for _, result := range client.DoMulti(bounded(t), pipe...) {
			reply, err := result.ToAny()
			must(t, addr, err)
			replies = append(replies, fmt.Sprint(reply))
		}
	}
	return replies
}
