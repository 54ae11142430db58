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

// Each page of the scan comes after so many abandoned scans that they fill the table.
func TestScanLosesItsCursorOnce(t *testing.T) {
	const room = 1000
	table, again := New(1, room*overhead), hash
	again.Again = true
	flood := func(c Cursor) {
		for owner := range uint64(2 * room) {
			table.Add(owner%100, c)
		}
	}
	for _, c := range []Cursor{hash, again, again} {
		id := table.Add(1, c)
		flood(hash)
		if _, ok := table.Use(hash.Subject, id); ok != c.Again || BeganAgain(id) != c.Again || !MayHave(1, id) {
			t.Errorf("with Again %v: cursor %x, found %v", c.Again, id, ok)
		}
	}
	flood(again)
	id := table.Add(1, hash)
	flood(again)
	if _, ok := table.Use(hash.Subject, id); !ok || table.Len() > room {
		t.Errorf("among scans that began again: found %v; %d cursors, want at most %d", ok, table.Len(), room)
	}
}

func TestCursorLargerThanTheTable(t *testing.T) {
	table, long := New(1, 1000), hash
	long.From = make([]byte, 2000)
	table.Add(1, long)
	if _, ok := table.Use(hash.Subject, table.Add(2, long)); !ok || table.Len() > 1 {
		t.Errorf("found %v among %d cursors", ok, table.Len())
	}
}

func TestRestartRepeatsNoCursor(t *testing.T) {
	before, after := New(1, 1<<20), New(1, 1<<20)
	first := before.Add(1, hash)
	for range 10 {
		after.Add(1, hash)
	}
	if _, ok := after.Use(hash.Subject, first); ok {
		t.Errorf("cursor %d means another position after a restart", first)
	}
}
