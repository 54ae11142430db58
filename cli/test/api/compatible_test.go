package api

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// module is the prefix of the import paths of this repository.
const module = "github.com/zankv/zankv/"

// public are the packages that other programs import.
var public = []string{
	"backupfmt", "cdc/archive", "cdc/event", "cdc/feed", "cdc/kafka", "cdc/verify", "cluster/local", "conflict",
	"replay", "wal",
}

const baseline = "testdata/release.api"

var release = flag.String("release", "", "write the API of this `commit` to "+baseline)

// TestCompatible compares the API of the source tree with that of the last release.
func TestCompatible(t *testing.T) {
	t.Parallel()
	root, err := testkit.Root()
	must(t, err)
	if *release != "" {
		renew(t, root, *release)
	}
	released, err := os.ReadFile(baseline)
	must(t, err)
	broken, err := incompatible(released, compiled(t, root, released))
	must(t, err)
	if len(broken) > 0 {
		t.Errorf("these changes break programs written for the last release; if a name moves, leave an alias:\n%s",
			strings.Join(broken, "\n"))
	}
}

// renew writes the API of a commit to the baseline. Aliases that the old baseline demanded stay in it.
func renew(t *testing.T, root, commit string) {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	run(t, root, "git", "archive", "--output", archive, commit)
	run(t, dir, "tar", "-xf", archive)
	previous, err := os.ReadFile(baseline)
	must(t, err)
	tree := compiled(t, dir, previous)
	roots := survivors(previous, tree)
	for _, folder := range public {
		p, err := tree.Import(module + folder)
		must(t, err)
		roots = append(roots, exported(p)...)
	}
	source, err := flatten(roots)
	must(t, err)
	header := "// Code generated from commit " + commit + ", the last release; see ../doc.go. DO NOT EDIT.\n\n"
	must(t, os.WriteFile(baseline, append([]byte(header), source...), 0o644))
}

// compiled builds the public packages in dir and the packages of a flat API, and returns an
// importer for them and their dependencies. Packages that are gone are left out.
func compiled(t *testing.T, dir string, api []byte) types.Importer {
	folders := slices.Clone(public)
	for _, flat := range flatNames.FindAll(api, -1) {
		folder, _ := origin(string(flat))
		folders = append(folders, folder)
	}
	slices.Sort(folders)
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, folder := range slices.Compact(folders) {
		if sources, _ := filepath.Glob(filepath.Join(dir, folder, "*.go")); sources != nil {
			args = append(args, "./"+folder)
		}
	}
	files := map[string]string{}
	for line := range strings.Lines(run(t, dir, "go", args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if files[path] == "" {
			return nil, errors.New("no public package depends on it")
		}
		return os.Open(files[path])
	})
}

// survivors returns the objects that the names of a flat API stand for in a tree. Names that are
// gone are left out.
func survivors(api []byte, tree types.Importer) (objects []types.Object) {
	for _, flat := range flatNames.FindAll(api, -1) {
		folder, name := origin(string(flat))
		if p, err := tree.Import(module + folder); err == nil && p.Scope().Lookup(name) != nil {
			objects = append(objects, p.Scope().Lookup(name))
		}
	}
	return objects
}

// incompatible returns apidiff's messages about the changes in a tree that break a flat API.
func incompatible(api []byte, tree types.Importer) (messages []string, err error) {
	before, err := check("released", api, tree)
	if err != nil {
		return nil, fmt.Errorf("the released API: %w", err)
	}
	source, err := flatten(survivors(api, tree))
	if err != nil {
		return nil, err
	}
	after, err := check("current", source, tree)
	if err != nil {
		return nil, fmt.Errorf("the current API: %w", err)
	}
	for _, change := range apidiff.Changes(before, after).Changes {
		if !change.Compatible {
			messages = append(messages, flatNames.ReplaceAllStringFunc(change.Message, func(flat string) string {
				folder, name := origin(flat)
				return folder + "." + name
			}))
		}
	}
	return messages, nil
}

// check type-checks a package of one file.
func check(path string, source []byte, imports types.Importer) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: imports, IgnoreFuncBodies: true}
	return config.Check(path, files, []*ast.File{file}, nil)
}

// run runs a command in dir and returns its standard output.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, args[0], err, out, &stderr)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
