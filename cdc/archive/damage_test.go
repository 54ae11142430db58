package archive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/changefeed"
)

// writeSegments writes a segment for each group of units, and returns the directory and the files.
func writeSegments(t *testing.T, groups ...[]streamtest.Unit) (dir string, files []string) {
	t.Helper()
	dir = t.TempDir()
	seg := segment{key: key{1, 1}}
	for _, units := range groups {
		var content []byte
		files = append(files, filepath.Join(dir, seg.name()))
		for _, u := range units {
			seg.after = u.Reached.Position
			for _, m := range u.Messages {
				content = append(append(content, m.Value...), '\n')
			}
		}
		if err := os.WriteFile(files[len(files)-1], content, 0o600); err != nil {
			t.Fatal(err)
		}
		seg.prev, seg.prevBytes, seg.number = seg.key, int64(len(content)), seg.number+1
	}
	return dir, files
}

// openAfter opens an archive once the damage has succeeded.
func openAfter(t *testing.T, damage error, dir string) *Reader {
	t.Helper()
	r, err := OpenFolder(dir)
	if err = errors.Join(damage, err); err != nil {
		t.Fatal(err)
	}
	return r
}

func someEvents() *streamtest.Stream {
	s := streamtest.New(3)
	for range 6 {
		s.Event()
	}
	return s
}

// A damaged line matters exactly to the places before its event.
func TestDamageAroundThePlace(t *testing.T) {
	s := someEvents()
	s.Heartbeat()
	for damaged, u := range s.Units[:6] {
		dir, files := writeSegments(t, s.Units[:6], s.Units[6:])
		content, err := os.ReadFile(files[0])
		content[bytes.Index(content, u.Messages[0].Value)]++
		r := openAfter(t, errors.Join(err, os.WriteFile(files[0], content, 0o600)), dir)
		for i, u := range s.Units {
			at := changefeed.Place{After: u.Reached.Position, Chain: u.Reached.Chain, ChainKnown: true}
			if i >= damaged {
				wantEvents(t, r, at, s.Units[i+1:], s.Names)
			} else if _, err := read(r, at); code(err) != changefeed.CodeCorrupt {
				t.Errorf("event %d is damaged, reading after %d: %v", damaged, i, err)
			}
		}
	}
}

func TestCutBeforeAnEmptySegment(t *testing.T) {
	s := someEvents()
	dir, files := writeSegments(t, s.Units, nil)
	_, shorter := writeSegments(t, s.Units[:3])
	if openAfter(t, os.Rename(shorter[0], files[0]), dir).Damage() == nil {
		t.Error("the cut passes for the end")
	}
}

func TestStartAtALostPosition(t *testing.T) {
	s := someEvents()
	dir, files := writeSegments(t, s.Units[:3], s.Units[3:])
	r := openAfter(t, os.Remove(files[0]), dir)
	for i, want := range map[int]changefeed.Code{2: changefeed.CodeLogCompacted, 3: ""} {
		if _, err := read(r, changefeed.Place{From: s.Units[i].Stamp.Position.String()}); code(err) != want {
			t.Errorf("from event %d: %v, want %q", i, err, want)
		}
	}
}

func TestOwnerPassesADamagedRecord(t *testing.T) {
	dir := t.TempDir()
	files, err := librariesIn(t.Context(), dir)
	if err = errors.Join(err, files.writeJSON(t.Context(), libraryFileName(1, 1), "no record")); err != nil {
		t.Fatal(err)
	}
	var l libraryAppender
	if err := l.resume(t.Context(), dir); err != nil || l.until != 0 || l.count != 1 {
		t.Errorf("%v, with %d files up to %d", err, l.count, l.until)
	}
}
