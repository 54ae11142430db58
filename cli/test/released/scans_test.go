package released

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// seeklessRelease is 1.5.0, whose scans read all keys, and don't tell how many they have examined.
const seeklessRelease = "031f3de3"

// TestScansBetweenReleases sends the pages of each scan to nodes of both releases in turn. So each node gets the
// other's cursors, and the pages of the other's partitions.
//
//zankv:test release
func TestScansBetweenReleases(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	must(t, processes.SeeSources())
	current, err := processes.Build(false)
	must(t, err)
	old, err := processes.BuildRelease(seeklessRelease)
	must(t, err)
	dir := t.TempDir()
	link := func(node int) string { return filepath.Join(dir, fmt.Sprint("zankv", node)) }
	must(t, errors.Join(os.Symlink(old.Zankv, link(0)), os.Symlink(current.Zankv, link(1))))
	c, err := processes.Start(patient(t), processes.Options{
		Binaries: old, Dir: dir, Nodes: 2, Partitions: 8, Replicas: 1, Namespace: "default",
		Wrap: func(node int) []string { return []string{"sh", "-c", `shift; exec "$0" "$@"`, link(node)} },
	})
	must(t, err)
	t.Cleanup(c.Kill)
	var clients []*redis.Client
	for _, n := range c.Nodes {
		client := redis.NewClient(&redis.Options{Addr: n.Bound("default"), ReadTimeout: testkit.Patience})
		defer client.Close()
		clients = append(clients, client)
	}
	ctx, names := t.Context(), map[string][]string{}
	for _, prefix := range []string{"a", "b", "c", "{a}", "{b}"} {
		for i := range 30 {
			name := fmt.Sprintf("%s%02d", prefix, i)
			names[prefix] = append(names[prefix], name)
			must(t, errors.Join(clients[0].Set(ctx, name, 1, 0).Err(), clients[0].SAdd(ctx, "set", name).Err()))
		}
	}
	for prefix, want := range names {
		for _, scan := range [][]any{{"scan"}, {"sscan", "set"}} {
			for i, count := range []int{1, 1, 7, 7, 1000, 1000} {
				var found []string
				for cursor, turn := uint64(0), i; turn == i || cursor != 0; turn++ {
					line := append(slices.Clip(scan), cursor, "match", prefix+"*", "count", count)
					page := redis.NewScanCmd(ctx, nil, line...)
					must(t, clients[turn%2].Process(ctx, page))
					keys, next := page.Val()
					if found, cursor = append(found, keys...), next; turn > 1000 {
						t.Fatalf("%v: no end", line)
					}
				}
				if slices.Sort(found); !slices.Equal(found, want) {
					t.Errorf("%v for %s* with COUNT %d, from node %d: found %q", scan, prefix, count, i%2, found)
				}
			}
		}
	}
	must(t, c.Alarms())
}
