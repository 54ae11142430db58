package api

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestOutside runs an example in a module of its own, as another project would. The program also
// imports every public package, and has a file that uses the old names of types that have moved.
func TestOutside(t *testing.T) {
	t.Parallel()
	root, err := testkit.Root()
	must(t, err)
	example, err := os.ReadFile(filepath.Join(root, "deployments/examples/embedded/main.go"))
	must(t, err)
	old, err := os.ReadFile("testdata/oldnames.go")
	must(t, err)
	imports := "package main\n\n"
	for _, folder := range public {
		imports += "import _ \"" + module + folder + "\"\n"
	}
	dir := t.TempDir()
	files := map[string]string{"main.go": string(example), "oldnames.go": string(old), "imports.go": imports}
	for file, content := range files {
		must(t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o644))
	}
	// A workspace reuses our compiled packages. With a replace directive, all would be built again.
	run(t, dir, "go", "mod", "init", "example.com/outside")
	run(t, dir, "go", "work", "init", ".", root)
	out := run(t, dir, "go", "run", ".")
	for _, want := range []string{
		`"op":"set","type":"string","key":"greeting","value":"hello"`, `"fields":{"age":"37"}`, "OK: the changes",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
}
