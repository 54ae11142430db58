package metatest

import (
	"reflect"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// deletedAt is when the tests delete a namespace.
var deletedAt = time.Unix(1766512345, 678901234)

func deleted(grace time.Duration) func(*meta.Namespace) error {
	return func(ns *meta.Namespace) error { return ns.Delete(deletedAt, grace) }
}

func testUndelete(t *testing.T, connect func(*testing.T) meta.Store) {
	s, other := connect(t), connect(t)
	ns, placements := Namespace("default", 2, 3)
	created := must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	_, err := s.Update(t.Context(), "default", (*meta.Namespace).Undelete)
	wantIs(t, err, meta.ErrStale)
	for _, grace := range []time.Duration{-1, meta.MaxGrace + 1} {
		if _, err := s.Update(t.Context(), "default", deleted(grace)); err == nil {
			t.Errorf("deleted with a grace time of %s", grace)
		}
	}
	must[meta.Namespace](t)(s.Update(t.Context(), "default", deleted(time.Hour)))
	v := Until(t, other, "the deletion", func(v *meta.View) bool { return v.Namespaces["default"] != nil && v.Namespaces["default"].Deleted() })
	if got := v.Namespaces["default"]; got.Deletion.Until-got.Deletion.Time != int64(time.Hour) || len(got.Partitions) != 2 {
		t.Errorf("shown is %+v", got)
	}
	_, err = s.CreateNamespace(t.Context(), ns, placements)
	wantIs(t, err, meta.ErrExists)
	wantIs(t, s.PurgeNamespace(t.Context(), "default", deletedAt.Add(time.Hour-1)), meta.ErrStale)
	again := must[meta.Namespace](t)(other.Update(t.Context(), "default", (*meta.Namespace).Undelete))
	created.LocalStamps = again.LocalStamps
	if created.Version += 2; !reflect.DeepEqual(again, created) {
		t.Errorf("brought back is %+v, want %+v", again, created)
	}
	wantIs(t, s.PurgeNamespace(t.Context(), "default", deletedAt.Add(2*time.Hour)), meta.ErrStale)
	wantIs(t, s.PurgeNamespace(t.Context(), "none", deletedAt), meta.ErrNotFound)
}

func testPurge(t *testing.T, connect func(*testing.T) meta.Store) {
	s, other := connect(t), connect(t)
	ns, placements := Namespace("default", 130, 3) // more partitions than etcd allows operations
	created := must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	id := meta.PartitionID{Namespace: "default", Number: 7}
	must[meta.Placement](t)(s.UpdatePlacement(t.Context(), id, join(9)))
	if err := s.SetLeader(t.Context(), meta.Leader{Partition: id, Node: 1, Term: 4}); err != nil {
		t.Fatal(err)
	}
	gone := must[meta.Namespace](t)(s.Update(t.Context(), "default", deleted(time.Hour)))
	now := deletedAt.Add(time.Hour)
	if err := s.PurgeNamespace(t.Context(), "default", now); err != nil {
		t.Fatal(err)
	}
	want := &meta.Purge{
		Name: "default", MagicCode: created.MagicCode, MinGID: created.MinGID, Partitions: 130, Time: now.UnixNano(), Nodes: []meta.NodeID{1, 2, 3, 9},
		Version: 2, Stamp: gone.LocalStamps["deletion"],
	}
	v := Until(t, other, "no namespace", func(v *meta.View) bool {
		if len(v.Namespaces) > 0 && v.Purges[created.MagicCode] != nil {
			t.Errorf("a view has both the namespace and the order to delete its data")
		}
		return len(v.Purges) > 0
	})
	if got := v.Purged(created.MagicCode); !reflect.DeepEqual(got, want) || len(v.Namespaces) != 0 {
		t.Errorf("the order is %+v, want %+v; namespaces %v", got, want, v.Namespaces)
	}
	wantIs(t, s.SetLeader(t.Context(), meta.Leader{Partition: id, Node: 1, Term: 5}), meta.ErrNotFound)
	wantIs(t, s.RestoreNamespace(t.Context(), created, placements), meta.ErrStale)
	for _, node := range []meta.NodeID{1, 3, 3, 9, 77} {
		if err := s.ConfirmPurge(t.Context(), created.MagicCode, node); err != nil {
			t.Fatal(err)
		}
	}
	v = Until(t, other, "one node left", func(v *meta.View) bool {
		return v.Purges[created.MagicCode] != nil && len(v.Purges[created.MagicCode].Nodes) == 1
	})
	if left := v.Purges[created.MagicCode].Nodes[0]; left != 2 {
		t.Errorf("node %d is left, want 2", left)
	}
	for range 2 {
		if err := s.ConfirmPurge(t.Context(), created.MagicCode, 2); err != nil {
			t.Fatal(err)
		}
	}
	Until(t, other, "no order", func(v *meta.View) bool { return len(v.Purges) == 0 })
}

func testPurgeAndCreate(t *testing.T, connect func(*testing.T) meta.Store) {
	s, other := connect(t), connect(t)
	ns, placements := Namespace("default", 2, 3)
	first := must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	must[meta.Namespace](t)(s.Update(t.Context(), "default", deleted(0)))
	if err := s.PurgeNamespace(t.Context(), "default", deletedAt); err != nil {
		t.Fatal(err)
	}
	ns.MagicCode++
	second := must[meta.Namespace](t)(s.CreateNamespace(t.Context(), ns, placements))
	if second.MinGID == first.MinGID {
		t.Errorf("both namespaces have the raft groups from %d", first.MinGID)
	}
	v := Until(t, other, "the second namespace", func(v *meta.View) bool {
		return v.Namespaces["default"] != nil && v.Namespaces["default"].MagicCode == ns.MagicCode
	})
	if v.Purged(first.MagicCode) == nil || v.Purged(second.MagicCode) != nil {
		t.Errorf("the orders are %+v, want one about the first namespace", v.Purges)
	}
	wantIs(t, s.PurgeNamespace(t.Context(), "default", deletedAt), meta.ErrStale)
}
