package metatest

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// testGrowth makes the largest transaction that a growth may need.
func testGrowth(t *testing.T, connect func(*testing.T) meta.Store) {
	const from, to = meta.MaxGrownPartitions / 4, meta.MaxGrownPartitions / 2
	s, other := connect(t), connect(t)
	ofDatabase := func(number, partitions int) (meta.Namespace, []meta.Placement) {
		ns, placements := Namespace(database.Name("default", number), partitions, 3)
		ns.Database, ns.MagicCode = number, int64(partitions+number)
		return ns, placements
	}
	for number := range 2 {
		ns, placements := ofDatabase(number, from)
		must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	}
	before := Until(t, other, "both", func(v *meta.View) bool { return len(v.Family("default")) == 2 }).Family("default")
	plan := func(*meta.View) (all []meta.Successor, _ error) {
		for number, old := range before {
			var next meta.Successor
			next.Namespace, next.Placements = ofDatabase(number, to)
			next.Growths = []meta.Growth{{MagicCode: old.MagicCode, MinGID: old.MinGID}}
			all = append(all, next)
		}
		return all, nil
	}
	if err := s.ReplaceNamespaces(t.Context(), "default", plan); err != nil {
		t.Fatal(err)
	}
	grown := Until(t, other, "the growth", func(v *meta.View) bool { return len(v.Namespaces["default"].Partitions) != from })
	for _, ns := range grown.Family("default") {
		if len(ns.Partitions) != to || ns.MinGID <= before[1].MinGID {
			t.Errorf("%s has %d partitions, from group %d on", ns.Name, len(ns.Partitions), ns.MinGID)
		}
	}
	wantIs(t, s.ReplaceNamespaces(t.Context(), "default", plan), meta.ErrStale)
	late, placements := ofDatabase(2, from)
	_, err := s.CreateNamespace(t.Context(), late, placements)
	wantIs(t, err, meta.ErrStale)
}
