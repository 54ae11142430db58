package wal

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

const quietGroup, busyGroup = 1, 2

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func filesOf(t *testing.T, o Options, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(o.Dir, pattern))
	must(t, err)
	return names
}

// writeBeside appends a small entry to the quiet group and a large one to the busy group. At the cap, the
// busy group gives up its entries, and the quiet one lets them move.
func writeBeside(t *testing.T, l *Log) error {
	quiet, busy := l.Group(quietGroup), l.Group(busyGroup)
	i := quiet.LastIndex() + 1
	err := l.Append([]Update{
		{Group: quietGroup, Entries: ents(1, i, i+1, 200), HardState: hard(1, 1, i)},
		{Group: busyGroup, Entries: ents(1, i, i+1, 8000), MustSync: true},
	})
	if err != nil {
		return err
	}
	quiet.AllowMove(quiet.Stats().MoveIndex)
	return errors.Join(busy.Truncate(busy.Stats().CapIndex), l.Compact(t.Context()))
}

func cappedOptions(dir string, segments int64) Options {
	o := testOptions(dir)
	o.MaxDiskBytes, o.CacheBytes = segments*o.SegmentBytes, 1
	return o
}

// TestQuietGroupOutlivesItsSegments writes twelve times the cap, while a reader goes through the quiet group.
//
//zankv:test system
func TestQuietGroupOutlivesItsSegments(t *testing.T) {
	const n = 800
	o, began := cappedOptions(t.TempDir(), 8), time.Unix(1e9, 0)
	now := began
	o.Now = func() time.Time { return now }
	l := mustOpen(t, o)
	var reader sync.WaitGroup
	for i := range uint64(n) {
		must(t, writeBeside(t, l))
		now = now.Add(time.Second)
		if s := l.Stats(); s.DiskBytes > o.MaxDiskBytes+2*o.SegmentBytes {
			t.Fatalf("after %d appends: %+v", i, s)
		}
		reader.Go(func() {
			got, err := l.Group(quietGroup).Entries(1, i+2, noLimit)
			if err := errors.Join(err, sameEntries(got, ents(1, 1, i+2, 200))); err != nil {
				t.Error(err)
			}
		})
	}
	reader.Wait()
	mustClose(t, l)
	l = mustOpen(t, o)
	defer mustClose(t, l)
	must(t, l.Compact(t.Context()))
	g := l.Group(quietGroup)
	wantEntries(t, readAll(t, g, 1), ents(1, 1, n+1, 200))
	if s, files := g.Stats(), filesOf(t, o, "*.side"); !s.Oldest.Equal(began) || len(files) > 12 {
		t.Errorf("%+v in %d side files; want the first entry's time, and merged files", s, len(files))
	}
	must(t, g.Truncate(n))
	must(t, l.Compact(t.Context()))
	if left := filesOf(t, o, "*.side*"); len(left) > 0 || l.Stats().SideBytes != 0 {
		t.Errorf("after the truncation: %v, %+v", left, l.Stats())
	}
}

func TestSparseSegmentsAreFreedBelowTheCap(t *testing.T) {
	l := mustOpen(t, testOptions(t.TempDir()))
	defer mustClose(t, l)
	for i := range uint64(200) {
		must(t, writeBeside(t, l))
		must(t, l.Group(busyGroup).Truncate(i))
	}
	if s := l.Stats(); s.Segments > sparseSegments+1 {
		t.Errorf("%+v", s)
	}
	wantEntries(t, readAll(t, l.Group(quietGroup), 1), ents(1, 1, 201, 200))
}

// TestLostSideFile checks that the log then begins where the group has allowed it to.
func TestLostSideFile(t *testing.T) {
	o := cappedOptions(t.TempDir(), 4)
	l := mustOpen(t, o)
	for range 100 {
		l.Group(quietGroup).AllowMove(l.Group(quietGroup).LastIndex() / 10 * 10)
		must(t, writeBeside(t, l))
	}
	mustClose(t, l)
	must(t, os.Remove(filesOf(t, o, "*.side")[0]))
	l = mustOpen(t, o)
	defer mustClose(t, l)
	first := l.Group(quietGroup).FirstIndex()
	if first < 81 || first%10 != 1 {
		t.Errorf("the log begins with %d, want one after the last allowed index", first)
	}
	wantEntries(t, readAll(t, l.Group(quietGroup), first), ents(1, first, 101, 200))
}

// TestCompactFailsAtEveryIO cuts the power after each operation of several compactions.
func TestCompactFailsAtEveryIO(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	for n := 1; ; n++ {
		fs, o := newCrashFS(), cappedOptions("/wal", 2)
		o.FS = fs
		l := mustOpen(t, o)
		fs.mu.Lock()
		fs.failAt = fs.ops + n
		fs.mu.Unlock()
		acknowledged := uint64(0)
		for acknowledged < 40 && writeBeside(t, l) == nil {
			acknowledged++
		}
		o.FS = fs.crash(rng)
		_ = l.Close()
		after := mustOpen(t, o)
		wantEntries(t, readAll(t, after.Group(quietGroup), 1)[:acknowledged], ents(1, 1, acknowledged+1, 200))
		mustClose(t, after)
		if fs.failed == "" {
			return
		}
	}
}
