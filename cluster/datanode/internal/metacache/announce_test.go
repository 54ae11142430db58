package metacache

import (
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// TestAnnouncementOfPurgedNamespace has an announcement still queued when its namespace is created again.
func TestAnnouncementOfPurgedNamespace(t *testing.T) {
	store, id := memmeta.New(), meta.PartitionID{Namespace: "default"}
	ns, placements := metatest.Namespace("default", 1, 3)
	ns, err := store.CreateNamespace(t.Context(), ns, placements)
	if err != nil {
		t.Fatal(err)
	}
	var a Announcer
	a.init()
	announce := func(of *meta.Namespace, l meta.Leader) meta.NodeID {
		a.Announce(of, l)
		if err := a.announceAll(t.Context(), store); err != nil {
			t.Fatal(err)
		}
		return store.View().Partition(id).Leader.Node
	}
	purged := ns
	purged.MagicCode--
	if got := announce(&purged, meta.Leader{Partition: id, Node: 1, Term: 9}); got != 0 {
		t.Errorf("node %d leads, as it did in the purged namespace", got)
	}
	if got := announce(&ns, meta.Leader{Partition: id, Node: 2, Term: 2}); got != 2 {
		t.Errorf("node %d leads, want 2", got)
	}
}
