package archtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestOutside runs an example in a module of its own, as another project would, together with a
// file that imports every package for other programs.
func TestOutside(t *testing.T) {
	root, err := filepath.Abs("../../..")
	must(t, err)
	dir := t.TempDir()
	example, err := os.ReadFile(filepath.Join(root, "deployments/examples/embedded/main.go"))
	must(t, err)
	imports := "package main\n\nimport (\n"
	for _, folder := range public {
		imports += "\t_ \"" + module + folder + "\"\n"
	}
	// The same versions of all dependencies need no network.
	own, err := os.ReadFile(filepath.Join(root, "go.mod"))
	must(t, err)
	name := strings.TrimSuffix(module, "/")
	requires := strings.Replace(string(own), "module "+name, "module example.com/outside", 1)
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	must(t, err)
	for file, content := range map[string]string{
		"main.go": string(example), "imports.go": imports + ")\n", "go.sum": string(sums),
		"go.mod": requires + "\nrequire " + name + " v0.0.0\n\nreplace " + name + " => " + root + "\n",
	} {
		must(t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o644))
	}
	run := exec.CommandContext(t.Context(), "go", "run", "-mod=mod", ".")
	run.Dir = dir
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{`"op":"set","type":"string","key":"greeting","value":"hello"`, `"fields":{"age":"37"}`, "OK: the changes"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is missing:\n%s", want, out)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
