package pairtest

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A database is first used in dc-b, and dc-a's empty snapshot of it arrives before the syncer of dc-b
// has noticed the database. That is no conflict.
func TestNewDatabaseIsNoConflict(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		a, b := NewSide(t, "dc-a", 1), NewSide(t, "dc-b", 1)
		stop := Carry(t, b, a)
		AllArrives(t, b, a)
		stop()
		MustSet(t, selected(t, b, 1), "first", "b")
		MustSet(t, selected(t, a, 1), "z", "a")
		Carry(t, a, b)
		testkit.Eventually(t, "the full sync is done", func() bool {
			places, err := b.Peer.Places(Context(t), "default_db1")
			if err != nil {
				t.Fatal(err)
			}
			if places[0].ConflictRows > 0 {
				t.Fatalf("dc-b has %d conflicts: %v", places[0].ConflictRows, places[0].Outcomes)
			}
			from := places[0].Senders
			return len(from) == 1 && from[0].Base == nil && from[0].Reached.GetPosition().GetIndex() > 0
		})
	})
}
