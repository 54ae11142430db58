package processes

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/base/testkit"
)

// Binaries are the paths of the built commands.
type Binaries struct {
	Zankv   string
	CDC     string
	Repair  string
	Backup  string
	Restore string
	Driver  string
}

// BinariesIn returns the paths of the commands in a directory.
func BinariesIn(dir string) Binaries {
	in := func(name string) string { return filepath.Join(dir, name) }
	return Binaries{
		Zankv: in("zankv"), CDC: in("zankv-cdc"), Repair: in("zankv-repair"),
		Backup: in("backup"), Restore: in("restore"), Driver: in("placedriver"),
	}
}

// Build returns the commands of this source tree, with the race detector if race is set.
//
// Linking them takes many seconds. So all tests share them in bin/test, or in the directory that
// ZANKV_BINARIES names, and go build replaces only those that are out of date.
func Build(race bool) (Binaries, error) {
	dir, err := build(race,
		"./cli/zankv", "./cli/zankv-cdc", "./cli/zankv-repair", "./cli/backup", "./cli/restore", "./cli/placedriver")
	return BinariesIn(dir), err
}

// BuildNode is Build for zankv alone, and without the race detector, which multiplies its memory.
func BuildNode() (Binaries, error) {
	dir, err := build(false, "./cli/zankv")
	return Binaries{Zankv: BinariesIn(dir).Zankv}, err
}

// BuildBench is Build for zankv-bench. It returns the program's path.
func BuildBench() (string, error) {
	dir, err := build(false, "./cli/zankv-bench")
	return filepath.Join(dir, "zankv-bench"), err
}

// BuildExample is Build for a program in deployments/examples. It returns the program's path.
func BuildExample(name string) (string, error) {
	dir, err := build(false, "./deployments/examples/"+name)
	return filepath.Join(dir, name), err
}

// builds maps the arguments of go build to a func() error that runs it once.
var builds sync.Map

// build builds main packages and returns the directory of their programs.
func build(race bool, packages ...string) (dir string, err error) {
	root, err := testkit.Root()
	if err != nil {
		return "", err
	}
	dir = binariesDir(root)
	if race {
		dir, packages = filepath.Join(dir, "race"), append([]string{"-race"}, packages...)
	}
	once, _ := builds.LoadOrStore(strings.Join(packages, " "), sync.OnceValue(func() error {
		if err := goBuild(root, dir, packages); err != nil {
			return fmt.Errorf("processes: go build %s: %w", strings.Join(packages, " "), err)
		}
		return nil
	}))
	return dir, once.(func() error)()
}

// binariesDir returns the directory of the programs that tests share.
func binariesDir(root string) string {
	return cmp.Or(os.Getenv("ZANKV_BINARIES"), filepath.Join(root, "bin", "test"))
}

// goBuild locks dir while it builds, so that the tests of several packages don't link the same
// programs, and none runs a program that is half written.
func goBuild(root, dir string, args []string, env ...string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := filelock.Await(lock); err != nil {
		return err
	}
	cmd := exec.Command("go", append([]string{"build", "-ldflags=-w", "-o", dir + "/"}, args...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), env...), os.Stderr
	return cmd.Run()
}

// SeeSources reads every folder of the sources. go test caches a passed test until a package linked
// into it, or a file that it looked at within m.Run, changes. The binaries built here are neither.
// Without this, a cached pass would hide that the test never ran with the new binaries.
func SeeSources() error { return seeSources() }

var seeSources = sync.OnceValue(func() error {
	if !testing.Testing() {
		return nil
	}
	root, err := testkit.Root()
	if err != nil {
		return err
	}
	hidden := func(name string) bool { return strings.HasPrefix(name, ".") || name == "bin" || name == "data" }
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && hidden(d.Name()) {
			return filepath.SkipDir
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("processes: sources: %w", err)
	}
	return nil
})
