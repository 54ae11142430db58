package metacache

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// TestSavedPlacement saves a view with learners and removals and opens it again.
func TestSavedPlacement(t *testing.T) {
	store, dir, id := memmeta.New(), t.TempDir(), meta.PartitionID{Namespace: "default", Number: 1}
	ns, placements := metatest.Namespace("default", 2, 3)
	if _, err := store.CreateNamespace(t.Context(), ns, placements); err != nil {
		t.Fatal(err)
	}
	want, err := store.UpdatePlacement(t.Context(), id, func(p *meta.Placement) error {
		p.Learners = map[string][]meta.NodeID{meta.RoleJoining: {4}}
		p.Removings = map[meta.NodeID]meta.Removal{5: {RaftID: 4, Time: 1766512345678901234}}
		p.RaftIDs[4], p.MaxRaftID = 5, 5
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	k, err := Open(store, 1, dir, "c", slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	k.publish(store.View())
	if k, err = Open(store, 1, dir, "c", slog.Default()); err != nil {
		t.Fatal(err)
	}
	want.Revision = 0 // isn't saved
	if got := k.saved.view(); !got.Saved || !reflect.DeepEqual(got.Partition(id).Placement, want) {
		t.Errorf("opened %+v, want %+v", got.Partition(id).Placement, want)
	}
}

// TestSavedPlacementOfV1 opens a view that release 1 saved. It has neither learners nor removals.
func TestSavedPlacementOfV1(t *testing.T) {
	const saved = `{"cluster_id":"c","revision":9,"namespaces":{"default":{"namespace":{"PartitionNum":1,"Replica":1,"PartitionHash":"crc16","MinGID":10000,"MagicCode":7,"OptimizedFsync":false,"Forward":true},` +
		`"placements":[{"RaftNodes":[1],"RaftIDs":{"1":1},"MaxRaftID":1}],"leaders":[{"Node":1,"Term":2}]}},"nodes":[]}`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, datadir.PlacementFile), []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := Open(memmeta.New(), 1, dir, "c", slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	id := meta.PartitionID{Namespace: "default"}
	want := meta.Placement{Partition: id, Nodes: []meta.NodeID{1}, RaftIDs: map[meta.NodeID]uint64{1: 1}, MaxRaftID: 1}
	if got := k.saved.view().Partition(id); got == nil || !reflect.DeepEqual(got.Placement, want) {
		t.Errorf("opened %+v, want %+v", got, want)
	}
}
