package bench

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

func bulkOptions(t *testing.T, sections ...string) Options {
	bin, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	return Options{
		Zankv: bin.Zankv, ZankvCDC: bin.CDC, RedisServer: "redis-server", Dir: t.TempDir(), Only: sections,
		Rounds: 1, Each: 20 * time.Millisecond, Keys: 500, Progress: io.Discard,
	}
}

// Each path runs with both builds, and each row compares them.
func TestRunBulk(t *testing.T) {
	t.Parallel()
	o := bulkOptions(t, "bulk-hashes", "bulk-clients")
	o.Base = filepath.Dir(o.Zankv)
	rep, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range rep.Lines {
		if l.Section != diskName && l.Over != strings.Replace(l.Of, ".ours.", ".base.", 1) {
			t.Errorf("%s: %s is compared with %q", l.What, l.Of, l.Over)
		}
	}
	for _, path := range Paths() {
		for _, sample := range []string{"rps", "us"} {
			if got := rep.Samples["bulk-hashes.base."+path+"."+sample]; len(got) != 1 || got[0] <= 0 {
				t.Errorf("%s of %s: %v", sample, path, got)
			}
		}
	}
}

// A tool that fails, or that moves nothing, gets no figure.
func TestBulkWithBrokenTool(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, tool, script, want string }{
		{"restore", "restore", "exit 0", "the target has 0 keys, want 1000"},
		{"sync", "zankv-cdc", "echo out of order; exit 1", "out of order"},
		{"growth", "restore", "", `no path "growth"`},
	} {
		o := bulkOptions(t, "bulk")
		o.Base, o.Paths = t.TempDir(), []string{c.path}
		err := os.WriteFile(filepath.Join(o.Base, c.tool), []byte("#!/bin/sh\n"+c.script), 0o700)
		for _, name := range []string{"zankv", "zankv-cdc", "backup", "restore"} {
			if err == nil && name != c.tool {
				err = os.Symlink(filepath.Join(filepath.Dir(o.Zankv), name), filepath.Join(o.Base, name))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.path, err, c.want)
		}
	}
}

func TestBuildsTakeTurns(t *testing.T) {
	b, got := newBuilds(&Options{Zankv: "new/zankv", Base: "old"}), ""
	for range 3 {
		for _, each := range b.nextOrder() {
			got += filepath.Dir(each.o.binaries().Restore) + " "
		}
	}
	if want := "new old old new new old "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
