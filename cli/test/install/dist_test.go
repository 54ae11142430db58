package install

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// distEnv names the directory with the packages. Tests that run again in a network of their own
// inherit it.
const distEnv = "ZANKV_TEST_DIST"

func TestMain(m *testing.M) {
	if os.Getenv(distEnv) == "" {
		dir, err := os.MkdirTemp("", "zankv-dist-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		os.Setenv(distEnv, dir)
	}
	m.Run()
}

var makeDist = sync.OnceValue(func() error {
	dir := os.Getenv(distEnv)
	if built, _ := filepath.Glob(filepath.Join(dir, "*.deb")); built != nil {
		return nil
	}
	root, err := testkit.Root()
	if err != nil {
		return err
	}
	_, err = processes.Output(context.Background(), "make", "-C", root, "dist", "DIST="+dir, "QUICK=1")
	return err
})

// dist returns the one file of `make dist` that matches a pattern.
func dist(t *testing.T, pattern string) string {
	t.Helper()
	testkit.NeedsProcess(t)
	must(t, processes.SeeSources())
	must(t, makeDist())
	files, err := filepath.Glob(filepath.Join(os.Getenv(distEnv), pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("make dist has written %q, want one %s (%v)", files, pattern, err)
	}
	return files[0]
}

// unpack returns a directory with the archive's bin, lib and share.
func unpack(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "tar", "-xzf", dist(t, "*.tar.gz"), "-C", dir, "--strip-components=1")
	return dir
}

// source returns the path of a file in the repository.
func source(t *testing.T, path string) string {
	t.Helper()
	root, err := testkit.Root()
	must(t, err)
	return filepath.Join(root, path)
}

// filesIn returns the files below a directory, relative to it.
func filesIn(t *testing.T, dir string) (files []string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, path)
		}
		return err
	}))
	return files
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(b)
}

// run runs a program that must succeed, and returns its standard output.
func run(t *testing.T, line ...string) string {
	t.Helper()
	out, err := processes.Output(t.Context(), line[0], line[1:]...)
	must(t, err)
	return out
}

// try runs a program, and returns its output in the error if it fails.
func try(line ...string) error {
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(line, " "), err, out)
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
