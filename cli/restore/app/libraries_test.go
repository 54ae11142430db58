package app

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// restore --to gives the libraries of that moment, even those of a time when the archive was paused.
func TestLibrariesAtMoment(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s, target := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 1)
		ctx := pairtest.Context(t)
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		load := func(name string, version int) {
			code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)", name, version)
			must(s.Client.FunctionLoadReplace(ctx, code).Result())
		}
		client, err := admin.Dial([]string{s.GRPC})
		must(nil, err)
		defer client.Close()
		folder, data := t.TempDir(), t.TempDir()
		spec := changefeed.Spec{
			ID: "archive", Namespace: "default", SinkURI: "file://" + folder, From: "earliest",
			Heartbeat: changefeed.Duration(changefeed.MinHeartbeat),
		}
		spec.SetDefaults()
		must(client.Create(ctx, spec))
		pairtest.MustSet(t, s, "k", "v")
		load("kept", 1)
		load("gone", 1)
		save(t, s, data, 0, &backupfmt.Archive{URI: spec.SinkURI, Changefeed: spec.ID})
		current := t.TempDir() // save doesn't look for databases, like an earlier release
		_, run := allDatabases(t, s, current, spec.SinkURI)
		must(nil, run(ctx))
		moments := []time.Time{restoretest.Between(t)}
		must(client.Pause(ctx, spec.ID))
		load("kept", 2)
		load("added", 1)
		must(s.Client.FunctionDelete(ctx, "gone").Result())
		moments = append(moments, restoretest.Between(t))
		load("kept", 3)
		must(client.Resume(ctx, spec.ID))
		moments = append(moments, restoretest.Between(t))
		must(s.Client.FunctionFlush(ctx).Result())
		moments = append(moments, restoretest.Between(t))

		restore := func(at time.Time, want int) (libraries, stderr string) {
			testkit.Await(t, "the archive to reach the moment", func() error {
				must(target.Client.FunctionFlush(ctx).Result())
				var code int
				code, _, stderr = command(t, "-lookup", target.GRPC, "-data", data, "--to", at.Format(time.RFC3339Nano))
				if code != want || strings.Contains(stderr, "ends before") {
					return fmt.Errorf("exit %d: %s", code, stderr)
				}
				return nil
			})
			var all []string
			for _, l := range target.Client.FunctionList(ctx, redis.FunctionListQuery{}).Val() {
				all = append(all, fmt.Sprint(l.Name, "=", target.Client.FCall(ctx, l.Name, nil).Val()))
			}
			slices.Sort(all)
			return strings.Join(all, " "), stderr
		}
		for i, want := range []string{"gone=1 kept=1", "added=1 kept=2", "added=1 kept=3", ""} {
			if got, stderr := restore(moments[i], 0); got != want || strings.Contains(stderr, "libraries") {
				t.Errorf("moment %d: %q, want %q: %s", i, got, want, stderr)
			}
		}

		// An earlier release writes the same archive without that folder.
		must(client.Pause(ctx, spec.ID))
		must(nil, os.RemoveAll(filepath.Join(folder, "default-0", ".libraries")))
		const warning = "changes of function libraries since the backup may be missing"
		if got, stderr := restore(moments[1], 0); got != "gone=1 kept=1" || !strings.Contains(stderr, warning) {
			t.Errorf("without the folder: %q: %s", got, stderr)
		}
		data = current
		if got, stderr := restore(moments[1], 1); got != "gone=1 kept=1" || !strings.Contains(stderr, warning) {
			t.Errorf("without the folder, and with a backup of this release: %q: %s", got, stderr)
		}
	})
}
