package rocks_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/enginetest"
	"github.com/zankv/zankv/cluster/engine/rocks"
)

// shared returns resources that are closed at the end of the test, after its engines.
func shared(t testing.TB, options rocks.SharedOptions) *rocks.Shared {
	t.Helper()
	s := rocks.NewShared(options)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

const smallMemtable = 64 << 10

// crash copies the directory as it is. The memtables are lost, as in a crash.
func crash(t testing.TB, _ engine.Engine, dir, to string, _ *rand.Rand) {
	t.Helper()
	for {
		whole, err := copyFiles(dir, to)
		if err != nil {
			t.Fatal(err)
		}
		if whole {
			return
		}
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
	}
}

//zankv:test system
func TestConformance(t *testing.T) {
	conform(t, 0, func(e *rocks.Engine) engine.Engine { return e })
}

//zankv:test system
func TestConformanceWhileGathering(t *testing.T) {
	conform(t, 0, func(e *rocks.Engine) engine.Engine { return rocks.Gathering{Engine: e} })
}

//zankv:test system
func TestConformanceDuringABulkLoad(t *testing.T) {
	conform(t, 0, func(e *rocks.Engine) engine.Engine { return rocks.Loading{Engine: e} })
	conform(t, 1, func(e *rocks.Engine) engine.Engine { return rocks.Loading{Engine: e, Slowly: true} })
}

// The smaller cache keeps no block.
//
//zankv:test system
func TestConformanceOnASlowDisk(t *testing.T) {
	conform(t, 64<<10, rocks.Slow)
	conform(t, 1, rocks.Slow)
}

func conform(t *testing.T, cacheBytes uint64, as func(*rocks.Engine) engine.Engine) {
	s := shared(t, rocks.SharedOptions{BlockCacheBytes: cacheBytes})
	enginetest.Run(t, enginetest.Target{
		Open: func(t testing.TB, dir string) engine.Engine {
			t.Helper()
			e, err := rocks.Open(dir, s, rocks.Options{MemtableBytes: smallMemtable})
			if err != nil {
				t.Fatal(err)
			}
			return as(e)
		},
		Crash:          crash,
		SmallMemtables: smallMemtable,
	})
}

// copyFiles copies the manifest and links the table files, which never change. RocksDB deletes a
// table only after it has updated the manifest. So if the manifest is unchanged after the copy, all
// tables that it names were linked.
func copyFiles(dir, to string) (whole bool, err error) {
	if err := os.Mkdir(to, 0o755); err != nil {
		return false, err
	}
	before, err := readAll(dir, "CURRENT", "MANIFEST-*")
	if err != nil {
		return false, err
	}
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	if err != nil {
		return false, err
	}
	for _, from := range tables {
		err := os.Link(from, filepath.Join(to, filepath.Base(from)))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
	}
	after, err := readAll(dir, "CURRENT", "MANIFEST-*")
	if err != nil || !maps.Equal(before, after) {
		return false, err
	}
	for name, data := range after {
		if err := os.WriteFile(filepath.Join(to, name), []byte(data), 0o644); err != nil {
			return false, err
		}
	}
	return true, nil
}

// readAll returns the contents of dir's files that match a pattern, by name.
func readAll(dir string, patterns ...string) (map[string]string, error) {
	contents := map[string]string{}
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			data, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			contents[filepath.Base(path)] = string(data)
		}
	}
	return contents, nil
}

// A sweep reads the same as other iterators, and leaves the block cache as it is.
func TestSweepSparesTheCache(t *testing.T) {
	const rows, size = 4000, 1 << 10
	s := shared(t, rocks.SharedOptions{})
	e, err := rocks.Open(t.TempDir(), s, rocks.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	var b engine.Batch
	for i := range rows {
		b.Put([]byte{byte(i >> 8), byte(i)}, make([]byte, size))
	}
	if err := errors.Join(e.Write(&b), e.Flush()); err != nil {
		t.Fatal(err)
	}
	for _, sweep := range []bool{true, false} {
		snap, before := e.NewSnapshot(), s.BlockCacheBytes()
		if sweep {
			snap.(engine.Sweeper).Sweep()
		}
		it, err := snap.NewIterator(nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		it.First()
		n := it.Skip(rows+1, nil)
		it.Close()
		snap.Close()
		if filled := s.BlockCacheBytes() > before+rows*size/2; n != rows || filled == sweep {
			t.Errorf("sweep %v: %d rows; the cache grew from %d to %d bytes", sweep, n, before, s.BlockCacheBytes())
		}
	}
}
