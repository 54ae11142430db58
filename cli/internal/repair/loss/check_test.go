//zankv:test system
package loss

import (
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/repair/contents"
)

// A snapshot keeps the chain whole, but hides the writes before it.
func TestSnapshotHidesMissingWrites(t *testing.T) {
	s := streamtest.New(1)
	s.Event()
	s.Snapshot(1)
	f := &finder{begun: map[uint32]event.Position{}, reach: &contents.Reach{}, cluster: "dc-a", database: "default"}
	for i, u := range s.Units {
		if err := f.add(u.Messages[0].Value); (err != nil) != (u.Event == nil) {
			t.Errorf("unit %d: %v", i, err)
		}
	}
}
