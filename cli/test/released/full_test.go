package released

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/local"
)

// fullSample describes the content of a full sample that reads.json leaves out.
type fullSample struct {
	early     string     // is in the names of keys that didn't change after the backup
	databases []int      // in the backup and the archive
	users     []exchange // with the cluster; a backup has no users
	indexes   []exchange // with the restored backup, before the archive's changes
}

var fullSamples = map[string]fullSample{
	"7c11943e": {early: ":early:", databases: []int{0}},
	"ded5c524": sampleWithUserAndIndex,
	"05b66c8f": sampleWithUserAndIndex, // its user has a record of its own in etcd
	"ebaa7733": sampleWithUserAndIndex,
	"a6834077": sampleWithUserAndIndex,
	"f15a155c": sampleWithUserAndIndex,
	"031f3de3": sampleWithUserAndIndex,
}

var sampleWithUserAndIndex = fullSample{
	early:     ":one:",
	databases: []int{0, 1},
	users: []exchange{
		{command: []any{"ACL", "USERS"}, reply: "['default', 'reader']"},
		{command: []any{"ACL", "GETUSER", "reader"}, reply: "['flags', ['on', 'sanitize-payload'], " +
			"'passwords', ['080693cb88747d870aa552cb858c5e3f69ec02dc7688776dde5c2f106f31d4c4'], " +
			"'commands', '-@all +get', 'keys', '~str:*', 'channels', '', 'selectors', []]"},
		{command: []any{"ACL", "DRYRUN", "reader", "GET", "str:1"}, reply: "'OK'"},
	},
	indexes: []exchange{{command: []any{"FT.SEARCH", "docs", "@n:[7 7] @tag:{b}", "LIMIT", 0, 0}, reply: "[1]"}},
}

// testFullSample tests a sample that has a data folder, a backup, an archive and reads.json.
func testFullSample(t *testing.T, dir string, sample fullSample) {
	want := reads(t, filepath.Join(dir, "reads.json"))
	t.Run("node", func(t *testing.T) {
		t.Parallel()
		testNode(t, filepath.Join(dir, "cluster"), want, sample.users)
	})
	t.Run("archive", func(t *testing.T) { testArchive(t, filepath.Join(dir, "archive"), 2*len(sample.databases)) })
	t.Run("backup", func(t *testing.T) {
		t.Parallel()
		testBackup(t, dir, want, sample)
	})
}

// testNode reads the stopped node's stores and events, and repeats the reads after two starts.
func testNode(t *testing.T, dir string, want map[int][]exchange, users []exchange) {
	keys := 0
	for _, exchanges := range want {
		size, err := strconv.Atoi(exchanges[0].reply) // of DBSIZE
		must(t, err)
		keys += size
	}
	inspect(t, filepath.Join(dir, "node0"), keys)
	for range 2 {
		withCluster(t, dir, "local", func(node local.Addresses) {
			for database, exchanges := range want {
				repeat(t, node, database, exchanges)
			}
			if users != nil {
				repeat(t, node, 0, users)
			}
			wantNoChangefeed(t, node)
		})
	}
}

// wantNoChangefeed checks that the archive's changefeeds stay removed. The sample still has traces of them.
func wantNoChangefeed(t *testing.T, node local.Addresses) {
	client, err := admin.Dial([]string{node.GRPC})
	must(t, err)
	defer client.Close()
	if all, err := client.List(t.Context(), ""); err != nil || len(all) > 0 {
		t.Errorf("changefeeds: got %+v, %v; want none", all, err)
	}
}

// testArchive checks that the archive's lines parse, and that their hash chains hold.
func testArchive(t *testing.T, dir string, partitions int) {
	report, err := verify.Run(t.Context(), dir, verify.Options{})
	must(t, err)
	// A fault in the newest segment makes the rest of it count as unfinished, and only a note says so.
	if !report.OK() || len(report.Partitions) != partitions || len(report.Notes) > 0 {
		t.Errorf("got %+v, want %d partitions without a problem or a note", *report, partitions)
	}
}

// testBackup restores the backup into a new cluster, first alone and then with the archive's changes.
func testBackup(t *testing.T, dir string, want map[int][]exchange, sample fullSample) {
	must(t, processes.SeeSources())
	built, err := processes.Build(false)
	must(t, err)
	withCluster(t, t.TempDir(), "new", func(node local.Addresses) {
		restore := func(args ...string) {
			cmd := exec.CommandContext(t.Context(), built.Restore,
				"-lookup", node.GRPC, "-data", filepath.Join(dir, "backup"), "-qps", "0")
			cmd.Args = append(cmd.Args, args...)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("restore %q: %v\n%s", args, err, out)
			}
			client := connect(t, node, 0, 2)
			for _, query := range sample.indexes { // the cluster builds them after the restore
				testkit.Await(t, "an index", func() error { return client.Do(t.Context(), query.command...).Err() })
			}
		}
		restore()
		if sample.indexes != nil {
			repeat(t, node, 0, sample.indexes)
		}
		for _, database := range sample.databases {
			repeat(t, node, database, slices.DeleteFunc(slices.Clone(want[database]), func(e exchange) bool {
				return e.command[0] != "FCALL" && !strings.Contains(fmt.Sprint(e.command), sample.early)
			}))
			must(t, connect(t, node, database, 2).FlushDB(t.Context()).Err())
		}
		restore("--to", "latest", "--archive", filepath.Join(dir, "archive"))
		for _, database := range sample.databases {
			repeat(t, node, database, want[database])
		}
	})
}
