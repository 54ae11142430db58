package processes

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// ReleaseEnv is a variable for building earlier releases. Up to 1.5.0, they name Lua's archive to the
// linker in a form that Go 1.26.12 refuses by default.
const ReleaseEnv = `CGO_LDFLAGS_ALLOW=-l:liblua5\.1\.a`

// BuildRelease returns zankv, zankv-cdc and zankv-repair of an earlier commit. It needs a clone with
// that commit in its history. The programs stay beside those of Build, so only the first call links
// them.
func BuildRelease(commit string) (Binaries, error) {
	root, err := testkit.Root()
	if err != nil {
		return Binaries{}, err
	}
	sources, err := os.MkdirTemp("", "zankv-release-")
	if err != nil {
		return Binaries{}, err
	}
	defer os.RemoveAll(sources)
	archive := filepath.Join(sources, "sources.tar")
	if err := command("git", "-C", root, "archive", "--output", archive, commit); err != nil {
		return Binaries{}, fmt.Errorf("commit %s isn't readable; this test needs a git clone with the full history "+
			"(git fetch --unshallow): %w", commit, err)
	}
	if err := command("tar", "-C", sources, "-xf", archive); err != nil {
		return Binaries{}, err
	}
	// With -trimpath, the build cache doesn't depend on the name of the temporary directory.
	dir := filepath.Join(binariesDir(root), commit)
	args := []string{"-trimpath", "-buildvcs=false", "./cli/zankv", "./cli/zankv-cdc", "./cli/zankv-repair"}
	if err := goBuild(sources, dir, args, ReleaseEnv); err != nil {
		return Binaries{}, fmt.Errorf("processes: go build of commit %s: %w", commit, err)
	}
	all := BinariesIn(dir)
	return Binaries{Zankv: all.Zankv, CDC: all.CDC, Repair: all.Repair}, nil
}
