package sentinel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// These are the roles of testdata/README.md. pace lies between two writes of a program.
const (
	writer, subscriber, consumer = "writer", "subscriber", "consumer"

	pace = 250 * time.Millisecond
)

// exit is the failure of a program that has ended.
const exit = "exited"

// jobQueues have a writer and a consumer. All other libraries have the three roles.
var jobQueues = []string{"asynq", "BullMQ", "Celery", "rq", "arq", "Sidekiq"}

// part is a library in a role.
type part struct{ library, role string }

// programs are the running programs, and what they have printed.
type programs struct {
	t         *testing.T
	env       []string
	home, dir string // of the installed clients, and of the logs
	running   []*processes.Process
	libraries []string

	read     map[*processes.Process]int // bytes of its log
	numbers  map[part][]int
	failures map[string][]string // by library, since the last takeFailures
}

// newPrograms returns an empty set of programs, which get env.
func newPrograms(t *testing.T, env ...string) *programs {
	home, err := processes.InstalledClients(t.Context())
	must(t, "the clients", err)
	return &programs{
		t: t, env: env, home: home, dir: t.TempDir(),
		read: map[*processes.Process]int{}, numbers: map[part][]int{}, failures: map[string][]string{},
	}
}

func (all *programs) python() []string {
	return []string{"PYTHONPATH=" + filepath.Join(all.home, "python"), "python3", "-B", "testdata/follow.py"}
}

func (all *programs) node() []string {
	return []string{"NODE_PATH=" + filepath.Join(all.home, "node", "node_modules"), "node", "testdata/follow.js"}
}

func (all *programs) start(program []string, roles string, libraries ...string) {
	name := strings.Join(libraries, ",")
	line := slices.Concat(all.env, program, []string{roles}, libraries)
	p := processes.New(name, filepath.Join(all.dir, name+"-"+roles), "env", line...)
	keepRunning(all.t, p)
	all.running, all.libraries = append(all.running, p), append(all.libraries, libraries...)
}

// startPrograms starts every library.
func startPrograms(t *testing.T, env ...string) *programs {
	all := newPrograms(t, env...)
	const together = writer + "," + subscriber + "," + consumer
	start, python, node := all.start, all.python(), all.node()
	golang, ruby := []string{os.Args[0], followArg}, []string{"ruby", "testdata/follow.rb"}
	start(append(processes.JavaLine(all.home), "testdata/Follow.java"), together, "Jedis", "Lettuce", "Redisson")
	for library, program := range map[string][]string{
		"go-redis": golang, "rueidis": golang, "asynq": golang, "ioredis": node, "node-redis": node, "BullMQ": node,
		"redis-py": python, "redis-py-asyncio": python, "HAProxy": python,
	} {
		start(program, together, library)
	}
	for _, library := range []string{"Celery", "rq", "arq"} {
		start(python, writer, library)
		start(python, consumer, library)
	}
	if processes.HasRubyAndPHP() {
		start(ruby, together, "redis-rb")
		start(ruby, writer, "Sidekiq")
		start(ruby, consumer, "Sidekiq")
		for _, role := range []string{writer, subscriber, consumer} {
			start([]string{"php", "testdata/follow.php"}, role, "Predis")
		}
	}
	slices.Sort(all.libraries)
	all.libraries = slices.Compact(all.libraries)
	return all
}

func (all *programs) parts() (parts []part) {
	for _, library := range all.libraries {
		parts = append(parts, part{library, writer}, part{library, consumer})
		if !slices.Contains(jobQueues, library) {
			parts = append(parts, part{library, subscriber})
		}
	}
	return parts
}

// tend reads the programs' new lines, and restarts those that have exited.
func (all *programs) tend() {
	for _, p := range all.running {
		exited := p.Alive() != nil
		out, err := os.ReadFile(p.LogFile)
		must(all.t, p.Name, err)
		for line := range strings.Lines(string(out[all.read[p]:])) {
			if strings.HasSuffix(line, "\n") {
				all.read[p] += len(line)
				all.note(strings.SplitN(strings.TrimSpace(line), " ", 3))
			}
		}
		if exited {
			all.failures[p.Name] = append(all.failures[p.Name], exit)
			all.t.Logf("%s has exited: %q", p.Name, out[max(0, len(out)-200):])
			must(all.t, p.Name, p.Start())
		}
	}
}

func (all *programs) note(words []string) {
	if len(words) < 3 || !slices.Contains(all.libraries, words[0]) {
		return // a library's own log
	}
	if n, err := strconv.Atoi(words[2]); err == nil {
		all.numbers[part{words[0], words[1]}] = append(all.numbers[part{words[0], words[1]}], n)
	} else if words[1] == "failed" {
		all.failures[words[0]] = append(all.failures[words[0]], words[2])
	}
}

// takeFailures returns the failures since the last call, with each library's count and first one.
func (all *programs) takeFailures() (lines []string) {
	all.tend()
	for _, library := range slices.Sorted(maps.Keys(all.failures)) {
		failures := all.failures[library]
		lines = append(lines, fmt.Sprintf("\n%s: %d, first %.120s", library, len(failures), failures[0]))
	}
	clear(all.failures)
	return lines
}

// await tends the programs until check returns nil.
func (all *programs) await(ctx context.Context, what string, check func() error) {
	all.t.Helper()
	must(all.t, what, wait.Until(ctx, processes.Sparingly(func(context.Context) error {
		all.tend()
		return check()
	})))
}

// awaitProgress waits until each of the parts has had several more successes. The first ones may be old.
func (all *programs) awaitProgress(ctx context.Context, what string, parts []part) {
	all.t.Helper()
	all.tend()
	before, began, took := maps.Clone(all.numbers), time.Now(), map[part]time.Duration{}
	all.await(ctx, what, func() (err error) {
		for _, p := range parts {
			if len(all.numbers[p]) < len(before[p])+4 {
				took[p] = time.Since(began).Round(time.Second)
				err = errors.Join(err, fmt.Errorf("the %s of %s stands still", p.role, p.library))
			}
		}
		return err
	})
	maps.DeleteFunc(took, func(_ part, d time.Duration) bool { return d < testkit.Patience/20 })
	all.t.Logf("%s: all work after %.1f s; the slow ones: %v", what, time.Since(began).Seconds(), took)
}
