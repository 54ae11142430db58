package wal

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// killed returns a log with a bound. Its process was killed after it had acknowledged the entries 1
// to last.
func killed(t *testing.T, last uint64) Options {
	t.Helper()
	dir := t.TempDir()
	o := testOptions(filepath.Join(dir, "wal"))
	o.Bound, o.SegmentBytes = filepath.Join(dir, "wal.bound"), 16<<10
	l := mustOpen(t, o)
	for i := uint64(1); i <= last; i++ {
		mustAppend(t, l, Update{Group: 1, Entries: ents(1, i, i+1, 500), HardState: hard(1, 1, i-1), MustSync: true})
	}
	o = copyLog(t, o)
	mustClose(t, l)
	return o
}

// copyLog copies a log together with its bound.
func copyLog(t *testing.T, o Options) Options {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy")
	copyDir(t, filepath.Dir(o.Dir), dir)
	o.Dir, o.Bound = filepath.Join(dir, "wal"), filepath.Join(dir, "wal.bound")
	return o
}

// copyDir copies a folder. It begins again if an open log renames a spare segment meanwhile.
func copyDir(t *testing.T, from, to string) {
	t.Helper()
	err := os.CopyFS(to, os.DirFS(from))
	for again := 0; errors.Is(err, fs.ErrNotExist) && again < 10; again++ {
		if err = os.RemoveAll(to); err == nil {
			err = os.CopyFS(to, os.DirFS(from))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func segmentFiles(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*"+segmentSuffix))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// contents returns the content of each file under a folder, except the lock file.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		out[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	delete(out, filepath.Join(dir, "wal", lockName))
	return out
}

// TestLostFramesAreRefused removes each part of an acknowledged log. Open must refuse it and change
// nothing.
func TestLostFramesAreRefused(t *testing.T) {
	whole, other := killed(t, 90), killed(t, 95)
	tests := map[string]struct {
		damage func(t *testing.T, o Options)
		names  string // what the error must name
	}{
		"the folder is gone": {func(t *testing.T, o Options) {
			if err := os.RemoveAll(o.Dir); err != nil {
				t.Fatal(err)
			}
		}, "wal"},
		"the folder is empty": {func(t *testing.T, o Options) {
			for _, f := range segmentFiles(t, o.Dir) {
				if err := os.Remove(f); err != nil {
					t.Fatal(err)
				}
			}
		}, "wal"},
		"the first segment is gone": {func(t *testing.T, o Options) {
			if err := os.Remove(segmentName(o.Dir, 1)); err != nil {
				t.Fatal(err)
			}
		}, "0000000000000001.wal"},
		"the last segment with frames is gone, and the prepared one": {func(t *testing.T, o Options) {
			for _, f := range segmentFiles(t, o.Dir) {
				if f > segmentName(o.Dir, 2) {
					if err := os.Remove(f); err != nil {
						t.Fatal(err)
					}
				}
			}
		}, "0000000000000002.wal"},
		"the last frame is cut off":           {func(t *testing.T, o Options) { cutTail(t, o, 1) }, ".wal"},
		"half of the last segment is cut off": {func(t *testing.T, o Options) { cutTail(t, o, 8) }, ".wal"},
		"it is another log": {func(t *testing.T, o Options) {
			if err := os.RemoveAll(o.Dir); err != nil {
				t.Fatal(err)
			}
			copyDir(t, other.Dir, o.Dir)
		}, "another log"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			o := copyLog(t, whole)
			test.damage(t, o)
			before := contents(t, filepath.Dir(o.Dir))
			_, err := Open(o)
			if !errors.Is(err, ErrLost) || !strings.Contains(err.Error(), test.names) || !strings.Contains(err.Error(), o.Bound) {
				t.Fatalf("Open: %v, want ErrLost that names %s and the bound", err, test.names)
			}
			after := contents(t, filepath.Dir(o.Dir))
			for f, content := range before {
				if after[f] != content {
					t.Errorf("%s was changed", f)
				}
			}
			if len(after) != len(before) {
				t.Errorf("%d files, %d before", len(after), len(before))
			}
		})
	}
}

// cutTail removes the last n frames of the log. It cuts in the middle of the first of them.
func cutTail(t *testing.T, o Options, n int) {
	t.Helper()
	files := segmentFiles(t, o.Dir)
	for i := len(files) - 1; i >= 0; i-- {
		b, err := os.ReadFile(files[i])
		if err != nil {
			t.Fatal(err)
		}
		var ends []int64
		for off := int64(segmentHeaderSize); off+frameHeaderSize < int64(len(b)); {
			h, ok := decodeFrameHeader(b[off:], off)
			if !ok {
				break
			}
			ends = append(ends, off)
			off += frameSize(int(h.length))
		}
		if len(ends) == 0 {
			continue // a prepared segment, still empty
		}
		if err := os.Truncate(files[i], ends[len(ends)-n]+100); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatal("no frames")
}

// TestBoundLetsWholeLogsOpen opens logs that lost nothing: after a kill, after Close, without a
// bound, and after segments were dropped.
func TestBoundLetsWholeLogsOpen(t *testing.T) {
	o := killed(t, 90)
	l := mustOpen(t, o)
	if last := l.Group(1).LastIndex(); last != 90 {
		t.Fatalf("last index %d, want 90", last)
	}
	for i := uint64(91); i < 300; i++ {
		mustAppend(t, l, Update{Group: 1, Entries: ents(1, i, i+1, 500), HardState: hard(1, 1, i-1), MustSync: true})
		if err := l.Group(1).Truncate(i - 10); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, l)
	if first := segmentFiles(t, o.Dir)[0]; first == segmentName(o.Dir, 1) {
		t.Fatal("no segment was dropped")
	}
	l = mustOpen(t, o)
	mustClose(t, l)
	if err := os.Remove(o.Bound); err != nil {
		t.Fatal(err)
	}
	mustClose(t, mustOpen(t, o))
	if err := os.RemoveAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(o); !errors.Is(err, ErrLost) {
		t.Fatalf("Open: %v, want ErrLost: the folder without a bound had got one", err)
	}
}

// TestOlderCopyThatWasWrittenOn opens an older copy of the log that has gone its own way. Its
// frames have the same numbers but another life.
func TestOlderCopyThatWasWrittenOn(t *testing.T) {
	o := killed(t, 5)
	copyOf := filepath.Join(t.TempDir(), "copy")
	copyDir(t, o.Dir, copyOf)
	write := func(o Options) {
		l := mustOpen(t, o)
		for i := uint64(6); i < 12; i++ {
			mustAppend(t, l, Update{Group: 1, Entries: ents(1, i, i+1, 50), MustSync: true})
		}
		mustClose(t, l)
	}
	write(o)
	other := o
	other.Dir, other.Bound = copyOf, ""
	write(other)
	o.Dir = copyOf
	if _, err := Open(o); !errors.Is(err, ErrLost) {
		t.Fatalf("Open: %v, want ErrLost", err)
	}
}

func TestDamagedBound(t *testing.T) {
	o := killed(t, 3)
	content, err := os.ReadFile(o.Bound)
	if err != nil {
		t.Fatal(err)
	}
	for at := range content {
		damaged := append([]byte(nil), content...)
		damaged[at] ^= 0x41
		if err := os.WriteFile(o.Bound, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(o); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), o.Bound) {
			t.Fatalf("byte %d changed: %v, want an error that names %s", at, err, o.Bound)
		}
	}
}

// TestRestartAfterFailedSync restarts the process after a failed sync. Linux has marked the pages
// clean, so they can be read but no later sync writes them. Open must write them again, so that
// entries acknowledged on top of them survive a power failure.
func TestRestartAfterFailedSync(t *testing.T) {
	for _, name := range []string{"", "/wal.bound"} {
		fs := newCrashFS()
		o := testOptions("/wal")
		o.FS, o.Bound, o.SegmentBytes = fs, name, 1<<20
		put := func(l *Log, i uint64, n int) error {
			return l.Append([]Update{{Group: 1, MustSync: true, Entries: []raftpb.Entry{{Term: 1, Index: i, Data: make([]byte, n)}}}})
		}
		l := mustOpen(t, o)
		for i := uint64(1); i <= 3; i++ {
			if err := put(l, i, 100); err != nil {
				t.Fatal(err)
			}
		}
		active := fs.node(l.writer.active.name)
		fs.mu.Lock()
		fs.lose = active
		fs.mu.Unlock()
		if err := put(l, 4, 20000); !errors.Is(err, ErrPoisoned) {
			t.Fatalf("append with a failing sync: %v, want ErrPoisoned", err)
		}
		_ = l.Close()
		l = mustOpen(t, o) // the process starts again, with the same page cache
		if err := put(l, 5, 100); err != nil {
			t.Fatal(err)
		}
		mustClose(t, l)
		for seed := range testkit.Seeds(t, 20) {
			o.FS = fs.crash(rand.New(rand.NewPCG(seed, 0)))
			l := mustOpen(t, o)
			if last := l.Group(1).LastIndex(); last != 5 {
				t.Errorf("after a power failure the log ends with entry %d; 5 was acknowledged", last)
			}
			mustClose(t, l)
		}
	}
}

// TestSegmentsWaitForTheBound fails the first write and the first sync of a new oldest segment. The
// bound must not take it for recorded before a later call has succeeded.
func TestSegmentsWaitForTheBound(t *testing.T) {
	for failing := 1; failing <= 2; failing++ {
		fs := newCrashFS()
		var b bound
		if err := b.create(fs, "/wal.bound", boundValue{oldest: 1}); err != nil {
			t.Fatal(err)
		}
		fs.failAt = fs.ops + failing
		for call := range 2 {
			if err := b.setOldest(2); (err != nil) != (call == 0) {
				t.Fatalf("operation %d fails, call %d: %v", failing, call, err)
			}
		}
		v, err := readBound(fs.crash(rand.New(rand.NewPCG(1, 1))), "/wal.bound")
		if err != nil || v.oldest != 2 {
			t.Errorf("operation %d failed: after a crash the bound names segment %d, %v, want 2", failing, v.oldest, err)
		}
	}
}

// BenchmarkBound measures how much the bound's write adds to an append. Logs with and without a
// bound take turns, so that other load on the disk affects both.
func BenchmarkBound(b *testing.B) {
	names := [2]string{"", "wal.bound"}
	var logs [2]*Log
	var took [2][]time.Duration
	for i, name := range names {
		dir := b.TempDir()
		o := testOptions(filepath.Join(dir, "wal"))
		o.SegmentBytes = 64 << 20
		if name != "" {
			o.Bound = filepath.Join(dir, name)
		}
		logs[i] = mustOpen(b, o)
		defer mustClose(b, logs[i])
	}
	for n := range b.N {
		for i, l := range logs {
			began := time.Now()
			mustAppend(b, l, Update{Group: 1, Entries: ents(1, uint64(n+1), uint64(n+2), 128), MustSync: true})
			took[i] = append(took[i], time.Since(began))
		}
	}
	for i, unit := range []string{"without-ns/op", "with-ns/op"} {
		slices.Sort(took[i])
		b.ReportMetric(float64(took[i][len(took[i])/2]), unit)
	}
}
