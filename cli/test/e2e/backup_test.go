package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// TestBackupSurvivesKills backs up a namespace to which clients write, and restores it into one
// with another number of partitions. Both commands and one node after the other are killed
// meanwhile.
//
//zankv:test system
func TestBackupSurvivesKills(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 4, Replicas: 3, Further: []string{"copy"}})
	namespace(t, c, "copy", "--partitions", "7", "--replicas", "3", "--partition-hash", "murmur3")
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	restoretest.Fill(t, r, plain(t, c.Nodes[0].Bound("default")))
	want := restoretest.Content(t, plain(t, c.Nodes[0].Bound("default")))
	stop := writeOn(t, c)
	lookup := strings.Join(c.GRPCAddrs(), ",")
	dir := filepath.Join(t.TempDir(), "data")

	killed(t, r, c, processes.New("backup", filepath.Join(t.TempDir(), "log"), c.Backup, "-lookup", lookup, "-ns", "default", "-data_dir", dir, "-qps", "300"))
	stop()
	restore := []string{"-lookup", lookup, "-data", dir, "-ns", "copy", "-qps", "500"}
	killed(t, r, c, processes.New("restore", filepath.Join(t.TempDir(), "log"), c.Restore, restore...))
	delete(want, "short:1")
	restoretest.Same(t, "restored", restoretest.Content(t, plain(t, c.Nodes[0].Bound("copy"))), want)
}

// writeOn writes to a table of its own, through all nodes, until stop is called.
func writeOn(t *testing.T, c *processes.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for _, n := range c.Nodes {
		client := plain(t, n.Bound("default"))
		all.Go(func() {
			for i := 0; wait.For(ctx, loadEvery) == nil; i++ {
				client.Set(ctx, fmt.Sprintf("load:%d", i%1000), i, 0) // fails while its node is down
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

// killed runs a command until it succeeds. Meanwhile it kills the command, then a node, and so on.
// Both are started again at once.
func killed(t *testing.T, r *rand.Rand, c *processes.Cluster, p *processes.Process) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(p.LogTail())
		}
	}()
	must(t, p.Name, p.Start())
	for kills := 0; ; kills++ {
		// The command must get further from time to time.
		ctx, cancel := context.WithTimeout(t.Context(), time.Second+time.Duration(r.IntN(1000*(kills+1)))*time.Millisecond)
		err := p.Wait(ctx)
		cancel()
		// A backup that was killed between its last step and its exit is whole, and the next one says so.
		exit, ended := errors.AsType[*exec.ExitError](err)
		switch {
		case err == nil, ended && kills > 0 && p.Name == "backup" && exit.ExitCode() == failure.ExitConflict:
			t.Logf("%s: done after %d kills", p.Name, kills)
			return
		case !errors.Is(err, context.DeadlineExceeded):
			t.Fatalf("%s: %v", p.Name, err)
		case kills > 40:
			t.Fatalf("%s makes no progress", p.Name)
		}
		victim := p
		if kills%2 == 1 {
			victim = c.Nodes[r.IntN(len(c.Nodes))].Process
		}
		victim.Kill()
		must(t, victim.Name, victim.Start())
	}
}

// TestGuidesBackupCommands runs the commands as the operations guide prints them.
func TestGuidesBackupCommands(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	lookup, dir := c.Nodes[0].GRPC(), t.TempDir()
	client := plain(t, c.Nodes[1].Bound("default"))
	fill := []string{"SET guide:s 1", "HSET guide:h f 1 g 2", "SADD guide:m a b", "ZADD guide:z 1.5 a inf b", "RPUSH guide:l a b a"}
	for _, line := range fill {
		must(t, line, client.Do(t.Context(), words(line)...).Err())
	}
	succeeds(t, c.Backup, "-lookup", lookup, "-ns", "default", "-table", "guide", "-data_dir", dir, "-type", "all", "-qps", "100")
	for _, line := range fill {
		must(t, "del", client.Del(t.Context(), strings.Fields(line)[1]).Err())
	}
	for _, kind := range []string{"kv", "hash", "set", "zset", "list"} {
		files, err := filepath.Glob(filepath.Join(dir, kind+":????-??-??:default:guide.db"))
		if err != nil || len(files) != 1 {
			t.Fatalf("files of type %s: %v, %v", kind, files, err)
		}
		succeeds(t, c.Restore, "-lookup", lookup, "-data", files[0], "-ns", "default", "-table", "guide", "-qps", "1000")
	}
	for line, want := range map[string]string{
		"GET guide:s": "1", "HMGET guide:h f g": "[1 2]", "SMISMEMBER guide:m a b": "[1 1]", "ZRANGE guide:z 0 -1 WITHSCORES": "[[a 1.5] [b +Inf]]", "LRANGE guide:l 0 -1": "[a b a]",
	} {
		if got, err := client.Do(t.Context(), words(line)...).Result(); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: %v, %v, want %s", line, got, err, want)
		}
	}
}

func words(line string) (all []any) {
	for _, word := range strings.Fields(line) {
		all = append(all, word)
	}
	return all
}

// TestBackupWithoutMajority saves what the last of three nodes has.
func TestBackupWithoutMajority(t *testing.T) {
	t.Parallel()
	for behindLeader, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3})
			client := plain(t, c.Nodes[0].Bound("default"))
			for i := range 100 {
				must(t, "set", client.Set(t.Context(), fmt.Sprintf("t:%d", i), i, 0).Err())
			}
			leader, err := c.Leader(bounded(t), 0)
			must(t, "the leader", err)
			backupFromLast(t, c, c.Nodes[(leader+behindLeader)%3])
		})
	}
}

// backupFromLast kills all other nodes, and expects 100 keys in a backup from the last one.
func backupFromLast(t *testing.T, c *processes.Cluster, last *processes.Node) {
	client := plain(t, last.Redis())
	testkit.Await(t, "the last node's replica", func() error { return client.Do(t.Context(), "stale.get", "default:t:99").Err() })
	for _, n := range c.Nodes {
		if n != last {
			n.Kill()
		}
	}
	args := []string{"-lookup", last.GRPC(), "-ns", "default", "-qps", "0", "--json", "-data_dir"}
	// A leader answers until its lease ends. Nobody else can take writes before that, so its backup is whole.
	testkit.Await(t, "a refusal", func() error {
		out, errs, code := program(t, c.Backup, append(args, t.TempDir())...)
		if code == 0 && strings.Contains(out, `"keys":100`) {
			return errors.New("the node still leads")
		}
		if code != 5 || !strings.Contains(errs, "--stale backs up what the remaining replicas have") {
			t.Errorf("exit code %d: %s%s", code, out, errs)
		}
		return nil
	})
	if out := succeeds(t, c.Backup, append(args, t.TempDir(), "--stale")...); !strings.Contains(out, `"keys":100`) {
		t.Errorf("%s", out)
	}
}
