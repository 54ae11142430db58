package spool

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/base/filelock"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) *Spool {
	s, err := Open(dir)
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

var errEnd = errors.New("the reader would wait")

func readAll(t *testing.T, s *Spool, from int64) ([]byte, error) {
	r := s.Read(t.Context(), from)
	defer r.Close()
	r.BeforeWait = func() error { return errEnd }
	return io.ReadAll(r)
}

// A spool returns what was appended, from any offset, also after a crash within a write and after Trim.
func TestReadsWhatWasAppended(t *testing.T) {
	const base = 1000
	random, dir := rand.New(rand.NewPCG(1, 2)), t.TempDir()
	s := open(t, dir)
	must(t, s.Begin(Head{Copy: 7, ID: "first", Base: base}))
	var stream []byte
	for len(stream) < 2*segmentBytes+1<<20 {
		chunk := bytes.Repeat([]byte{byte(random.Int()), byte(random.Int()), 3}, 1+random.IntN(200_000))
		must(t, s.Append(chunk))
		if random.IntN(10) > 0 {
			stream = append(stream, chunk...)
			continue
		}
		s.Close()
		lost := 1 + int64(random.IntN(len(chunk)+chunkHead))
		must(t, os.Truncate(s.segment(s.mu.segments[len(s.mu.segments)-1]), s.size-lost))
		s = open(t, dir)
	}
	must(t, s.Rename("second"))
	trimmed := int64(base + segmentBytes + 1<<20)
	must(t, s.Trim(6, 1<<40)) // of another copy
	must(t, s.Trim(7, trimmed))
	s = open(t, dir)
	if head, end := s.State(); head != (Head{7, "second", base}) || end != base+int64(len(stream)) {
		t.Fatalf("got %+v and the end %d", head, end)
	}
	last := s.mu.segments[len(s.mu.segments)-1]
	for _, from := range []int64{trimmed, last - 1, last, last + 1, base + int64(len(stream))} {
		if got, err := readAll(t, s, from); !errors.Is(err, errEnd) || !bytes.Equal(got, stream[from-base:]) {
			t.Errorf("from %d: got %d bytes and %v, want %d", from, len(got), err, len(stream[from-base:]))
		}
	}
	if got, err := readAll(t, s, base); len(got) > 0 || err == nil || errors.Is(err, errEnd) {
		t.Errorf("a trimmed offset gives %d bytes and %v", len(got), err)
	}
}

func TestClearEndsReaders(t *testing.T) {
	s := open(t, t.TempDir())
	must(t, s.Begin(Head{Copy: 1}))
	r := s.Read(t.Context(), 0)
	r.BeforeWait = func() error {
		return errors.Join(s.Clear(), s.Begin(Head{Copy: 2}), s.Append([]byte("another stream")))
	}
	if n, err := r.Read(make([]byte, 9)); n > 0 || err == nil || errors.Is(err, context.Canceled) {
		t.Errorf("got %d bytes and %v", n, err)
	}
}

func TestDirKeepsOnlyItsContent(t *testing.T) {
	d, err := Lock(t.TempDir())
	must(t, err)
	defer d.Close()
	if _, err := Lock(d.Path); !errors.Is(err, filelock.ErrHeld) {
		t.Errorf("a second lock gives %v", err)
	}
	kept := func(id string) bool {
		must(t, d.Keep(id))
		s, err := d.Open(0)
		must(t, err)
		defer s.Close()
		head, _ := s.State()
		must(t, s.Begin(Head{Copy: 1}))
		return head.Copy == 1
	}
	if kept("") || !kept(d.ID) || kept(d.ID+"x") {
		t.Error("the content doesn't follow the id")
	}
	must(t, os.WriteFile(filepath.Join(d.Path, "id"), []byte("an earlier boot"), 0o600))
	if kept("an earlier boot") {
		t.Error("content from before the machine's start is kept")
	}
}

// A dump that release 1.4.0 has left is found, and that release finds none of this one.
func TestDumpOfAnEarlierRelease(t *testing.T) {
	dir := t.TempDir()
	must(t, open(t, dir).Begin(Head{Copy: 1}))
	earlier := filepath.Join(dir, "dump.rdb")
	must(t, os.WriteFile(earlier, []byte("REDIS"), 0o600))
	if got, err := os.ReadFile(open(t, dir).DumpPath()); string(got) != "REDIS" {
		t.Errorf("got %q and %v", got, err)
	}
	if _, err := os.Stat(earlier); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s: %v, want it gone", earlier, err)
	}
}
