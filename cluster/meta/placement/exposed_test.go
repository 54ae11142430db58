package placement

import (
	"fmt"
	"strings"
	"testing"
	"unicode"

	"github.com/zankv/zankv/cluster/meta"
)

// TestExposed names each node by its data centre. A capital letter is a node that is away.
func TestExposed(t *testing.T) {
	for _, c := range []struct {
		voters, others string
		wanted         int
		want           string
	}{
		{"abc", "ab", 3, ""},
		{"bbc", "a", 3, "2 of 3 in b"},
		{"bbc", "A", 3, ""},
		{"bbc", "c", 3, ""},
		{"bbb", "c", 3, "3 of 3 in b"},
		{"bbb", "b", 3, ""},
		{"abcc", "d", 3, ""},
		{"abcc", "d", 4, "2 of 4 in c"},
		{"aabbc", "d", 5, ""},
		{"aa", "b", 2, "2 of 2 in a"},
		{"a", "b", 1, ""},
	} {
		b, id := meta.NewBuilder(), meta.PartitionID{Namespace: "n"}
		p := &meta.Placement{Partition: id}
		for i, dc := range c.voters + c.others {
			node := meta.NodeID(i + 1)
			b.SetNode(node, &meta.Node{ID: node, Tags: map[string]string{dcTag: strings.ToLower(string(dc))}})
			b.SetLive(node, unicode.IsLower(dc))
			if i < len(c.voters) {
				p.Nodes = append(p.Nodes, node)
			}
		}
		b.SetNamespace("n", &meta.Namespace{Partitions: 1, Replicas: c.wanted})
		b.SetPlacement(id, p)
		v, _ := b.View(1)
		got := ""
		for _, e := range Exposed(v) {
			got += fmt.Sprintf("%d of %d in %s", e.There, e.Voters, e.DC)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
