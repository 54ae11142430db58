//go:build containers

package install

import (
	"slices"
	"strings"
	"testing"
)

// TestNewcomer runs README's commands, and `make dist`, in a clone of the last commit.
func TestNewcomer(t *testing.T) {
	const name = "localhost/newcomer"
	clone := t.TempDir()
	run(t, "git", "clone", "--quiet", source(t, "."), clone)
	buildImage(t, name, "cli/test/install/testdata/newcomer.Dockerfile", clone)
	e := newEngine(t)
	if e == nil {
		return
	}
	start := slices.Concat([]string{"podman", "run", "--network=none", "--shm-size=4g"}, goCaches(t))
	c := &container{id: strings.TrimSpace(run(t, slices.Concat(start, []string{"--detach", name, "make", "run"})...))}
	await(t, `^OK\n`, e.inside(c, "redis-cli", "-p", "16379", "set", "greeting", "hello")...)
	await(t, `greeting += +"hello"`,
		e.inside(c, "sh", "-c", "timeout 3 bin/zankv-cdc tail --partition 0 --format text; true")...)
	run(t, "podman", "rm", "--force", "--time=0", c.id)
	want(t, run(t, append(start, name, "make", "test", "dist")...), `dist/zankv_\S+\.deb\n`)
}
