package rocks

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
)

const scanned = 200_000

func number(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }

// openTables opens a database with several table files on one level and the keys 0 to scanned-1. It
// returns the files in key order.
func openTables(t *testing.T, options Options) (*Engine, []grocksdb.LiveFileMetadata) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "db")
	e := openScanned(t, dir, Options{})
	random := rand.NewChaCha8([32]byte{1})
	value := make([]byte, 256)
	var b engine.Batch
	for i := range scanned {
		_, _ = random.Read(value)
		b.Put(number(i), value)
		if b.Count() == 1000 {
			if err := e.Write(&b); err != nil {
				t.Fatal(err)
			}
			b.Reset()
		}
	}
	if err := e.Flush(); err != nil {
		t.Fatal(err)
	}
	e.db.CompactRange(grocksdb.Range{})
	files := e.db.GetLiveFilesMetaData()
	slices.SortFunc(files, func(a, b grocksdb.LiveFileMetadata) int { return slices.Compare(a.SmallestKey, b.SmallestKey) })
	if len(files) < 3 {
		t.Fatalf("%d table files", len(files))
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return openScanned(t, dir, options), files
}

func openScanned(t *testing.T, dir string, options Options) *Engine {
	t.Helper()
	s := NewShared(SharedOptions{})
	e, err := Open(dir, s, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = e.Close(), s.Close() })
	return e
}

// scan counts the keys, starting from either end. After the thousandth key it calls during, unless
// that is nil.
func scan(t *testing.T, e *Engine, backward bool, during func()) (keys int, err error) {
	t.Helper()
	it, err := e.NewIterator(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	first, next := it.First, it.Next
	if backward {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		if keys++; keys == 1000 && during != nil {
			during()
		}
	}
	return keys, it.Err()
}

// TestScanOverDamage damages a block of the second table file. RocksDB before 8.7 ended a forward
// scan before that file without an error.
//
//zankv:test system
func TestScanOverDamage(t *testing.T) {
	e, files := openTables(t, Options{})
	f, err := os.OpenFile(filepath.Join(e.dir, files[1].Name), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("damage"), 100); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	for _, backward := range []bool{false, true} {
		if keys, err := scan(t, e, backward, nil); !errors.Is(err, engine.ErrCorrupt) {
			t.Errorf("backward %t: %d of %d keys, got %v, want %v", backward, keys, scanned, err, engine.ErrCorrupt)
		}
	}
	it, err := e.NewIterator(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	it.First()
	if keys := it.Skip(scanned, nil); it.Valid() || !errors.Is(it.Err(), engine.ErrCorrupt) {
		t.Errorf("skip: passed over %d of %d keys, got %v, want %v", keys, scanned, it.Err(), engine.ErrCorrupt)
	}
}

// TestScanWithoutDescriptors exhausts the process's file descriptors during a scan that still has
// to open table files.
//
//zankv:test system
func TestScanWithoutDescriptors(t *testing.T) {
	e, _ := openTables(t, Options{OpenFiles: 20})
	var old syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old) }()
	keys, err := scan(t, e, false, func() {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: old.Max}); err != nil {
			t.Fatal(err)
		}
	})
	if err == nil {
		t.Errorf("without free descriptors: %d of %d keys, without an error", keys, scanned)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	if keys, err := scan(t, e, false, nil); err != nil || keys != scanned {
		t.Errorf("with them again: %d of %d keys, %v", keys, scanned, err)
	}
}
