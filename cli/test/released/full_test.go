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
	"github.com/zankv/zankv/cdc/verify"
	"github.com/zankv/zankv/cluster/local"
)

// testFullSample tests a sample that has a data folder, a backup, an archive and reads.json.
func testFullSample(t *testing.T, dir string) {
	want := reads(t, filepath.Join(dir, "reads.json"))
	t.Run("node", func(t *testing.T) {
		t.Parallel()
		testNode(t, filepath.Join(dir, "cluster"), want)
	})
	t.Run("archive", func(t *testing.T) { testArchive(t, filepath.Join(dir, "archive")) })
	t.Run("backup", func(t *testing.T) {
		t.Parallel()
		testBackup(t, dir, want[0])
	})
}

// testNode reads the stopped node's stores and events, and repeats the reads after two starts.
func testNode(t *testing.T, dir string, want map[int][]exchange) {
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
		})
	}
}

// testArchive checks that the archive's lines parse, and that their hash chains hold.
func testArchive(t *testing.T, dir string) {
	report, err := verify.Run(t.Context(), dir, verify.Options{})
	must(t, err)
	// A fault in the newest segment makes the rest of it count as unfinished, and only a note says so.
	if !report.OK() || len(report.Partitions) != 2 || len(report.Notes) > 0 {
		t.Errorf("got %+v, want two partitions without a problem or a note", *report)
	}
}

// testBackup restores the backup into a new cluster, first alone and then with the archive's changes.
func testBackup(t *testing.T, dir string, want []exchange) {
	root, err := testkit.Root()
	must(t, err)
	withCluster(t, t.TempDir(), "new", func(node local.Addresses) {
		restore := func(args ...string) {
			cmd := exec.CommandContext(t.Context(), "go", "run", "./cli/restore",
				"-lookup", node.GRPC, "-data", filepath.Join(dir, "backup"), "-qps", "0")
			cmd.Dir, cmd.Args = root, append(cmd.Args, args...)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("restore %q: %v\n%s", args, err, out)
			}
		}
		restore()
		repeat(t, node, 0, slices.DeleteFunc(slices.Clone(want), func(e exchange) bool {
			return e.command[0] != "FCALL" && !strings.Contains(fmt.Sprint(e.command), ":early:")
		}))
		must(t, connect(t, node, 0, 2).FlushDB(t.Context()).Err())
		restore("--to", "latest", "--archive", filepath.Join(dir, "archive"))
		repeat(t, node, 0, want)
	})
}
