package store

import (
	"bytes"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
)

// libraryStore returns a store, and a function that applies an event with own rows to it.
func libraryStore(t *testing.T) (*Store, func(...event.OwnChange)) {
	s, w := openStore(t, memEngine(t), nil), newWorld()
	a := s.NewApply()
	return s, func(rows ...event.OwnChange) {
		t.Helper()
		w.begin()
		w.ev.Own = rows
		gather(t, a, w.end())
		must(t, a.Commit())
	}
}

// A leader of an earlier release writes only the row with the code.
func TestLibrariesOfEarlierRelease(t *testing.T) {
	s, apply := libraryStore(t)
	older := func(code string) {
		apply(event.OwnChange{Kind: event.OwnLibrary, ID: []byte("l"), Value: []byte(code)})
	}
	check := func(what string, time int64, code string) {
		t.Helper()
		all, err := s.LibraryVersions()
		must(t, err)
		if want := (library.Version{Time: time, Digest: library.DigestOf([]byte(code))}); all["l"] != want {
			t.Errorf("%s: %v, want %v", what, all["l"], want)
		}
	}
	older("one")
	check("in an open cluster", library.UndatedOpen, "one")
	apply(RoleChange(true))
	check("in a closed cluster", library.UndatedClosed, "one")
	rows := LibraryRows(&library.Library{Name: "l", Time: 50, Code: []byte("two")}, true)
	apply(rows[:]...)
	check("with a version", 50, "two")
	older("three")
	check("replaced", 51, "three")
	older("")
	check("deleted", 51, "")
}

// The list of changes stays within its limit, and says from when on it is complete.
func TestLibraryChangesAreBounded(t *testing.T) {
	s, apply := libraryStore(t)
	change := func(size, room int) Libraries {
		t.Helper()
		rows, err := s.ListLibraryChanges([]library.Library{{Name: "l", Code: bytes.Repeat([]byte{'x'}, size)}}, 0, room)
		must(t, err)
		apply(rows...)
		all, err := s.Libraries(nil, 0)
		must(t, err)
		return all
	}
	const size = mostLibraryChangeBytes * 2 / 5
	first := change(size, 2*size).Changes[0].Time
	if all := change(size, 2*size); len(all.Changes) != 2 || all.Forgotten != 0 {
		t.Errorf("%d changes after %d, want both", len(all.Changes), all.Forgotten)
	}
	all := change(size, 2*size)
	if len(all.Changes) != 2 || all.Forgotten != first {
		t.Errorf("%d changes after %d, want 2 after %d", len(all.Changes), all.Forgotten, first)
	}
	if next := change(100, 10); len(next.Changes) != 0 || next.Forgotten <= all.Changes[1].Time {
		t.Errorf("without room in the event: %d changes after %d", len(next.Changes), next.Forgotten)
	}
}
