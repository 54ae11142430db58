package install

import (
	"debug/buildinfo"
	"debug/elf"
	"go/version"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const docs = "share/doc/zankv"

func TestPackages(t *testing.T) {
	t.Parallel()
	dir := unpack(t)
	files := filesIn(t, dir)

	t.Run("content", func(t *testing.T) {
		for _, want := range []string{
			docs + "/README.md",
			docs + "/deployments/manual/three-machines.md",
			docs + "/deployments/examples/config/node.json",
			docs + "/deployments/examples/haproxy.cfg",
			docs + "/deployments/alerts/zankv-cluster.rules.yml",
			docs + "/deployments/dashboards/zankv.json",
			docs + "/licenses/go/LICENSE",
			docs + "/licenses/lua/copyright",
			docs + "/licenses/rocksdb/rocksdb/LICENSE.Apache",
			"share/bash-completion/completions/zankv",
			"share/zsh/site-functions/_zankv",
		} {
			if read(t, dir, want) == "" {
				t.Errorf("%s is empty", want)
			}
		}
	})

	t.Run("links", func(t *testing.T) {
		link := regexp.MustCompile(`(?:\]\(|src(?:set)?=")([^)"#: ]+)[)"#]`)
		code := regexp.MustCompile("(?m)`[^`\n]*`|^    .*")
		for _, file := range files {
			if !strings.HasSuffix(file, ".md") || strings.HasPrefix(file, docs+"/licenses/") {
				continue
			}
			for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(read(t, dir, file), ""), -1) {
				if _, err := os.Stat(filepath.Join(dir, filepath.Dir(file), m[1])); err != nil {
					t.Errorf("%s links to %s, which deployments/packages/build.sh leaves out", file, m[1])
				}
			}
		}
	})

	// The script asks go list which modules there are. This asks the programs.
	t.Run("licences", func(t *testing.T) {
		for _, program := range filesIn(t, filepath.Join(dir, "bin")) {
			info, err := buildinfo.ReadFile(filepath.Join(dir, "bin", program))
			must(t, err)
			for _, module := range append(info.Deps, &info.Main) {
				at := docs + "/licenses/modules/" + module.Path + "@" + module.Version + "/"
				has := slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(file, at) })
				if !has && module.Path != "github.com/zankv/zankv" {
					t.Errorf("%s has %s, and %s is missing", program, module.Path, at)
				}
			}
		}
	})

	t.Run("Go", func(t *testing.T) {
		least := regexp.MustCompile(`\ntoolchain (\S+)`).FindStringSubmatch(read(t, source(t, "go.mod")))[1]
		for _, program := range filesIn(t, filepath.Join(dir, "bin")) {
			info, err := buildinfo.ReadFile(filepath.Join(dir, "bin", program))
			must(t, err)
			if version.Compare(info.GoVersion, least) < 0 {
				t.Errorf("%s is built with %s, want %s or later", program, info.GoVersion, least)
			}
		}
	})

	// Some kernels for arm64 have pages of 64 KiB, and load no file that is aligned to less.
	t.Run("pages", func(t *testing.T) {
		for _, file := range files {
			if !strings.HasPrefix(file, "bin/") && !strings.HasPrefix(file, "lib/zankv/") {
				continue
			}
			f, err := elf.Open(filepath.Join(dir, file))
			must(t, err)
			page := map[elf.Machine]uint64{elf.EM_X86_64: 4 << 10, elf.EM_AARCH64: 64 << 10}[f.Machine]
			for _, segment := range f.Progs {
				if segment.Type == elf.PT_LOAD && segment.Align < page {
					t.Errorf("%s: got a segment aligned to %d bytes, want %d", file, segment.Align, page)
				}
			}
			must(t, f.Close())
		}
	})

	t.Run("deb", func(t *testing.T) {
		listed := run(t, "dpkg-deb", "--contents", dist(t, "*.deb"))
		for _, file := range files {
			file = strings.Replace(file, "zsh/site-functions", "zsh/vendor-completions", 1)
			if !strings.Contains(listed, " ./usr/"+file+"\n") {
				t.Errorf("the .deb lacks /usr/%s", file)
			}
		}
	})
}

func TestMissingLicence(t *testing.T) {
	t.Setenv("LUA_NOTICE", os.DevNull)
	err := try(source(t, "deployments/packages/licenses.sh"), t.TempDir(), "./conflict")
	if err == nil || !strings.Contains(err.Error(), "doesn't hold Lua's copyright notice") {
		t.Errorf("got %v, want a failure that names Lua", err)
	}
}

// TestDistRefusals runs the script in a tree whose go.mod names a Go that doesn't exist, and in the real one.
func TestDistRefusals(t *testing.T) {
	const script = "deployments/packages/build.sh"
	tree := t.TempDir()
	run(t, "install", "-D", source(t, script), filepath.Join(tree, script))
	must(t, os.WriteFile(filepath.Join(tree, "go.mod"), []byte("module m\ngo 1.21\ntoolchain go1.999.1\n"), 0o600))
	for text, line := range map[string][]string{
		"want go1.999.1 or later": {"env", "GOTOOLCHAIN=local", filepath.Join(tree, script)},
		"can't build for mips":    {"env", "ARCH=mips", source(t, script)},
	} {
		if err := try(line...); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}
