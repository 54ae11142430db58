package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// source is one Go file of the repository.
type source struct {
	path   string // relative to the root
	folder string
	test   bool
	file   *ast.File
}

func (s source) imports() []string {
	var paths []string
	for _, i := range s.file.Imports {
		p, _ := strconv.Unquote(i.Path.Value) // the parser has checked it
		paths = append(paths, p)
	}
	return paths
}

// tree returns every Go file of the repository.
func tree(t *testing.T) []source {
	t.Helper()
	sources, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

// parsed parses the tree once for all tests.
var parsed = sync.OnceValues(func() (sources []source, err error) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil {
		return nil, fmt.Errorf("the root of the repository isn't where this test expects it: %w", err)
	}
	files := token.NewFileSet()
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			hidden := name != "." && strings.HasPrefix(d.Name(), ".")
			if hidden || d.Name() == "testdata" || name == "bin" || name == "data" {
				return fs.SkipDir
			}
			return nil
		}
		if path.Ext(name) != ".go" {
			return nil
		}
		file, err := parser.ParseFile(files, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		sources = append(sources, source{name, path.Dir(name), strings.HasSuffix(name, "_test.go"), file})
		return nil
	})
	return sources, err
})

// within reports whether folder is prefix or lies below it. A prefix that ends in "/." has
// nothing below it.
func within(folder, prefix string) bool {
	return folder == path.Clean(prefix) || strings.HasPrefix(folder, prefix+"/")
}

func withinAny(folder string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return within(folder, p) })
}

// row returns the index of a folder's row in rows, or -1. The longest entry that matches wins.
func row(folder string) int {
	found, longest := -1, ""
	for i, entries := range rows {
		for _, entry := range entries {
			if within(folder, entry) && len(entry) > len(longest) {
				found, longest = i, entry
			}
		}
	}
	return found
}

// upward returns why folder may not import the package with path p, or "" if it may.
func upward(folder, p string) string {
	target, ours := strings.CutPrefix(p, module)
	if !ours {
		return ""
	}
	switch from, to := row(folder), row(target); {
	case from < 0:
		return fmt.Sprintf("%s isn't in the table: put it into rules.go and into deployments/manual/architecture.md", folder)
	case to < 0:
		return fmt.Sprintf("it imports %s, which isn't in the table", target)
	case to < from:
		return fmt.Sprintf("it imports %s, which stands above %s in rules.go: turn the dependency round, by an interface where it is consumed",
			target, folder)
	}
	for _, rule := range barred {
		if withinAny(folder, rule.from) && withinAny(target, rule.to) {
			return fmt.Sprintf("it imports %s, but %s", target, rule.reason)
		}
	}
	return ""
}

// uninvited returns which rule in importers forbids folder to import p, or "" if none does.
func uninvited(folder, p string, test bool) string {
	for _, rule := range importers {
		if within(p, rule.dependency) && !withinAny(folder, rule.allowed) && (rule.strict || !test) {
			return fmt.Sprintf("it imports %s, which is for %s", p, strings.Join(rule.allowed, ", "))
		}
	}
	if strings.Contains(p, "/redigo") && !test {
		return fmt.Sprintf("it imports %s, but go-redis is the one Redis client that ships", p)
	}
	return ""
}

func TestImports(t *testing.T) {
	for _, s := range tree(t) {
		if row(s.folder) < 0 {
			t.Errorf("%s: %s isn't in the table: put it into rules.go and into deployments/manual/architecture.md", s.path, s.folder)
			continue
		}
		for _, p := range s.imports() {
			if why := upward(s.folder, p); why != "" && !s.test {
				t.Errorf("%s: %s", s.path, why)
			}
			if why := uninvited(s.folder, p, s.test); why != "" {
				t.Errorf("%s: %s", s.path, why)
			}
		}
	}
}

func TestUnlinked(t *testing.T) {
	imports := map[string][]string{}
	for _, s := range tree(t) {
		for _, p := range s.imports() {
			if folder, ours := strings.CutPrefix(p, module); ours && !s.test {
				imports[s.folder] = append(imports[s.folder], folder)
			}
		}
	}
	for _, rule := range unlinked {
		seen := map[string]bool{}
		var visit func(folder, chain string)
		visit = func(folder, chain string) {
			if seen[folder] {
				return
			}
			if seen[folder] = true; withinAny(folder, rule.to) {
				t.Errorf("%s, but %s", chain, rule.reason)
				return
			}
			for _, next := range imports[folder] {
				visit(next, chain+" imports "+next)
			}
		}
		if visit(rule.from, rule.from); len(seen) == 1 {
			t.Errorf("%s imports nothing: has it moved?", rule.from)
		}
	}
}

func TestPure(t *testing.T) {
	for _, s := range tree(t) {
		if s.test || !withinAny(s.folder, pure) || strings.HasSuffix(s.folder, "test") || withinAny(s.folder, exempt) {
			continue
		}
		for _, p := range s.imports() {
			if slices.Contains(impure, p) {
				t.Errorf("%s: it imports %s, and %s is a pure package: let the caller hand in what it needs", s.path, p, s.folder)
			}
		}
		for _, call := range impureUses(s.file) {
			t.Errorf("%s: it uses %s, and %s is a pure package: time comes in as an argument", s.path, call, s.folder)
		}
	}
}

func impureUses(file *ast.File) []string { return uses(file, impureCalls) }

// uses returns which of the names, such as time.Now, the code uses. A name that ends in {} stands for
// a composite literal of that type.
func uses(code ast.Node, names []string) (found []string) {
	note := func(e ast.Expr, suffix string) {
		selector, ok := e.(*ast.SelectorExpr)
		if !ok {
			return
		}
		if x, ok := selector.X.(*ast.Ident); ok && slices.Contains(names, x.Name+"."+selector.Sel.Name+suffix) {
			found = append(found, x.Name+"."+selector.Sel.Name+suffix)
		}
	}
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			note(n, "")
		case *ast.CompositeLit:
			note(n.Type, "{}")
		}
		return true
	})
	return found
}

// TestConnectionsAreDirect finds clients that would connect to nodes through a proxy.
func TestConnectionsAreDirect(t *testing.T) {
	for _, s := range tree(t) {
		if s.test || s.folder == direct {
			continue
		}
		for _, use := range uses(s.file, proxied) {
			t.Errorf("%s: it uses %s, which asks the proxy that the environment names: make the client with %s", s.path, use, direct)
		}
	}
}

// TestMessageSizes finds gRPC clients and servers that would refuse the largest event of a node.
func TestMessageSizes(t *testing.T) {
	found := 0
	for _, s := range tree(t) {
		if s.test || !withinAny(s.folder, carriers) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 1 && len(uses(call.Fun, messageSizes)) > 0 {
				found++
				if len(uses(call.Args[0], []string{"limits.Message"})) == 0 {
					t.Errorf("%s: a message may be as large as limits.Message, and this sets another size", s.path)
				}
			}
			return true
		})
	}
	if found == 0 {
		t.Error("no package sets the size of messages")
	}
}

// TestPackageComments checks that each package has a comment that begins as go doc expects it. A
// folder with only tests has it in a test file.
func TestPackageComments(t *testing.T) {
	said := map[string]bool{}
	for _, s := range tree(t) {
		want := "Package " + strings.TrimSuffix(s.file.Name.Name, "_test") + " "
		if s.file.Name.Name == "main" {
			want = "Command " + path.Base(s.folder) + " "
		}
		said[s.folder] = said[s.folder] || s.file.Doc != nil && strings.HasPrefix(s.file.Doc.Text(), want)
	}
	for folder, ok := range said {
		if !ok {
			t.Errorf("%s: no file has a package comment that begins with \"Package %s \" (a command's: \"Command %[2]s \")", folder, path.Base(folder))
		}
	}
}

// TestRules checks the rules themselves against imports that must be allowed or forbidden.
func TestRules(t *testing.T) {
	for _, c := range []struct {
		folder, imports string
		test, allowed   bool
	}{
		{"cluster/partition", module + "cluster/store", false, true},
		{"cluster/store", module + "cluster/partition", false, false},
		{"cluster/partition", module + "cluster/partition/intake", false, true},
		{"cluster/partition", module + "cluster/peer/serve", false, false},
		{"cluster/partition/intake", module + "cluster/partition", false, false},
		{"cluster/store", module + "cluster/command", false, false},
		{"cluster/engine/rocks", module + "cluster/engine", false, true},
		{"cluster/resp", module + "cluster/resp/psync", false, false},
		{"cluster/resp/psync", module + "cluster/resp", false, true},
		{"cli/zankv-bench", module + "replay/replaypb", false, false},
		{"cdc/sink", module + "cluster/memory", false, false},
		{"cluster/store", module + "cdc/kafka", false, false},
		{"cluster/resp", module + "cdc/feed", false, false},
		{"cluster/resp/psync", module + "cdc/feed", false, true},
		{"cluster/meta", module + "cluster/store", false, false},
		{"cdc/event/eventpb", module + "wal", false, false},
		{"cluster/unheardof", module + "wal", false, false},
		{"wal", module + "cluster/unheardof", false, false},
		{"cluster/store", module + "cluster/engine/rocks", false, false},
		{"cluster/store", module + "cluster/engine/rocks", true, true},
		{"cluster/store", "github.com/linxGnu/grocksdb", true, false},
		{"cluster/store", "C", true, false},
		{"cluster/datanode", "go.etcd.io/etcd/client/v3/concurrency", false, false},
		{"cli/test/conformance", "go.etcd.io/etcd/client/v3", true, true},
		{"cli/zankv", "go.etcd.io/etcd/client/v3", false, false},
		{"cdc/sink/redisstream", "github.com/gomodule/redigo/redis", false, false},
		{"cluster/resp", "github.com/redis/go-redis/v9", false, false},
		{"replay", "github.com/segmentio/kafka-go", false, false},
		{"cdc/kafka", "github.com/segmentio/kafka-go", false, true},
	} {
		allowed := upward(c.folder, c.imports)+uninvited(c.folder, c.imports, c.test) == ""
		if allowed != c.allowed {
			t.Errorf("%s imports %s (test: %t): allowed %t, want %t", c.folder, c.imports, c.test, allowed, c.allowed)
		}
	}
}

// TestRulesNameFolders finds rules that hold nothing because their packages have moved or are gone.
func TestRulesNameFolders(t *testing.T) {
	folders := slices.Concat(slices.Concat(rows...), carriers, pure, exempt, []string{direct})
	for _, rule := range importers {
		folders = append(folders, rule.allowed...)
		if folder, ours := strings.CutPrefix(rule.dependency, module); ours {
			folders = append(folders, folder)
		}
	}
	for _, rule := range barred {
		folders = slices.Concat(folders, rule.from, rule.to)
	}
	slices.Sort(folders)
	sources := tree(t)
	for _, folder := range slices.Compact(folders) {
		if !slices.ContainsFunc(sources, func(s source) bool { return within(s.folder, folder) }) {
			t.Errorf("rules.go names %s, but there is no Go file in or below it", folder)
		}
	}
}
