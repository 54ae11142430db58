package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// directive begins a line in the comment of a package or a test function. A test's words override
// those of its package.
const directive = "//zankv:test "

// The tiers, from the quickest to the slowest, and the rules about the source. Each test is in one.
const (
	mainTier    = "main"
	systemTier  = "system"
	releaseTier = "release"
	checkTier   = "check"
)

// traits say when and how a test runs.
type traits struct {
	tier       string
	noRace     bool
	concurrent bool // the second tier repeats the package's main tests with the race detector
	alone      bool // no other package runs at the same time
	first      bool // the package begins before others
}

// apply changes t by the directives in a comment, which may be nil.
func (t *traits) apply(comment *ast.CommentGroup, ofPackage bool) error {
	for _, word := range words(comment) {
		switch {
		case word == mainTier || word == systemTier || word == releaseTier || word == checkTier:
			t.tier = word
		case word == "race" || word == "norace":
			t.noRace = word == "norace"
		case word == "concurrent" && ofPackage:
			t.concurrent = true
		case word == "alone" && ofPackage:
			t.alone = true
		case word == "first" && ofPackage:
			t.first = true
		default:
			return fmt.Errorf("got %q, want main, system, release, check, race, norace, "+
				"or for a package concurrent, alone or first", word)
		}
	}
	return nil
}

func words(comment *ast.CommentGroup) (all []string) {
	if comment == nil {
		return nil
	}
	for _, line := range comment.List {
		if rest, ok := strings.CutPrefix(line.Text, directive); ok {
			all = append(all, strings.Fields(rest)...)
		}
	}
	return all
}

// pkg is a package with its tests. The exported fields are those of go list.
type pkg struct {
	ImportPath, Dir                              string
	GoFiles, CgoFiles, TestGoFiles, XTestGoFiles []string
	Module                                       struct{ Path string }

	traits
	tests map[string]traits
}

// within reports whether the package is in a directory of the module, or below it.
func (p *pkg) within(dir string) bool {
	return strings.HasPrefix(p.ImportPath+"/", p.Module.Path+"/"+dir+"/")
}

// load returns the packages below dir. It fails if a build constraint hides tests from all suites.
func load(dir string) (packages []*pkg, err error) {
	const fields = "ImportPath,Dir,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Module"
	list := exec.Command("go", "list", "-find", "-json="+fields, "./...")
	list.Dir, list.Stderr = dir, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); {
		p := &pkg{traits: traits{tier: mainTier}, tests: map[string]traits{}}
		if err := listed.Decode(p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if err := p.read(); err != nil {
			return nil, fmt.Errorf("%s: %w", p.ImportPath, err)
		}
		packages = append(packages, p)
	}
	return packages, checkNoneHidden(dir, packages)
}

// read parses the package's directives and tests.
func (p *pkg) read() error {
	var files []*ast.File
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles, p.XTestGoFiles) {
		mode := parser.ParseComments
		if !strings.HasSuffix(name, "_test.go") {
			mode |= parser.PackageClauseOnly
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, mode)
		if err != nil {
			return err
		}
		if err := p.apply(file.Doc, true); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, file)
	}
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && isTest(f, file) {
				t := p.traits
				if err := t.apply(f.Doc, false); err != nil {
					return fmt.Errorf("%s: %w", f.Name, err)
				}
				p.tests[f.Name.Name] = t
			}
		}
	}
	return nil
}

var testFunction = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// isTest reports whether go test runs a function of a file.
func isTest(f *ast.FuncDecl, file *ast.File) bool {
	if name, ok := strings.CutPrefix(f.Name.Name, "Example"); ok {
		return slices.ContainsFunc(doc.Examples(file), func(e *doc.Example) bool {
			return e.Name == name && (e.Output != "" || e.EmptyOutput)
		})
	}
	return f.Recv == nil && f.Name.Name != "TestMain" && testFunction.MatchString(f.Name.Name)
}

// checkNoneHidden looks for test files below dir that belong to none of the packages. Only those of
// .ci/containers and .ci/arm64 may, because they need programs that no suite installs.
func checkNoneHidden(dir string, packages []*pkg) error {
	listed := map[string]bool{}
	for _, p := range packages {
		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			listed[filepath.Join(p.Dir, name)] = true
		}
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if d.IsDir() && (d.Name()[0] == '.' || d.Name() == "testdata" || path == "bin" || path == "data") {
			return fs.SkipDir
		}
		file, err := filepath.Abs(filepath.Join(dir, path))
		if err != nil || listed[file] || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(file)
		first, _, _ := strings.Cut(string(source), "\n")
		if err == nil && first != "//go:build containers" && first != "//go:build emulated" {
			return fmt.Errorf("the tests of %s are in no suite, because go test ./... leaves the file out", path)
		}
		return err
	})
}
