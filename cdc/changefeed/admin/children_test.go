package admin

import (
	"context"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// A node dies after it has changed a parent. Another node makes the children follow.
func TestChildrenFollowAfterACrash(t *testing.T) {
	store := memmeta.New()
	defer store.Close()
	registry := store.Changefeeds()
	s := NewServer(Options{
		Registry: registry, Partitions: func(string) (uint32, bool) { return 0, false },
		Databases: func(string) []int { return []int{2} },
	})
	parent := changefeed.Spec{ID: "f", Namespace: "jobs", SinkURI: "file:///a", AllDatabases: true, Created: 1}
	parent.SetDefaults()
	// child returns the child's definition after a change of the parent and one call of
	// KeepChildren.
	child := func(change func(context.Context) error, late, wantDone bool) *changefeed.Spec {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		if err := change(ctx); err != nil {
			t.Fatal(err)
		}
		if done := s.KeepChildren(ctx, late); done != wantDone {
			t.Fatalf("done is %v", done)
		}
		if f := registry.View().Feeds["f_db2"]; f != nil {
			return &f.Spec
		}
		return nil
	}
	create := func(ctx context.Context) error { return registry.Create(ctx, parent) }
	pause := func(ctx context.Context) (err error) {
		parent.Paused, parent.Generation = true, 1
		_, err = registry.Update(ctx, parent)
		return err
	}
	remove := func(ctx context.Context) error { return registry.Remove(ctx, "f") }
	if c := child(create, false, true); c == nil || c.Paused {
		t.Fatalf("after the creation: %+v", c)
	}
	if c := child(pause, false, true); c == nil || !c.Paused {
		t.Fatalf("after the pause: %+v", c)
	}
	if c := child(remove, false, false); c == nil {
		t.Fatal("an early call removed the child")
	}
	parent.Created = 2
	if c := child(create, true, true); c != nil {
		t.Fatalf("another parent of the same id has kept the child: %+v", c)
	}
}
