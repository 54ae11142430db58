package wal

import (
	"bytes"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"
)

// Direct and cached writes alternate in the same blocks of real files, while a reader follows the log's end
// through the kernel's cache.
func TestDirectAndCachedWritesMix(t *testing.T) {
	o := Options{Dir: t.TempDir(), SegmentBytes: 2<<20 + 1000, CacheBytes: 1, Logger: slog.New(slog.DiscardHandler)}
	r := rand.New(rand.NewPCG(1, 2))
	var want []raftpb.Entry
	for range 3 {
		l, direct := mustOpen(t, o), 0
		written := make(chan raftpb.Entry, 1)
		var reading sync.WaitGroup
		reading.Go(func() {
			for e := range written {
				wantStored(t, l, e)
			}
		})
		for range 150 {
			size := r.IntN([]int{100, 3 * directBlock, 30 * directBlock}[r.IntN(3)])
			if r.IntN(75) == 0 {
				size = mostDirect
			}
			next := uint64(len(want) + 1)
			u := Update{Group: 1, Entries: ents(1, next, next+1, size), MustSync: r.IntN(4) > 0}
			if err := l.Append([]Update{u}); err != nil || u.MustSync && l.synced.Load() != l.writer.seq {
				t.Errorf("entry %d: %v; frame %d of %d is durable", next, err, l.synced.Load(), l.writer.seq)
			}
			if d := l.writer.direct; d != nil && d.end == l.writer.off {
				direct++
			}
			want = append(want, u.Entries[0])
			written <- u.Entries[0]
		}
		close(written)
		reading.Wait()
		for _, e := range want {
			wantStored(t, l, e)
		}
		if d := l.writer.direct; direct < 50 && d != nil && !d.refused {
			t.Errorf("only %d of 150 writes were direct", direct)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func wantStored(t *testing.T, l *Log, want raftpb.Entry) {
	got, err := l.Group(1).Entries(want.Index, want.Index+1, math.MaxUint64)
	if err != nil || len(got) != 1 || !bytes.Equal(got[0].Data, want.Data) {
		t.Errorf("entry %d is missing or has other data: %v", want.Index, err)
	}
}

// A direct write syncs only its own blocks, so it must not follow a write that isn't synced.
func TestUnsyncedFrameIsSyncedWithTheNext(t *testing.T) {
	l := mustOpen(t, Options{Dir: t.TempDir(), SegmentBytes: 1 << 20})
	defer func() { _ = l.Close() }()
	mustAppend(t, l, Update{Group: 1, Entries: ents(1, 1, 2, 3*directBlock)})
	mustAppend(t, l, Update{Group: 1, Entries: ents(1, 2, 3, 10), MustSync: true})
	if d := l.writer.direct; d != nil && d.end != 0 || l.writer.dirty {
		t.Error("the second frame was written without a sync of the whole file")
	}
}
