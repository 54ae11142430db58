package wal

import (
	"bytes"
	"errors"
	"os"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// countingFS counts the bytes that are read.
type countingFS struct {
	FS
	read atomic.Int64
}

type countingFile struct {
	File
	read *atomic.Int64
}

func (c *countingFS) Open(name string) (File, error) {
	f, err := c.FS.Open(name)
	return countingFile{f, &c.read}, err
}

func (f countingFile) ReadAt(b []byte, off int64) (int, error) {
	f.read.Add(int64(len(b)))
	return f.File.ReadAt(b, off)
}

const longEntries = 400

// longLog writes about 50 segments for two groups. The busy group's entries up to settled are settled.
func longLog(t *testing.T, settled uint64) Options {
	o := testOptions(t.TempDir())
	o.SegmentBytes = 512 << 10
	l := mustOpen(t, o)
	for i := uint64(1); i <= longEntries; i++ {
		mustAppend(t, l, Update{Group: quietGroup, Entries: ents(1, i, i+1, 10)},
			Update{Group: busyGroup, Entries: ents(2, i, i+1, 60000), HardState: hard(2, 1, i)})
		l.Group(quietGroup).Settle(i)
		l.Group(busyGroup).Settle(min(i, settled))
	}
	closePrepared(t, l)
	return o
}

// closePrepared closes the log when its next segment exists. Close doesn't wait for that file, and the next Open reads
// it twice, so a count of reads would depend on the scheduler.
func closePrepared(t *testing.T, l *Log) {
	t.Helper()
	testkit.Eventually(t, "the next segment is prepared", func() bool {
		l.keeper.mu.Lock()
		defer l.keeper.mu.Unlock()
		return l.keeper.mu.next != nil
	})
	mustClose(t, l)
}

// segmentsRead opens the log and checks it. It returns how many segments' worth of bytes Open has read.
func segmentsRead(t *testing.T, o Options) int64 {
	t.Helper()
	fs := &countingFS{FS: OS}
	o.FS = fs
	l := mustOpen(t, o)
	defer closePrepared(t, l)
	read := fs.read.Load() / o.SegmentBytes
	must(t, compareGroup(l.Group(busyGroup), modelGroup{hs: hard(2, 1, longEntries), entries: ents(2, 1, longEntries+1, 60000)}))
	return read
}

func TestOpenReadsSummaries(t *testing.T) {
	o := longLog(t, longEntries)
	usual := segmentsRead(t, o)
	if usual > 5 {
		t.Errorf("Open read %d segments", usual)
	}
	foreign := filesOf(t, longLog(t, longEntries), "*.sum")
	for i, name := range filesOf(t, o, "*.sum")[:30] {
		switch i % 3 {
		case 0:
			must(t, os.Remove(name))
		case 1:
			must(t, os.Truncate(name, 100))
		case 2:
			must(t, os.Rename(foreign[i], name))
		}
	}
	if read := segmentsRead(t, o); read < 30 {
		t.Errorf("Open read %d segments, although 30 have no valid summary", read)
	}
	if read := segmentsRead(t, o); read > usual {
		t.Errorf("Open read %d segments again: the summaries weren't rebuilt", read)
	}
}

// damageEntry20 flips a bit in that entry of the busy group, and returns the file's name.
func damageEntry20(t *testing.T, o Options) string {
	name := filesOf(t, o, "*.wal")[2]
	b, err := os.ReadFile(name)
	must(t, err)
	b[bytes.Index(b, []byte("2-20/xxx"))] ^= 1
	must(t, os.WriteFile(name, b, 0o600))
	return name
}

func TestDamageToSettledEntries(t *testing.T) {
	o := longLog(t, longEntries)
	name := damageEntry20(t, o)
	l := mustOpen(t, o)
	defer mustClose(t, l)
	must(t, l.Verify(t.Context(), 1<<40))
	g := l.Group(busyGroup)
	index := g.Stats().DamagedIndex
	if index != 24 || l.Stats().DamagedFile != name || l.Group(quietGroup).Stats().DamagedIndex != 0 {
		t.Fatalf("damaged up to %d in %q; want only the busy group's entries in %s", index, l.Stats().DamagedFile, name)
	}
	must(t, g.Truncate(index))
	wantEntries(t, readAll(t, g, index+1), ents(2, index+1, longEntries+1, 60000))
	wantEntries(t, readAll(t, l.Group(quietGroup), 1), ents(1, 1, longEntries+1, 10))
}

func TestDamageToEntriesThatAStoreNeeds(t *testing.T) {
	o := longLog(t, 19)
	damageEntry20(t, o)
	if _, err := Open(o); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Open: %v, want ErrCorrupt", err)
	}
}
