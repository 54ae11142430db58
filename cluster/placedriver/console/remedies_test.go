package console

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

func TestEveryFindingHasACommand(t *testing.T) {
	files, _ := filepath.Glob("../../monitoring/health/*.go") // the pattern is valid
	var codes []health.Code
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\w +Code = "(.*)"`).FindAllSubmatch(source, -1) {
			codes = append(codes, health.Code(m[1]))
		}
	}
	if slices.Sort(codes); !slices.Equal(codes, slices.Sorted(maps.Keys(remedies))) {
		t.Errorf("package health has %v\nremedies has %v", codes, slices.Sorted(maps.Keys(remedies)))
	}
}

func TestFindingsAreGrouped(t *testing.T) {
	found := []health.Finding{{Code: health.NodeDown, Node: 7}, {Code: "time-ahead", Partition: "shop-3"}}
	for i := range 1000 {
		found = append(found, health.Finding{
			Code: "replicas-disagree", Partition: fmt.Sprint("shop-", i), Reason: "they differ",
		})
	}
	found[0].Action = "see placedriver ctl health, and zankv-cdc doctor"
	store := memmeta.New()
	defer store.Close()
	groups := New(Options{Address: "pd:1", Meta: store}).findings(&Cluster{
		Verdict: &health.Report{Findings: found}, Nodes: []Node{{ID: 7, Address: "db7:12380"}},
	})
	if reason := groups[2].Others[1]; reason != "shop-2: they differ" {
		t.Errorf("a reason that doesn't name its partition is shown as %q", reason)
	}
	const action = "see placedriver ctl health --driver pd:1, and zankv-cdc doctor --nodes HOST:GRPC"
	if got := groups[0].Action; got != action {
		t.Errorf("the remedy is %q", got)
	}
	var got []string
	for _, g := range groups {
		got = append(got, fmt.Sprintf("%d+%d %s|%s", len(g.Others), g.More, g.Host, g.Command))
	}
	if want := []string{
		"0+0 db7 (node 7)|systemctl start zankv",
		"0+0 |placedriver ctl namespace repair-time shop --driver pd:1",
		"2+997 |placedriver ctl partition compare shop-0 --driver pd:1",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
