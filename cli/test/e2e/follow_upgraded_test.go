package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// awaitReader waits for the user of release 1.0.0's sample.
func (s *site) awaitReader(t *testing.T) {
	t.Helper()
	testkit.Await(t, "the user", func() error {
		return s.client.Do(t.Context(), "ACL", "DRYRUN", "reader", "GET", "str:1").Err()
	})
}

// advice waits until status prints a number of commands for a link. It returns each with its cluster's id.
func advice(t *testing.T, from, to *site, n int) (commands [][]string) {
	t.Helper()
	processes.Await(t, "the advice", func(ctx context.Context) error {
		done, err := processes.Run(ctx, built.Repair, "status", "--clusters", from.grpc+","+to.grpc)
		if err != nil {
			return err
		}
		text := strings.Join(strings.Fields(done.Stdout), " ")
		if commands = regexp.MustCompile("run `([^`]+)` in ([\\w-]+)").FindAllStringSubmatch(text, -1); len(commands) != n {
			return fmt.Errorf("want %d commands in\n%s", n, done.Stdout)
		}
		return nil
	})
	return commands
}

// The users of release 1.0.0 have no time.
func TestUsersOfFirstReleaseTravel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	succeeds(t, "tar", "--zstd", "-xf", "../released/testdata/ded5c524.tar.zst", "-C", dir, "cluster")
	old := startSite(t, "local", dir+"/cluster", false, "--partitions", "2")
	linked := func(id string, flags ...string) *site {
		s := startSite(t, id, filepath.Join(dir, id), false, flags...)
		background(t, built.CDC, "sync", "--source", old.grpc, "--target", s.grpc, "--settings")
		return s
	}
	linked("standby", "--syncer-write-only").awaitReader(t)
	linked("open").awaitReader(t)

	restored := startSite(t, "restored", dir+"/restored", false)
	succeeds(t, built.Backup, "-lookup", old.grpc, "-ns", "default", "-data_dir", dir+"/backup", "--settings")
	succeeds(t, built.Restore, "-lookup", restored.grpc, "-data", dir+"/backup", "--settings")
	restored.awaitReader(t)

	succeeds(t, built.Repair, "close", "--cluster", old.grpc)
	third := linked("third", "--syncer-write-only")
	command := advice(t, old, third, 1)[0]
	if command[2] != "local" {
		t.Fatalf("%s: want a command for the source", command[0])
	}
	var args []any
	for arg := range strings.FieldsSeq(command[1]) {
		args = append(args, arg)
	}
	must(t, command[1], old.client.Do(t.Context(), args...).Err())
	third.awaitReader(t)
}

// Settings that a namespace was created with have no time either, so nothing decides between two open clusters.
func TestAdviceSendsUndatedSettings(t *testing.T) {
	t.Parallel()
	dir, sites := t.TempDir(), map[string]*site{}
	for id, events := range map[string]string{"dc-a": "Ex", "dc-b": "Kg"} {
		sites[id] = startSite(t, id, filepath.Join(dir, id), false)
		must(t, "the password", os.WriteFile(filepath.Join(dir, id+".password"), []byte("of-"+id), 0o600))
		succeeds(t, built.Driver, "ctl", "namespace", "create", "shop", "--partitions", "1", "--replicas", "1",
			"--notify-keyspace-events", events, "--password", "of-"+id, "--nodes", sites[id].grpc)
	}
	a, b := sites["dc-a"], sites["dc-b"]
	background(t, built.CDC, "sync", "--source", a.grpc, "--target", b.grpc, "--namespace", "shop", "--settings")
	for _, command := range advice(t, a, b, 2) {
		args := strings.Fields(command[1])[1:]
		if i := slices.Index(args, "FILE"); i >= 0 {
			args[i] = filepath.Join(dir, command[2]+".password")
		}
		succeeds(t, built.Driver, append(args, "--nodes", sites[command[2]].grpc)...)
	}
	processes.Await(t, "the settings", func(ctx context.Context) error {
		done, err := processes.Run(ctx, built.Repair, "status", "--clusters", a.grpc+","+b.grpc)
		if err == nil && strings.Contains(done.Stdout, "differs from") {
			err = fmt.Errorf("status has a difference:\n%s", done.Stdout)
		}
		return err
	})
	must(t, "AUTH", plain(t, b.Addr(processes.RedisPort, 0)).Do(t.Context(), "AUTH", "shop", "of-dc-a").Err())
}
