package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A bulk load writes no zeros, and leaves no raw segment to the small appends after it.
func TestBulkLoadNeedsNoZeros(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		o := testOptions(t.TempDir())
		o.SegmentBytes, o.NoPrezero = 4<<20, false
		l := mustOpen(t, o)
		var all []raftpb.Entry
		// write appends for three segments, and reports whether the last one is raw.
		write := func(size int, pause time.Duration) bool {
			for range 3 * int(o.SegmentBytes) / size {
				next := ents(1, uint64(len(all)+1), uint64(len(all)+2), size)
				mustAppend(t, l, Update{Group: 1, Entries: next, MustSync: true})
				all = append(all, next...)
				time.Sleep(pause)
			}
			return l.writer.active.raw
		}
		if write(256<<10, 100*time.Millisecond) {
			t.Error("slow appends have left a segment raw")
		}
		if write(140<<10, 10*time.Millisecond) {
			t.Error("the appends of pipelining clients have left a segment raw")
		}
		if !write(256<<10, 10*time.Millisecond) {
			t.Error("a bulk load has waited for zeros")
		}
		for range 3 {
			time.Sleep(2 * bulkLasts)
			synctest.Wait()
			next := ents(1, uint64(len(all)+1), uint64(len(all)+2), 10)
			mustAppend(t, l, Update{Group: 1, Entries: next, MustSync: true})
			all = append(all, next...)
		}
		if l.writer.active.raw {
			t.Error("small appends go to a raw segment")
		}
		mustClose(t, l)
		l = mustOpen(t, o)
		wantEntries(t, readAll(t, l.Group(1), 1), all)
		mustClose(t, l)
	})
}
