package wal

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/raft/v3"
)

const voter = 99

// boundLog is a log of about 25 segments, with a vote that only the first one has.
func boundLog(t *testing.T, settled uint64) Options {
	dir := t.TempDir()
	o := testOptions(filepath.Join(dir, "wal"))
	o.Bound = filepath.Join(dir, "wal.bound")
	l := mustOpen(t, o)
	mustAppend(t, l, Update{Group: voter, HardState: hard(7, 3, 0)})
	for i := uint64(1); i <= longEntries; i++ {
		mustAppend(t, l, Update{Group: busyGroup, Entries: ents(2, i, i+1, 4000)})
		l.Group(busyGroup).Settle(min(i, settled))
	}
	mustClose(t, l)
	return o
}

// dropLost truncates as a partition does. The log must then be whole, and know the vote.
func dropLost(t *testing.T, l *Log, damage bool) {
	t.Helper()
	g, o := l.Group(busyGroup), l.opts
	index := g.Stats().DamagedIndex
	_, err := g.Entries(index, index+1, 0)
	if index == 0 || index > 45 || err == nil || errors.Is(err, raft.ErrCompacted) == damage {
		t.Fatalf("the entries up to %d are lost: %v", index, err)
	}
	must(t, errors.Join(g.Truncate(index), l.Compact(t.Context())))
	if g.BeginsAfterDamage() != damage || (l.Stats().DamagedFile != "") != damage {
		t.Errorf("after damage: %t, in %q", g.BeginsAfterDamage(), l.Stats().DamagedFile)
	}
	mustClose(t, l)
	o.FreeBytes = 0
	l = mustOpen(t, o)
	defer mustClose(t, l)
	wantEntries(t, readAll(t, l.Group(busyGroup), index+1), ents(2, index+1, longEntries+1, 4000))
	if hs := l.Group(voter).HardState(); hs != hard(7, 3, 0) || l.Stats().DamagedFile != "" {
		t.Errorf("the vote is %v, and %q is damaged", hs, l.Stats().DamagedFile)
	}
}

func TestSummaryStandsInForALostSegment(t *testing.T) {
	settled, needed := boundLog(t, longEntries), boundLog(t, 1)
	for name, harm := range map[string]func(string) error{
		"missing":     os.Remove,
		"cut":         func(name string) error { return os.Truncate(name, 30000) },
		"empty":       func(name string) error { return os.Truncate(name, 0) },
		"a directory": func(name string) error { return errors.Join(os.Remove(name), os.Mkdir(name, 0o700)) },
		"a bit in the header": func(name string) error {
			b, err := os.ReadFile(name)
			b[20] ^= 1
			return errors.Join(err, os.WriteFile(name, b, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, id := range []uint64{1, 3} {
				o, bare, unsettled := copyLog(t, settled), copyLog(t, settled), copyLog(t, needed)
				must(t, harm(segmentName(o.Dir, id)))
				dropLost(t, mustOpen(t, o), true)
				must(t, os.Remove(segmentName(bare.Dir, id)+summarySuffix))
				for _, o := range []Options{bare, unsettled} {
					must(t, harm(segmentName(o.Dir, id)))
					if _, err := Open(o); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrLost) {
						t.Errorf("segment %d is needed, or has no summary: %v", id, err)
					}
				}
			}
		})
	}
}

func TestSideFileThatCannotBeOpened(t *testing.T) {
	o := boundLog(t, longEntries)
	name := filepath.Join(o.Dir, "0000000000000001-0000000000000001.side")
	must(t, os.Mkdir(name, 0o700))
	l := mustOpen(t, o)
	defer mustClose(t, l)
	must(t, l.Compact(t.Context()))
	if left := filesOf(t, o, "*.side"); l.Stats().DamagedFile != name || len(left) > 0 {
		t.Errorf("%q is damaged, and %q are left", l.Stats().DamagedFile, left)
	}
}

func TestOpenFreesOnlySettledSegments(t *testing.T) {
	for settled, segments := range map[uint64]int64{longEntries: 2, 40: 20} {
		o := boundLog(t, settled)
		o.FreeBytes = segments * o.SegmentBytes
		l := mustOpen(t, o)
		for i, name := range segmentFiles(t, o.Dir) {
			if info, err := os.Stat(name); err != nil || (info.Size() == 0) != (i < 2) {
				t.Errorf("%d entries are settled, segment %d: %v, %v", settled, i, info, err)
			}
		}
		dropLost(t, l, false)
	}
}
