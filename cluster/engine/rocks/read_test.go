package rocks

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/enginetest"
	"github.com/zankv/zankv/cluster/memory"
)

func TestCacher(t *testing.T) {
	dir := t.TempDir()
	enginetest.RunCacher(t, func() engine.Engine {
		return Slow(openWithin(t, sharedWithin(t, SharedOptions{}), dir))
	})
}

// Older releases of RocksDB return an empty value for a file that isn't open.
func TestClosedFilesMiss(t *testing.T) {
	e, _ := openTables(t, Options{OpenFiles: 20})
	for i := 0; i < scanned; i += scanned / 20 {
		got, ok, err := e.Cached().Get(nil, number(i))
		if _, missed := errors.AsType[*engine.Miss](err); !missed {
			t.Errorf("row %d: got %q, %t, %v", i, got, ok, err)
		}
	}
}

func TestOnlyLargeRowsPassTheGateOnASlowDisk(t *testing.T) {
	s := sharedWithin(t, SharedOptions{ReadsAtOnce: 1, BlockCacheBytes: 1 << 30})
	e, large := openWithin(t, s, t.TempDir()), bytes.Repeat([]byte("l"), largeRead+1)
	var b engine.Batch
	b.Put([]byte("large"), large)
	b.Put([]byte("small"), []byte("s"))
	if err := errors.Join(Slow(e).Write(&b), e.Flush()); err != nil || s.largeRows.Swap(0) <= 0 {
		t.Fatalf("the large write wasn't noted: %v", err)
	}
	for _, from := range []string{"the disk", "the cache"} {
		s.reads.enter()
		if got, _, err := e.Get(nil, []byte("small")); string(got) != "s" {
			t.Errorf("from %s: %q, %v", from, got, err)
		}
		read := make(chan []byte, 1)
		go func() {
			got, _, _ := e.Get(nil, []byte("large"))
			read <- got
		}()
		for s.reads.present.Load() < 2 && len(read) == 0 {
			runtime.Gosched()
		}
		early := len(read) > 0
		if s.reads.leave(); !bytes.Equal(<-read, large) || early {
			t.Errorf("from %s: the large row is wrong, or has passed a full gate (%t)", from, early)
		}
	}
}

func TestSlowDiskIsRecognised(t *testing.T) {
	s, now := new(Shared), time.Now()
	l := &s.latency
	misses := func(n int, waited time.Duration, want bool) {
		t.Helper()
		for range n {
			l.noteMiss(1, waited, waited)
		}
		if l.slow.Load() != want {
			t.Errorf("after %d misses of %v: slow is %t", n, waited, !want)
		}
	}
	misses(1, time.Second, false)
	if l.sample() != 1 {
		t.Error("a wait doesn't have all reads timed")
	}
	for range 2 * recentTicks {
		misses(10_000, 2*time.Millisecond, true)
		now = now.Add(time.Second)
		l.tick(now)
	}
	if stats := s.ReadStats(); stats.Waiting != 20 || stats.Latency != 2*time.Millisecond {
		t.Errorf("%+v", stats)
	}
	l.tick(now.Add(time.Second))
	misses(0, 0, false)
	misses(1, time.Millisecond, true)
	misses(100, 0, true)
	misses(1000, 0, false)
	if l.sample() != 0 {
		t.Error("all reads from the page cache are timed")
	}
}

func TestLongGetHasTheNextReadsTimed(t *testing.T) {
	var l latency
	for _, c := range []struct {
		took time.Duration
		want int
	}{{longGet / 2, 4}, {time.Millisecond, sampleEvery + 3}, {0, 4}} {
		l.noteGet(c.took)
		timed := 0
		for range 4 * sampleEvery {
			if l.sample() > 0 {
				timed++
			}
		}
		if timed != c.want || l.slow.Load() {
			t.Errorf("after a get of %v: %d reads are timed, want %d; slow is %t", c.took, timed, c.want, l.slow.Load())
		}
	}
}

func TestMissesFitTheMemory(t *testing.T) {
	for _, c := range []struct{ gib, descriptors, valueMiB, want int }{
		{1, 8192, 32, 8}, {4, 8192, 32, 32}, {64, 8192, 32, 128},
		{1, 8192, 1, 128}, {1, 8192, 256, 4}, {64, 128, 32, 32},
	} {
		o := Within(memory.Parts{Limit: memory.Limit{Bytes: int64(c.gib) << 30}}, c.descriptors, c.valueMiB<<20)
		if o.MissesAtOnce != c.want || o.MissesAtOnce+o.OpenFiles != c.descriptors {
			t.Errorf("%+v: %d misses, %d files", c, o.MissesAtOnce, o.OpenFiles)
		}
	}
}

func TestDatabasesShareOpenFiles(t *testing.T) {
	s, dir := sharedWithin(t, SharedOptions{OpenFiles: 100}), t.TempDir()
	for i := range ownFiles + 60 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".sst")), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	first := &Engine{dir: dir}
	got := []int{s.allowFiles(first), s.allowFiles(&Engine{dir: dir}), s.allowFiles(&Engine{dir: dir})}
	if !slices.Equal(got, []int{356, 296, 256}) || s.acquire() != nil {
		t.Errorf("three large databases get %d", got)
	}
	s.release(first)
	e := openWithin(t, s, t.TempDir())
	e.setFileBytes(fileBytes(30 << 30))
	names, _ := filepath.Glob(filepath.Join(e.dir, "OPTIONS-*"))
	options, err := os.ReadFile(slices.Max(names))
	for _, want := range []string{"max_open_files=316\n", "target_file_size_base=134217728\n"} {
		if !bytes.Contains(options, []byte(want)) {
			t.Errorf("RocksDB's options lack %q: %v", want, err)
		}
	}
}

func TestPackPassesOverFilesWithoutItsGroup(t *testing.T) {
	s := sharedWithin(t, SharedOptions{})
	e := openWithin(t, s, t.TempDir())
	putOne(t, e, "\x11a\x00\x01field", "")
	putOne(t, e, "\x11c\x00\x01field", "")
	check(t, e.Flush())
	snap := Slow(e).NewSnapshot()
	defer snap.Close()
	for want, group := range []string{"\x11b\x00\x01", "\x11c\x00\x01"} {
		before := s.ReadStats().Misses
		_, _, err := engine.Pack(snap, nil, []byte(group))
		if got := s.ReadStats().Misses - before; err != nil || got != uint64(want) {
			t.Errorf("%q: %d misses, %v", group, got, err)
		}
	}
}

func TestReadsSkipTheCachesWhileMostMiss(t *testing.T) {
	e, _ := openTables(t, Options{})
	Slow(e)
	read := func(rows int) (misses uint64) {
		before := e.shared.ReadStats().Misses
		for i := range rows {
			if _, ok, err := e.Get(nil, number(i*(scanned/20))); !ok {
				t.Fatalf("row %d: %v", i, err)
			}
		}
		return e.shared.ReadStats().Misses - before
	}
	if misses := read(20); misses != 20 || !e.getOdds.likely() {
		t.Errorf("%d misses, and the next isn't expected", misses)
	}
	e.shared.misses.present.Add(usualMisses)
	read(1) // would wait for ever without a look into the caches
	e.shared.misses.present.Add(-usualMisses)
	if misses := read(20); misses != 0 || e.getOdds.likely() {
		t.Errorf("cached rows count as %d misses, or further ones are expected", misses)
	}
}
