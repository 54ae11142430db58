package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func checkGone(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s is left: %v", path, err)
	}
}

func TestReplace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	must(t, ReplacePrivate(path, ".new", Content([]byte("old"))))
	info, err := os.Stat(path)
	if must(t, err); info.Mode() != 0o600 {
		t.Errorf("mode %s", info.Mode())
	}
	must(t, os.WriteFile(path+".new", []byte("left by a crash"), 0o600))
	must(t, ReplacePrivate(path, ".new", func(f *os.File) error {
		_, err := f.WriteString("new")
		checkContent(t, path, "old")
		return err
	}))
	checkContent(t, path, "new")
	checkGone(t, path+".new")
}

func TestFailureKeepsTheOldContent(t *testing.T) {
	for want, write := range map[error]func(*os.File) error{
		fs.ErrInvalid:  func(*os.File) error { return fs.ErrInvalid },
		fs.ErrClosed:   (*os.File).Close,                                      // the sync fails
		fs.ErrNotExist: func(f *os.File) error { return os.Remove(f.Name()) }, // the rename fails
	} {
		path := filepath.Join(t.TempDir(), "a")
		must(t, os.WriteFile(path, []byte("old"), 0o600))
		if err := ReplacePrivate(path, ".new", write); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		checkContent(t, path, "old")
		checkGone(t, path+".new")
	}
}
