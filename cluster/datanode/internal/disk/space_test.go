package disk

import (
	"testing"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
)

// TestSpaceOf fills a disk and empties it again. A shortage ends above the threshold at which it
// began.
func TestSpaceOf(t *testing.T) {
	const mib = 1 << 20
	const enough, low, none = multiraft.SpaceEnough, multiraft.SpaceLow, multiraft.SpaceNone
	space := enough
	for i, step := range []struct {
		free uint64 // MiB
		want multiraft.Space
	}{
		{9000, enough}, {1000, enough}, {999, low}, {1100, low}, {256, low}, {255, none}, {280, none}, {290, low}, {1124, low}, {1125, enough}, {1000, enough}, {0, none}, {2000, enough},
	} {
		d := health.Disk{Free: step.free * mib, Size: 100000 * mib, Reserve: 5000 * mib}
		if space = spaceOf(&d, space); space != step.want {
			t.Fatalf("step %d, %d MiB are free: %d, want %d", i, step.free, space, step.want)
		}
	}
	if got := spaceOf(&health.Disk{}, enough); got != enough {
		t.Errorf("a disk that can't be asked: %d", got)
	}
}
