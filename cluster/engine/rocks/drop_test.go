package rocks

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/rocks/powercut"
)

const droppedFamily = 0x10

// putFile writes rows into a file of their own in the last level.
func putFile(t *testing.T, e *Engine, from, to int) {
	t.Helper()
	var b engine.Batch
	value, noise := make([]byte, 1000), rand.NewChaCha8([32]byte{byte(from)})
	for row := from; row < to; row++ {
		_, _ = noise.Read(value)
		b.Put(loadedKey(droppedFamily, row), value)
	}
	check(t, e.Write(&b))
	check(t, e.Compact(t.Context(), engine.Range{
		Lower: loadedKey(droppedFamily, from), Upper: loadedKey(droppedFamily, to-1),
	}))
}

// openWithFiles returns a database with so many files of 100 rows each.
func openWithFiles(t *testing.T, files int) *Engine {
	t.Helper()
	e := openForLoad(t, sharedWithin(t, SharedOptions{}), 0)
	for file := range files {
		putFile(t, e, file*100, (file+1)*100)
	}
	return e
}

// deleteFamily deletes all rows of the files, and writes a state row and one new row.
func deleteFamily(t *testing.T, e *Engine) {
	t.Helper()
	var b engine.Batch
	b.DeleteRange([]byte{droppedFamily}, []byte{droppedFamily + 1})
	b.Put(loadedKey(droppedFamily, 150), nil)
	b.Put(stateKey, []byte("deleted"))
	check(t, e.Write(&b))
}

func awaitDrop(t *testing.T, e *Engine) {
	t.Helper()
	testkit.Eventually(t, "the deletion is finished", func() bool { return !e.Metrics().DeletionPending })
}

func wantRows(t *testing.T, r engine.Reader, want int) {
	t.Helper()
	if rows, err := countFamily(r, droppedFamily); rows != want || err != nil {
		t.Errorf("got %d rows, %v; want %d", rows, err, want)
	}
}

func tableBytes(t *testing.T, e *Engine) (sum int64) {
	t.Helper()
	tables, err := filepath.Glob(filepath.Join(e.dir, "*.sst"))
	check(t, err)
	for _, table := range tables {
		if info, err := os.Stat(table); err == nil { // else it was removed meanwhile
			sum += info.Size()
		}
	}
	return sum
}

func autoCompacts(t *testing.T, e *Engine) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(e.dir, "OPTIONS-*[0-9]"))
	check(t, err)
	if len(files) == 0 {
		t.Fatal("the database has no options file")
	}
	options, err := os.ReadFile(slices.Max(files))
	return err == nil && bytes.Contains(options, []byte("disable_auto_compactions=false"))
}

// The files are damaged first, so a compaction that read them would fail.
func TestDeletedFilesAreDroppedUnread(t *testing.T) {
	e := openWithFiles(t, 5)
	for _, f := range e.db.GetLiveFilesMetaData() {
		check(t, os.WriteFile(filepath.Join(e.dir, f.Name), make([]byte, f.Size), 0o600))
	}
	deleteFamily(t, e)
	awaitDrop(t, e)
	testkit.Eventually(t, "the files are gone", func() bool { return tableBytes(t, e) < 10<<10 })
	wantRows(t, e, 1)
	if err := e.Damage(); err != nil || !autoCompacts(t, e) {
		t.Errorf("damage: %v; compactions go on: %t", err, autoCompacts(t, e))
	}
}

// Files that reach beyond the range stay, and their deleted rows don't come back.
func TestDropKeepsTheEndsOfARange(t *testing.T) {
	e := openWithFiles(t, 5)
	deleteRows(t, e, engine.Range{Lower: loadedKey(droppedFamily, 1), Upper: loadedKey(droppedFamily, 399)})
	awaitDrop(t, e)
	wantRows(t, e, 102)
	testkit.Eventually(t, "two of five files are gone", func() bool { return tableBytes(t, e) < 350<<10 })
}

// A reader from before the deletion keeps all rows. One from after it delays nothing.
func TestDropWaitsForOlderSnapshots(t *testing.T) {
	e := openWithFiles(t, 3)
	older, copied := e.NewSnapshot(), filepath.Join(t.TempDir(), "copy")
	defer older.Close()
	check(t, e.Checkpoint(copied))
	it, err := e.NewIterator([]byte{droppedFamily}, nil)
	check(t, err)
	defer it.Close()
	deleteFamily(t, e)
	newer := e.NewSnapshot()
	defer newer.Close()
	testkit.Eventually(t, "the deletion is flushed", func() bool { return e.filesAt(0) == 1 })
	e.dropper.mu.Lock()
	due := e.dropper.mu.due
	e.dropper.mu.Unlock()
	second := fileDropper{e: e} // takes one step that the test can wait for
	if done, err := second.try(due); done || err != nil || !e.Metrics().DeletionPending {
		t.Errorf("under a snapshot, the drop is done: %t, %v", done, err)
	}
	wantRows(t, older, 300)

	older.Close()
	awaitDrop(t, e)
	if size := e.property("live-sst-files-size"); size > 10<<10 {
		t.Errorf("one row takes %d bytes", size)
	}
	wantRows(t, newer, 1)
	if it.First(); it.Skip(1000, nil) != 300 {
		t.Errorf("an iterator has lost rows: %v", it.Err())
	}
	wantRows(t, openWithin(t, e.shared, copied), 300)
}

// Rows that were written after the deletion stay, although their file lies between two dead ones.
func TestDropKeepsNewerFiles(t *testing.T) {
	e := openForLoad(t, sharedWithin(t, SharedOptions{}), tinyMemtable)
	putFile(t, e, 0, loadedRows)
	putFile(t, e, 9*loadedRows, 10*loadedRows)
	older := e.NewSnapshot()
	defer older.Close()
	deleteRows(t, e, engine.Range{Lower: loadedKey(droppedFamily, 0), Upper: loadedKey(droppedFamily, loadedRows)})
	check(t, e.Flush()) // a file with both deletions would cover the gap, and keep the new rows in level 0
	deleteRows(t, e, engine.Range{Lower: loadedKey(droppedFamily, 9*loadedRows), Upper: []byte{droppedFamily + 1}})
	check(t, errors.Join(e.Write(loadBatch(4)), e.Flush()))
	if files := e.filesAt(levelCount - 1); files < 3 {
		t.Fatalf("the last level has %d files, so none with the new rows", files)
	}
	older.Close()
	awaitDrop(t, e)
	wantRows(t, e, loadedRows)
}

// A backup may last for hours. A store that takes writes meanwhile gets its compactions back.
func TestDropYieldsToWrites(t *testing.T) {
	e := openWithFiles(t, 1)
	older := e.NewSnapshot()
	defer older.Close()
	deleteFamily(t, e)
	testkit.Eventually(t, "compactions pause", func() bool { return e.filesAt(0) == 1 })
	for n := range usualFiles - 1 {
		putOne(t, e, string(stateKey), strconv.Itoa(n))
		check(t, e.Flush())
	}
	testkit.Eventually(t, "level 0 is compacted", func() bool { return e.filesAt(0) < 4 })
	wantRows(t, older, 100)
	older.Close()
	awaitDrop(t, e)
	wantRows(t, e, 1)
}

// A seek in the memtable would walk over all rows that the deletion covers there.
func TestRangeDeleteIsFlushed(t *testing.T) {
	e := openWithFiles(t, 0)
	putOne(t, e, string(loadedKey(droppedFamily, 1)), "v")
	deleteFamily(t, e)
	awaitDrop(t, e)
	if rows := e.property("num-entries-active-mem-table") + e.property("num-entries-imm-mem-tables"); rows > 0 {
		t.Errorf("the memtables have %d rows", rows)
	}
}

// Each loss of power leaves all rows and no state, or the deletion's state and only its row.
func TestPowerCutsDuringADrop(t *testing.T) {
	e := openWithFiles(t, 3)
	cuts := map[string]powercut.Image{}
	check(t, powercut.Watch(e.dir, func() {
		deleteFamily(t, e)
		awaitDrop(t, e)
		check(t, e.Close())
	}, func(m powercut.Image) {
		name := ""
		for _, file := range slices.Sorted(maps.Keys(m)) {
			if !strings.HasPrefix(file, "OPTIONS") {
				name += fmt.Sprintln(file, len(m[file]))
			}
		}
		cuts[name] = m
	}))
	met := map[bool]bool{}
	for name, image := range cuts {
		dir := filepath.Join(t.TempDir(), "left")
		check(t, image.Write(dir))
		left := openWithin(t, e.shared, dir)
		_, deleted, err := left.Get(nil, stateKey)
		rows, counted := countFamily(left, droppedFamily)
		if err = errors.Join(err, counted, left.Close()); err != nil || deleted && rows != 1 || !deleted && rows != 300 {
			t.Errorf("deleted: %t, with %d rows, %v; the files:\n%s", deleted, rows, err, name)
		}
		met[deleted] = true
	}
	if len(met) != 2 {
		t.Errorf("the cuts have met only the states %v", met)
	}
}

func TestDeadSpans(t *testing.T) {
	// A file is its first key, its last key and its level. A dead one has a star.
	for given, want := range map[string]string{
		"ab6* cd6* ef6*":     "af",
		"ab6* cd6 ef6*":      "ab ef",
		"ab6* cd0 ef6*":      "af",
		"ab0*":               "",
		"ad6* bc5":           "",
		"ad6* ad5":           "",
		"ad6* ae5":           "ad",
		"ab6* cd6* bc5":      "ab cd",
		"bc5* ad6* ef6* gh6": "bc af",
	} {
		var files []grocksdb.LiveFileMetadata
		dead := map[string]bool{}
		for f := range strings.FieldsSeq(given) {
			files = append(files, grocksdb.LiveFileMetadata{
				Name: f, SmallestKey: []byte(f[:1]), LargestKey: []byte(f[1:2]), Level: int(f[2] - '0'),
			})
			dead[f] = strings.HasSuffix(f, "*")
		}
		var got []string
		for _, span := range deadSpans(files, dead) {
			got = append(got, string(span.Start)+string(span.Limit))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", given, got, want)
		}
	}
}
