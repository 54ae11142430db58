//go:build containers

package install

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// image is the name under which the Dockerfile is built.
const image = "localhost/zankv"

// configurePodman gives podman a store in a directory. It has no registry and no outside resolver, and leaves this
// machine's cgroups alone. images names a further store that it may read.
func configurePodman(t *testing.T, dir, images string) {
	if images != "" {
		images = strconv.Quote(images + "/store")
	}
	must(t, os.MkdirAll(dir, 0o700))
	for variable, text := range map[string]string{
		"CONTAINERS_STORAGE_CONF": `[storage]
driver = "overlay"
graphroot = "DIR/store"
runroot = "DIR/run"
[storage.options]
additionalimagestores = [` + images + `]
[storage.options.overlay]
skip_mount_home = "true"`,
		"CONTAINERS_CONF": `[containers]
cgroups = "disabled"
default_ulimits = ["nofile=8192:8192", "nproc=8192:8192"]
log_driver = "k8s-file"
http_proxy = false
[network]
network_backend = "netavark"
network_config_dir = "DIR/networks"
[engine]
runtime = "crun"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
pull_policy = "never"
compat_api_enforce_docker_hub = false
tmp_dir = "DIR/tmp"`,
		"CONTAINERS_REGISTRIES_CONF": "unqualified-search-registries = []",
	} {
		must(t, os.WriteFile(filepath.Join(dir, variable), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600))
		t.Setenv(variable, filepath.Join(dir, variable))
	}
}

// buildImage builds a file on a Debian from debootstrap. Only builds have this machine's network, for its sources of
// packages. They share Go's caches.
func buildImage(t *testing.T, name, file, context string) {
	if processes.IsApart() {
		return
	}
	home := podmanHome(t)
	configurePodman(t, home, "")
	if try("podman", "image", "exists", "debian:12-slim") != nil {
		run(t, "bash", "-o", "pipefail", "-c", `tar -C "$0" -c . | podman import - docker.io/library/debian:12`,
			debian(t, "plain"))
		run(t, "podman", "tag", "debian:12", "docker.io/library/debian:12-slim")
	}
	line := []string{"podman", "build", "--pull=never", "--network=host", "--isolation=chroot",
		"-t", name, "-f", source(t, file)}
	run(t, slices.Concat(line, goCaches(t), []string{context})...)
	run(t, "podman", "image", "prune", "--force", "--filter=until=24h")
}

func podmanHome(t *testing.T) string { return filepath.Dir(debian(t, "plain")) + "-podman" }

// goCaches returns the options that mount Go's caches.
func goCaches(t *testing.T) (options []string) {
	for name, place := range map[string]string{"go-build": "/root/.cache/go-build", "go-modules": "/root/go/pkg/mod"} {
		dir := filepath.Join(podmanHome(t), name)
		must(t, os.MkdirAll(dir, 0o700))
		options = append(options, "--volume="+dir+":"+place)
	}
	return options
}

var imageBuilt bool

// withImage builds the Dockerfile, and is like apart. It returns nil where that returns false.
func withImage(t *testing.T) *engine {
	if !imageBuilt {
		buildImage(t, image, "deployments/docker/Dockerfile", source(t, "."))
		imageBuilt = true
	}
	return newEngine(t)
}

// engine is podman in a network without a route out. Its containers and volumes are in memory.
type engine struct {
	t         *testing.T
	addresses int
}

func newEngine(t *testing.T) *engine {
	if !ownNetwork(t) {
		return nil
	}
	ip(t, nil, "addr del 10.0.0.1/8 dev switch", "addr add 10.0.0.1/24 dev switch") // podman needs the other subnets
	// Without a resolver in this file, or with one on loopback, podman would add public ones.
	resolver := filepath.Join(t.TempDir(), "resolv.conf")
	must(t, os.WriteFile(resolver, []byte("nameserver 10.0.0.1\n"), 0o644))
	run(t, "mount", "--bind", resolver, "/etc/resolv.conf")
	run(t, "mount", "-t", "tmpfs", "-o", "size=12g", "podman", "/run")
	if try("test", "-e", "/sys/fs/cgroup/cgroup.controllers") != nil { // crun can't use a mix of both versions
		run(t, "mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup")
	}
	configurePodman(t, "/run/test", podmanHome(t))
	run(t, "podman", "network", "create", "--subnet=10.3.0.0/24", "pods")
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := exec.Command("sh", "-c", "podman ps -a; podman logs --names --tail=12 $(podman ps -aq)").CombinedOutput()
			t.Logf("%s", logs)
		}
		must(t, try("podman", "rm", "--all", "--force", "--time=0"))
	})
	return &engine{t: t}
}

type container struct {
	hostname string
	names    []string // by which other containers find it
	command  []string
	env      []string
	volumes  []string // DIRECTORY:PLACE
	restart  bool     // after a failure
	readOnly bool

	id, address string
	off         func() // ends it at once
}

// volume returns a new directory with these files, which the image's user owns.
func (e *engine) volume(files map[string]string) string {
	dir, err := os.MkdirTemp("/run", "volume")
	must(e.t, err)
	for name, content := range files {
		must(e.t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o440))
	}
	run(e.t, "chown", "-R", "10001:10001", dir)
	return dir
}

// create creates containers of the image, each with a new address. As with pods, their names resolve before they start.
func (e *engine) create(containers ...*container) {
	for _, c := range containers {
		e.addresses++
		id := fmt.Sprint(c.hostname, "-", e.addresses)
		c.id, c.address = id, fmt.Sprint("10.3.0.", 1+e.addresses)
		line := []string{"podman", "create", "--name=" + id, "--hostname=" + c.hostname, "--network=pods", "--ip=" + c.address,
			"--cap-drop=all", "--read-only-tmpfs=false", fmt.Sprint("--read-only=", c.readOnly)}
		for option, values := range map[string][]string{"--network-alias=": c.names, "--env=": c.env, "--volume=": c.volumes} {
			for _, value := range values {
				line = append(line, option+value)
			}
		}
		if c.restart {
			line = append(line, "--restart=on-failure")
		}
		run(e.t, slices.Concat(line, []string{image}, c.command)...)
		run(e.t, "podman", "init", id)
		c.off = func() { run(e.t, "podman", "rm", "--force", "--ignore", "--time=0", id) }
	}
}

// inside returns the command line that runs a command in a container.
func (e *engine) inside(c *container, command ...string) []string {
	return append([]string{"podman", "exec", c.id}, command...)
}

func (e *engine) start(containers ...*container) {
	for _, c := range containers {
		run(e.t, "podman", "start", c.id)
	}
}

// finish waits until a job has ended with success.
func (e *engine) finish(c *container) {
	e.t.Helper()
	await(e.t, "^exited 0\n", "podman", "inspect", "--format={{.State.Status}} {{.State.ExitCode}}", c.id)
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

// awaitGreeting reads the change stream in a container, until it has README's write.
func (e *engine) awaitGreeting(c *container, options ...string) {
	e.t.Helper()
	await(e.t, `set +string +greeting += +"hello"`, e.inside(c, append([]string{
		"sh", "-c", `timeout 3 zankv-cdc tail --partition 0 --format text "$@" 2>&1; true`, "tail"}, options...)...)...)
}

// TestImage runs the Dockerfile's CMD, and the demo.
func TestImage(t *testing.T) {
	e := withImage(t)
	if e == nil {
		return
	}
	c := &container{hostname: "zankv"}
	e.create(c)
	e.start(c)
	await(t, `^OK\n`, "redis-cli", "-h", c.address, "-p", "16379", "set", "greeting", "hello")
	run(t, "podman", "restart", c.id)
	e.awaitGreeting(c)
	await(t, "3 of 3 data nodes", e.inside(c, "placedriver", "ctl", "health")...)
	want(t, run(t, e.inside(c, "grep", "nameserver", "/etc/resolv.conf")...), `\A(nameserver 10\.[03]\.0\.1\n)+\z`)
	c.off()

	demo := &container{hostname: "demo", command: []string{"zankv", "demo"}}
	e.create(demo)
	e.start(demo)
	await(t, "acknowledged orders", "podman", "logs", demo.id)
	await(t, "Ctrl-C stops", "podman", "logs", demo.id)
}
