package wal

import (
	"errors"
	"slices"
	"testing"
)

func TestReaderAsksForLargeBuffers(t *testing.T) {
	o := testOptions(t.TempDir())
	l := mustOpen(t, o)
	all := slices.Concat(ents(1, 1, 2, 10), ents(1, 2, 3, 2*largeBuffer), ents(1, 3, 4, 10))
	mustAppend(t, l, Update{Group: 1, Entries: all, HardState: hard(1, 1, 3)})
	mustClose(t, l)
	l = mustOpen(t, o) // without a cache
	defer mustClose(t, l)

	r, noRoom, asked := l.Group(1).NewReader(1), errors.New("no room"), 0
	defer r.Close()
	r.AllocateWith(func(n int) ([]byte, error) {
		if asked++; asked == 1 {
			return nil, noRoom
		}
		return make([]byte, n), nil
	})
	for i := range all {
		got, err := r.Next(all[i].Index)
		if i == 1 {
			if !errors.Is(err, noRoom) {
				t.Fatalf("the large entry without room: %v", err)
			}
			got, err = r.Next(all[i].Index)
		}
		if err != nil {
			t.Fatal(err)
		}
		wantEntries(t, got, all[i:i+1])
	}
	if kept := cap(r.s.win.buf); asked != 2 || kept > largeBuffer {
		t.Errorf("asked %d times, want 2; a buffer of %d bytes is kept", asked, kept)
	}
}
