package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// goFollowerArg makes the test program a follower with go-redis. testdata/clients/README.md describes followers.
const goFollowerArg = "go-redis-follower"

func runGoFollower(sentinels []string) error {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "default", SentinelAddrs: sentinels, Username: "shop", Password: "secret",
	})
	for n, ctx := 1, context.Background(); wait.For(ctx, 50*time.Millisecond) == nil; n++ {
		if err := client.Incr(ctx, fmt.Sprint("go-redis:", n)).Err(); err != nil {
			fmt.Println("failed", n, err)
		} else {
			fmt.Println("ok", n)
		}
	}
	return nil
}

// followers are running programs by library.
type followers map[string]*processes.Process

func startFollowers(t *testing.T, sentinels []string) followers {
	home, dir := installedClients(t), t.TempDir()
	script := func(name string) string { return filepath.Join("testdata", "clients", name) }
	python := []string{"PYTHONPATH=" + filepath.Join(home, "python"), "python3", "-B", script("python/follow.py")}
	node := []string{"NODE_PATH=" + filepath.Join(home, "node", "node_modules"), "node", script("node/follow.js")}
	java := append(javaLine(home), script("java/Follow.java"))
	all := followers{}
	for library, line := range map[string][]string{
		"redis-py": python, "ioredis": node, "BullMQ": node, "Jedis": java, "Lettuce": java, "go-redis": {os.Args[0]},
	} {
		first := library
		if library == "go-redis" {
			first = goFollowerArg
		}
		p := processes.New(library, filepath.Join(dir, library), "env", slices.Concat(line, []string{first}, sentinels)...)
		must(t, library, p.Start())
		t.Cleanup(p.Kill)
		showLogs(t, p.LogTail)
		all[library] = p
	}
	return all
}

// outcomes returns the keys for which the programs have printed ok, and the numbers of their failures.
func (all followers) outcomes(t *testing.T) (acknowledged map[string]bool, failures map[string]int) {
	acknowledged, failures = map[string]bool{}, map[string]int{}
	for library, p := range all {
		must(t, library, p.Alive())
		out, err := p.Output()
		must(t, library, err)
		for line := range strings.Lines(out) {
			if n, ok := strings.CutPrefix(line, "ok "); ok && strings.HasSuffix(n, "\n") {
				acknowledged[library+":"+strings.TrimSpace(n)] = true
			} else if strings.HasPrefix(line, "failed ") {
				failures[library]++
			}
		}
	}
	return acknowledged, failures
}

// across runs an event, and waits until each program has written again. It returns the keys that were
// acknowledged meanwhile.
func (all followers) across(t *testing.T, what string, event func()) (keys []string) {
	t.Helper()
	before, failedBefore := all.outcomes(t)
	event()
	after, _ := all.outcomes(t)
	began := time.Now()
	err := wait.Until(boundedForPrograms(t), processes.Sparingly(func(context.Context) (err error) {
		now, _ := all.outcomes(t)
		written := map[string]int{}
		for key := range now {
			if library, _, _ := strings.Cut(key, ":"); !after[key] {
				written[library]++
			}
		}
		for library := range all {
			if written[library] < 10 {
				err = errors.Join(err, fmt.Errorf("%s has written %d keys", library, written[library]))
			}
		}
		if err != nil && len(before) > 0 && time.Since(began) > testkit.Patience {
			t.Fatalf("after %s: %v", what, err)
		}
		return err
	}))
	must(t, what, err)
	now, failed := all.outcomes(t)
	for key := range now {
		if !before[key] {
			keys = append(keys, key)
		}
	}
	for library, n := range failedBefore {
		failed[library] -= n
	}
	t.Logf("%s: all write after %.1f s; failed commands: %v", what, time.Since(began).Seconds(), failed)
	return keys
}
