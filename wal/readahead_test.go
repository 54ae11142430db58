package wal

import (
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// The log has overwritten entries, large ones, and an index with one mark for each span.
func TestReadAheadReadsTheLogOnce(t *testing.T) {
	const groups = 6
	random, fs := rand.New(rand.NewPCG(testkit.Seed(t), 0)), &countingFS{FS: OS}
	o := testOptions(t.TempDir())
	o.SegmentBytes, o.IndexBytes, o.FS = 4<<20, 1, fs
	l := mustOpen(t, o)
	var logs, got [groups][]raftpb.Entry
	for term := range uint64(3000) {
		id, size := random.IntN(groups), random.IntN(2000)
		if term%1000 == 500 {
			size = largeBuffer
		}
		if random.IntN(100) == 0 {
			logs[id] = logs[id][:max(len(logs[id])-3, 0)]
		}
		next := uint64(len(logs[id]) + 1)
		logs[id] = append(logs[id], ents(term+1, next, next+2, size)...)
		mustAppend(t, l, Update{Group: uint64(id), Entries: logs[id][next-1:]})
	}
	written := int64(l.Stats().Bytes)
	mustClose(t, l)
	l = mustOpen(t, o)
	defer mustClose(t, l)
	var wants []Want
	for id := range uint64(groups) {
		wants = append(wants, Want{Group: l.Group(id), Next: 100*id + 1, Last: uint64(len(logs[id])) - id})
	}
	fs.read.Store(0)
	for slices.ContainsFunc(wants, func(w Want) bool { return !w.Done }) {
		ReadAhead(wants, 512<<10)
		for id, w := range wants {
			must(t, w.Err)
			got[id] = append(got[id], w.Entries...)
		}
	}
	for id := range groups {
		wantEntries(t, got[id], logs[id][100*id:len(logs[id])-id])
	}
	if read := fs.read.Load(); read > 2*written { // a group reads a part again after each of its overwrites
		t.Errorf("%d bytes were read of a log of %d", read, written)
	}
}

func TestPageCacheKeepsTheBlocksUsedLast(t *testing.T) {
	var c pageCache
	c.start()
	for n := range int64(2 * cachedBlocks) {
		c.use(fileBlock{number: 0})
		if old, full := c.use(fileBlock{number: n}); full != (n >= cachedBlocks) || full && old.number != n-cachedBlocks+1 {
			t.Fatalf("block %d displaces %d: %t", n, old.number, full)
		}
	}
}
