// Package enginetest is the conformance suite that every implementation of cluster/engine must
// pass. Each invariant of the engine has a test here that is named after it. Random tests print
// their seed and draw from it alone.
package enginetest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// Target is an implementation under test.
type Target struct {
	// Open opens the database in dir and creates it if necessary.
	Open func(t testing.TB, dir string) engine.Engine
	// Crash writes to the new directory to a state that a crash at this moment could leave of e,
	// which was opened in dir. If several states are possible, the implementation picks one with r.
	Crash func(t testing.TB, e engine.Engine, dir, to string, r *rand.Rand)
	// SmallMemtables is the approximate size in bytes of the memtables that Open configures, zero
	// if the engine has none. Tests write enough to trigger flushes and compactions.
	SmallMemtables int
}

// Run runs the whole suite.
func Run(t *testing.T, target Target) {
	tests := []struct {
		name string
		run  func(*testing.T, Target)
	}{
		{"Values", testValues},
		{"BatchOrder", testBatchOrder},
		{"RangeDelete", testRangeDelete},
		{"IteratorBounds", testIteratorBounds},
		{"IteratorTurns", testIteratorTurns},
		{"IteratorSkip", testIteratorSkip},
		{"Size", testSize},
		{"Pack", testPack},
		{"Model", testModel},
		{"Snapshot", testSnapshot},
		{"IteratorIsolation", testIteratorIsolation},
		{"Readers", testReaders},
		{"FlushIsDurable", testFlushIsDurable},
		{"CrashLeavesPrefix", testCrash},
		{"Checkpoint", testCheckpoint},
		{"CheckpointRefused", testCheckpointRefused},
		{"CloseRefused", testCloseRefused},
		{"Closed", testClosed},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { test.run(t, target) })
	}
}

// open opens a new database and closes it at the end of the test.
func open(t testing.TB, target Target) (e engine.Engine, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "db")
	e = target.Open(t, dir)
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return e, dir
}

// reopened opens dir and closes it at the end of the test.
func reopened(t testing.TB, target Target, dir string) engine.Engine {
	t.Helper()
	e := target.Open(t, dir)
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return e
}

// write applies changes as one batch. They are given as "+key=value", "-key" and "!start..end".
func write(t testing.TB, e engine.Engine, changes ...string) {
	t.Helper()
	var b engine.Batch
	for _, change := range changes {
		text := []byte(change[1:])
		switch change[0] {
		case '+':
			key, value, _ := bytes.Cut(text, []byte("="))
			b.Put(key, value)
		case '-':
			b.Delete(text)
		case '!':
			start, end, _ := bytes.Cut(text, []byte(".."))
			b.DeleteRange(start, end)
		}
	}
	must(t, e.Write(&b))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// content lists r's pairs between two bounds as "key=value …". It iterates in both directions and
// checks that they agree.
func content(t testing.TB, r engine.Reader, lower, upper string) string {
	t.Helper()
	it, err := r.NewIterator([]byte(lower), []byte(upper))
	must(t, err)
	defer it.Close()
	var forward, backward []string
	for ok := it.First(); ok; ok = it.Next() {
		forward = append(forward, fmt.Sprintf("%s=%s", it.Key(), it.Value()))
	}
	must(t, it.Err())
	for ok := it.Last(); ok; ok = it.Prev() {
		backward = append([]string{fmt.Sprintf("%s=%s", it.Key(), it.Value())}, backward...)
	}
	must(t, it.Err())
	if f, b := fmt.Sprint(forward), fmt.Sprint(backward); f != b {
		t.Fatalf("forward %s, backward %s", f, b)
	}
	return fmt.Sprint(forward)
}

func wantContent(t testing.TB, r engine.Reader, lower, upper, want string) {
	t.Helper()
	if got := content(t, r, lower, upper); got != want {
		t.Fatalf("between %q and %q: got %s, want %s", lower, upper, got, want)
	}
}

func wantValue(t testing.TB, r engine.Reader, key, want string) {
	t.Helper()
	value, ok, err := r.Get(nil, []byte(key))
	must(t, err)
	if !ok || string(value) != want {
		t.Fatalf("get %q: got %q (present: %t), want %q", key, value, ok, want)
	}
}

func wantAbsent(t testing.TB, r engine.Reader, key string) {
	t.Helper()
	value, ok, err := r.Get([]byte("dst"), []byte(key))
	must(t, err)
	if ok || string(value) != "dst" {
		t.Fatalf("get %q: got %q (present: %t), want absent and dst unchanged", key, value, ok)
	}
}
