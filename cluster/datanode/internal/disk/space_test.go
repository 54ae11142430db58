package disk

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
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
	if got := spaceOf(&health.Disk{Size: 4 << 30, Free: 500 * mib}, enough); got != low {
		t.Errorf("a small disk: %d", got)
	}
	if got := spaceOf(&health.Disk{}, enough); got != enough {
		t.Errorf("a disk that can't be asked: %d", got)
	}
}

func TestBlocksAreCountedInFragments(t *testing.T) {
	free, size := inBytes(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 2})
	if free != 8192 || size != 40960 {
		t.Errorf("%d of %d bytes are free", free, size)
	}
}

func TestClaims(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var cs claims
		want := func(bytes uint64, partition string) {
			t.Helper()
			if claimed, refused := cs.review(); claimed != bytes || refused.Partition != partition {
				t.Errorf("%d bytes are claimed, and %+v is refused; want %d and %q", claimed, refused, bytes, partition)
			}
		}
		fits, waits, never := cs.make("a", 80, 100, 200), cs.make("b", 80, 100, 200), cs.make("c", 80, 100, 200)
		if fits != nil || !errors.Is(waits, ErrLogGivesWay) || never == nil || errors.Is(never, ErrLogGivesWay) {
			t.Errorf("three claims: %v; %v; %v", fits, waits, never)
		}
		want(160, "c")
		for range 4 {
			time.Sleep(10 * time.Second)
			if cs.make("a", 50, 0, 200) != nil || cs.make("b", 80, 0, 200) == nil {
				t.Error("the first claim has lost its place")
			}
		}
		want(130, "b")
		if err := errors.Join(cs.make("a", 0, 80, 200), cs.make("b", 80, 80, 200)); err != nil {
			t.Error(err)
		}
		want(80, "")
	})
}
