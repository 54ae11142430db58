// Package processes runs a cluster as in production: each part is its own process, started from the
// shipped binaries, and all talk over sockets. It also runs the cluster's peers, such as a Kafka
// broker. It is for tests that watch a whole system from the outside and inject faults.
//
// Concurrency: any goroutine may signal a Process. Only its owner starts and ends it, one call at a
// time.
package processes

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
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

// Build builds the commands of this source tree into dir, with the race detector if race is set.
func Build(dir string, race bool) (Binaries, error) {
	root, err := sourceRoot()
	if err != nil {
		return Binaries{}, err
	}
	args := []string{"build", "-o", dir + string(filepath.Separator)}
	if race {
		args = append(args, "-race")
	}
	args = append(args, "./cli/zankv", "./cli/zankv-cdc", "./cli/zankv-repair", "./cli/backup", "./cli/restore", "./cli/placedriver")
	cmd := exec.Command("go", args...)
	cmd.Dir = root
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return Binaries{}, fmt.Errorf("processes: go %s: %w", strings.Join(args, " "), err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	return Binaries{Zankv: in("zankv"), CDC: in("zankv-cdc"), Repair: in("zankv-repair"), Backup: in("backup"), Restore: in("restore"), Driver: in("placedriver")}, nil
}

// seeSources reads every folder of the sources. go test caches a passed test until a package linked
// into it, or a file that it looked at within m.Run, changes. The binaries built here are neither.
// Without this, a cached pass would hide that the test never ran with the new binaries.
var seeSources = sync.OnceValue(func() error {
	root, err := sourceRoot()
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

// sourceRoot returns the root folder of the module that the test belongs to.
func sourceRoot() (string, error) {
	out, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("processes: go env GOMOD: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}
