package cursors

import "testing"

var hash = Cursor{Subject: SubjectOf("shop", "hscan", []byte("h"))}

func TestLongScanDisplacesNoOther(t *testing.T) {
	const room, node = 8000, 0x1FF
	table := New(node, room*overhead)
	var paused []uint64
	for range room / 2 {
		paused = append(paused, table.Add(1, hash))
	}
	for range 10 * room {
		id := table.Add(1, hash)
		for range 2 {
			if _, ok := table.Use(hash.Subject, id); !ok || id >= 1e14 || !MayHave(node, id) || MayHave(node+1, id) {
				t.Fatalf("cursor %d: found %v", id, ok)
			}
		}
	}
	if table.Len() > room {
		t.Errorf("%d cursors, want at most %d", table.Len(), room)
	}
	for _, id := range paused {
		if _, ok := table.Use(hash.Subject, id); !ok {
			t.Fatal("a paused scan has lost its cursor")
		}
	}
}

func TestAbandonedScansDisplaceTheirOwn(t *testing.T) {
	const room = 1000
	table := New(1, room*overhead)
	kept, first := table.Add(1, hash), table.Add(2, hash)
	for range 10 * room {
		table.Add(2, hash)
	}
	for id, want := range map[uint64]bool{kept: true, first: false} {
		if _, ok := table.Use(hash.Subject, id); ok != want {
			t.Errorf("found %v, want %v", ok, want)
		}
	}
	for owner := range uint64(10 * room) {
		table.Add(owner, hash)
	}
	if table.Len() > room || len(table.mu.byOwner) > room {
		t.Errorf("%d cursors of %d owners, want at most %d", table.Len(), len(table.mu.byOwner), room)
	}
}

func TestCursorBelongsToItsSubject(t *testing.T) {
	table := New(1, 1<<20)
	id := table.Add(1, hash)
	for _, other := range [][3]string{{"bank", "hscan", "h"}, {"shop", "sscan", "h"}, {"shop", "hscan", "g"}} {
		if _, ok := table.Use(SubjectOf(other[0], other[1], []byte(other[2])), id); ok {
			t.Errorf("it continues %q", other)
		}
	}
}
