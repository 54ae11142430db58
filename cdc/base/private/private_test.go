package private

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode() &^ fs.ModeDir; got != want {
		t.Errorf("%s: got mode %v, want %v", path, got, want)
	}
}

func TestOnlySetgidShares(t *testing.T) {
	for _, umask := range []int{0, 0o077} {
		for _, c := range []struct{ top, dir, file fs.FileMode }{
			{0o777, 0o700, 0o600},
			{fs.ModeSetgid | 0o755, fs.ModeSetgid | 0o750, 0o640},
			{fs.ModeSetgid | 0o770, fs.ModeSetgid | 0o770, 0o660},
		} {
			top := t.TempDir()
			dir := filepath.Join(top, "a", "b")
			old := syscall.Umask(umask)
			err := errors.Join(os.Chmod(top, c.top), MkdirAll(dir+"/"), MkdirAll(dir))
			f, created := Create(filepath.Join(dir, "file"))
			syscall.Umask(old)
			if err := errors.Join(err, created, f.Close()); err != nil {
				t.Fatal(err)
			}
			wantMode(t, top, c.top)
			wantMode(t, filepath.Dir(dir), c.dir)
			wantMode(t, dir, c.dir)
			wantMode(t, f.Name(), c.file)
			if MkdirAll(f.Name()) == nil {
				t.Error("MkdirAll takes a file for a directory")
			}
		}
	}
}

func TestTighten(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	t.Chdir(t.TempDir())
	if err := errors.Join(
		os.MkdirAll("data/a", 0o755), os.WriteFile("data/a/file", nil, 0o644), os.WriteFile("outside", nil, 0o644),
		os.Symlink("../outside", "data/link"), os.Symlink("data", "name"),
		os.Mkdir("tmp", 0o755), os.Chmod("tmp", fs.ModeSticky|0o777), os.WriteFile("tmp/file", nil, 0o644),
		Tighten("name"), Tighten("tmp"),
	); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]fs.FileMode{
		"data": 0o700, "data/a": 0o700, "data/a/file": 0o600,
		"outside": 0o644, "tmp": fs.ModeSticky | 0o777, "tmp/file": 0o644,
	} {
		wantMode(t, path, want)
	}
}
