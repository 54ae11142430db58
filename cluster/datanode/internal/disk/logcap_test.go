package disk

import (
	"testing"

	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/partition/logshare"
	"github.com/zankv/zankv/wal"
)

func TestCapOfTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		free, index int64 // GiB of a disk of 1000, beside a log of 10; MiB
		o           SpaceOptions
		want        int64
	}{
		"a quarter of the disk":        {free: 900, want: 250},
		"the stores have most of it":   {free: 100, want: 47},
		"the disk is low":              {free: 31, want: 5},
		"the operator's cap":           {free: 100, o: SpaceOptions{LogDiskBytes: 80 << 30}, want: 80},
		"few descriptors":              {free: 900, o: SpaceOptions{LogFiles: 512}, want: 32},
		"many partitions in each file": {free: 900, index: 8, o: SpaceOptions{LogIndexBytes: 32 << 20}, want: 30},
	} {
		c.o.LogSegmentBytes = 64 << 20
		disk := health.Disk{Size: 1000 << 30, Free: uint64(c.free << 30)}
		got, cut := new(logCap).next(&c.o, disk, &wal.Stats{DiskBytes: 10 << 30, LeastIndexBytes: c.index << 20}, 0)
		if got>>30 != c.want || cut {
			t.Errorf("%s: got %d GiB, cut %t; want %d", name, got>>30, cut, c.want)
		}
	}
}

func TestCapAfterOddMeasurements(t *testing.T) {
	o, log := &SpaceOptions{LogSegmentBytes: 64 << 20}, &wal.Stats{DiskBytes: 250 << 30}
	usual, full := health.Disk{Size: 1000 << 30, Free: 200 << 30}, health.Disk{Size: 1000 << 30}
	var c logCap
	for _, step := range []struct {
		what          string
		disk          health.Disk
		looks         int
		claimed, want int64 // GiB
	}{
		{"the usual disk", usual, 1, 0, 250},
		{"no answer", health.Disk{Unreadable: true}, 2 * calmLooks, 0, 250},
		{"a wrong size", health.Disk{Size: 1 << 30}, 1, 0, 250},
		{"full for two seconds", full, 2 * urgentLooks, 0, 234},
		{"full for long", full, calmLooks, 0, 187},
		{"free again", usual, 1, 0, 250},
		{"a copy is coming", usual, urgentLooks, 300, 134},
	} {
		for range step.looks {
			bytes, _ := c.next(o, step.disk, log, uint64(step.claimed<<30))
			c.bytes.Store(bytes)
		}
		if got := c.bytes.Load() >> 30; got != step.want {
			t.Errorf("%s: got %d GiB, want %d", step.what, got, step.want)
		}
	}
}

// Whatever the disk, work that takes its spare space leaves the log a cap with room for the consumers.
func TestSpareKeepsTheHolds(t *testing.T) {
	const segment = 64 << 20
	for _, configured := range []int64{0, 200 << 30} {
		for _, free := range []uint64{20, 60, 150, 700} {
			for _, held := range []int64{1, 10, 60, 140} {
				o := &SpaceOptions{LogSegmentBytes: segment, LogDiskBytes: configured}
				d, log := health.Disk{Size: 1000 << 30, Free: free << 30}, &wal.Stats{DiskBytes: 190 << 30}
				spare := spareOf(o, &d, log, &logshare.Held{Bytes: held << 30, Largest: "c"})
				keeps := func(claimed int64) bool {
					bytes, _ := new(logCap).next(o, d, log, uint64(claimed))
					return (bytes-segment)/4*3 >= held<<30
				}
				if spare.Holder != "c" || spare.Bytes >= 0 && !keeps(spare.Bytes) || keeps(max(spare.Bytes+1<<30, 0)) {
					t.Errorf("a cap of %d, %d GiB free and %d held: %+v", configured, free, held, spare)
				}
			}
		}
	}
}
