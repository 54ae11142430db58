//go:build containers

package install

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// engine stands in for a container engine. A container is a machine with the archive in /usr/local,
// as the Dockerfile has it, and its commands run as the Dockerfile's user.
type engine struct {
	t          *testing.T
	dockerfile string
	image      string // the unpacked archive
	user       int    // 0 if this test has only one user id
	containers []*container
	addresses  int
}

type container struct {
	hostname string
	names    []string // by which the containers on its networks find it
	networks []string
	command  []string
	env      []string
	volumes  []string // DIRECTORY:PLACE
	restart  bool     // after a failure

	*machine
	process *processes.Process
}

func newEngine(t *testing.T) *engine {
	e := &engine{t: t, dockerfile: read(t, source(t, "deployments/docker/Dockerfile")), image: unpack(t)}
	must(t, os.Chmod(e.image, 0o755))
	if strings.Fields(read(t, "/proc/self/uid_map"))[2] != "1" {
		var err error
		e.user, err = strconv.Atoi(strings.Split(e.instruction("USER"), ":")[0])
		must(t, err)
	}
	return e
}

// instruction returns the arguments of one of the Dockerfile's instructions.
func (e *engine) instruction(name string) string {
	m := regexp.MustCompile(`(?m)^` + name + ` (.*)`).FindStringSubmatch(e.dockerfile)
	if m == nil {
		e.t.Fatalf("the Dockerfile has no %s", name)
	}
	return m[1]
}

// volume returns a new directory with these files, which the containers' user owns.
func (e *engine) volume(files map[string]string) string {
	dir := e.t.TempDir()
	for name, content := range files {
		must(e.t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o440))
	}
	run(e.t, "chown", "-R", fmt.Sprintf("%d:%[1]d", e.user), dir)
	return dir
}

// create gives containers a new machine and a new address each, and publishes their names.
func (e *engine) create(containers ...*container) {
	for _, c := range containers {
		e.addresses++
		volumes := append([]string{e.image + ":/usr/local"}, c.volumes...)
		c.machine = newMachine(e.t, c.hostname, fmt.Sprint("10.3.0.", e.addresses), volumes...)
		if !slices.Contains(e.containers, c) {
			e.containers = append(e.containers, c)
		}
	}
	for _, c := range e.containers {
		hosts := fmt.Sprintf("127.0.0.1 localhost\n%s %s\n", c.address, c.hostname)
		for _, other := range e.containers {
			shared := slices.ContainsFunc(c.networks, func(n string) bool { return slices.Contains(other.networks, n) })
			if shared && len(other.names) > 0 {
				hosts += other.address + " " + strings.Join(other.names, " ") + "\n"
			}
		}
		must(e.t, os.WriteFile(filepath.Join(c.root, "etc/hosts"), []byte(hosts), 0o644))
	}
}

// inside returns the command line that runs a command in a container.
func (e *engine) inside(c *container, command ...string) []string {
	line := []string{"nsenter", "--target", c.pid, "--mount", "--net", "--pid", "--uts", "--root", "--wd"}
	if id := strconv.Itoa(e.user); e.user != 0 {
		line = append(line, "setpriv", "--reuid", id, "--regid", id, "--clear-groups")
	}
	return slices.Concat(line, []string{"env", "-i", "PATH=/usr/local/bin:/usr/bin"}, c.env, command)
}

func (e *engine) start(containers ...*container) {
	for _, c := range containers {
		command := c.command
		if c.restart {
			command = append([]string{"sh", "-c", `until "$@"; do sleep 1; done`, "restart"}, command...)
		}
		e.spawn(c, e.inside(c, command...))
	}
}

func (e *engine) spawn(c *container, line []string) {
	c.process = processes.New(c.hostname, filepath.Join(c.root, "var/log/container.log"), line[0], line[1:]...)
	must(e.t, c.process.Start())
	p, off := c.process, c.off
	e.t.Cleanup(func() { off(); p.Kill() })
}

// finish waits until a job has ended with success.
func (e *engine) finish(c *container) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), testkit.Patience)
	defer cancel()
	must(e.t, c.process.Wait(ctx))
}

// await runs a command until it succeeds, and its output matches a pattern.
func await(t *testing.T, pattern string, line ...string) {
	t.Helper()
	processes.Await(t, strings.Join(line, " "), func(ctx context.Context) error {
		out, err := processes.Output(ctx, line[0], line[1:]...)
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("its output is %q", out)
		}
		return err
	})
}

func environment(variables map[string]string) (env []string) {
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		env = append(env, name+"="+variables[name])
	}
	return env
}

// TestImage runs the Dockerfile's CMD, and uses it from outside.
func TestImage(t *testing.T) {
	if !apart(t) {
		return
	}
	e := newEngine(t)
	c := &container{hostname: "zankv", volumes: []string{e.volume(nil) + ":" + e.instruction("VOLUME")}}
	must(t, json.Unmarshal([]byte(e.instruction("CMD")), &c.command))
	e.create(c)
	e.start(c)
	await(t, `^OK\n`, "redis-cli", "-h", c.address, "-p", "16379", "set", "greeting", "hello")
	await(t, "3 of 3 data nodes", e.inside(c, "placedriver", "ctl", "health")...)
}
