package archtest

import (
	"go/ast"
	"slices"
	"testing"
)

// TestNodeOnlyWires keeps duties out of package datanode. It may have no handler, metric or ticker of its
// own, and few functions.
func TestNodeOnlyWires(t *testing.T) {
	const most, advice = 64, `see "A duty of a node" in developing.md`
	duties := []string{"http.ResponseWriter", "metric.Desc", "prometheus.NewDesc", "time.NewTicker"}
	functions := 0
	for _, s := range tree(t) {
		if s.test || s.folder != "cluster/datanode" {
			continue
		}
		for _, name := range uses(s.file, duties) {
			t.Errorf("package datanode uses %s: %s", name, advice)
		}
		for _, d := range s.file.Decls {
			if _, ok := d.(*ast.FuncDecl); ok {
				functions++
			}
		}
	}
	if functions == 0 || functions > most {
		t.Errorf("package datanode has %d functions, want 1 to %d: %s", functions, most, advice)
	}
}

// TestFewOpenANode keeps tests from growing harnesses of their own.
func TestFewOpenANode(t *testing.T) {
	openers := []string{"cli/zankv", "cluster/local", "cli/test/testnode"}
	for _, s := range tree(t) {
		if len(uses(s.file, []string{"datanode.Open"})) > 0 && (s.test || !slices.Contains(openers, s.folder)) {
			t.Errorf("%s calls datanode.Open: use package local, virtual or testnode", s.path)
		}
	}
}
