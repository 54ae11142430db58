package partition

import (
	"hash/maphash"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

const (
	// A generation of watchedKeys has its share of watchedPerNamespace keys, and at least leastWatched.
	watchedPerNamespace, leastWatched = 1 << 16, 1 << 12
	watchBuckets                      = 1024
)

func watchedPerPartition(partitions int) int {
	return max(watchedPerNamespace/max(partitions, 1), leastWatched)
}

// watchedKeys numbers the writes that a key's state doesn't show, and knows the last one of each key.
//
// The leader isn't told when a watch ends. So it keeps exact numbers for two generations of recently watched keys.
// All other keys share the numbers of buckets, where a neighbour's write can fail an EXEC without need.
type watchedKeys struct {
	generation int
	young, old map[uint64]uint64 // by the key's hash
	buckets    []uint64          // nil until the first WATCH
	newest     uint64
	began      uint64 // writes before this number are unknown
}

var watchSeed = maphash.MakeSeed()

// watch returns a number for writtenSince. It is never 0.
func (w *watchedKeys) watch(key []byte) uint64 {
	if w.buckets == nil {
		w.newest++
		w.buckets, w.began = make([]uint64, watchBuckets), w.newest
	}
	hash := maphash.Bytes(watchSeed, key)
	last := w.lastWrite(hash)
	if w.young == nil || len(w.young) >= w.generation {
		w.old, w.young = w.young, make(map[uint64]uint64)
	}
	w.young[hash] = last
	return w.newest
}

// lastWrite returns the number of a key's last write, or a higher one.
func (w *watchedKeys) lastWrite(hash uint64) uint64 {
	for _, generation := range [...]map[uint64]uint64{w.young, w.old} {
		if n, ok := generation[hash]; ok {
			return n
		}
	}
	return w.buckets[hash%watchBuckets]
}

func (w *watchedKeys) writtenSince(key []byte, number uint64) bool {
	return w.buckets == nil || number < w.began || w.lastWrite(maphash.Bytes(watchSeed, key)) > number
}

func (w *watchedKeys) written(key []byte) {
	hash := maphash.Bytes(watchSeed, key)
	w.newest++
	w.buckets[hash%watchBuckets] = w.newest
	for _, generation := range [...]map[uint64]uint64{w.young, w.old} {
		if _, ok := generation[hash]; ok {
			generation[hash] = w.newest
		}
	}
}

// note records mutations that were made at the time now, in ms since 1970.
func (w *watchedKeys) note(mutations []event.Mutation, now int64) {
	for i := 0; w.buckets != nil && i < len(mutations); i++ {
		if m := &mutations[i]; command.EscapesToken(m, now) {
			w.written(m.Key)
		}
	}
}

func (w *watchedKeys) noteTouches(writes []event.Mutation) {
	for i := 0; w.buckets != nil && i < len(writes); i++ {
		if m := &writes[i]; command.Modifies(m) {
			w.written(m.Key)
		}
	}
}

// forget frees the memory, and fails all watches. The numbers continue: after a seal, the same term may serve again.
func (w *watchedKeys) forget() { w.young, w.old, w.buckets = nil, nil, nil }

// WatchTerm implements command.Watcher.
func (v *flightView) WatchTerm() uint64 { return v.eval.proposer.term }

// Watch implements command.Watcher.
//
// A write in flight has its number already, but the client's next reads may miss its transaction. So the write must
// count as later than the WATCH, unless it is in the open batch, for which the reply then waits.
func (v *flightView) Watch(key []byte) uint64 {
	const alreadyWritten = 0
	flights, open := v.eval.flights, v.eval.proposer.open
	if b := flights.touched[string(key)]; b == open {
		v.dirty = true
	} else if b != nil {
		return alreadyWritten
	}
	at := flights.keys[string(key)]
	for b := at.batch; b != nil && b != open && at.batch == b && at.mutation < len(b.undo); at = b.undo[at.mutation] {
		if command.Modifies(&b.ev.Mutations[at.mutation]) {
			return alreadyWritten
		}
	}
	return v.eval.watched.watch(key)
}

// WrittenSince implements command.Watcher.
func (v *flightView) WrittenSince(key []byte, number uint64) bool {
	return v.eval.watched.writtenSince(key, number)
}

// noteChanges handles the mutations that the open batch has got from the n-th on. It wakes the
// commands that wait for their keys, and records the writes for WATCH. If the batch is dropped, a
// watched key counts as written all the same.
func (ld *leader) noteChanges(b *batch, n int) {
	ld.wake(b, n)
	ld.evaluator.memo.mutated = ld.evaluator.memo.mutated || len(b.ev.Mutations) > n
	ld.evaluator.watched.note(b.ev.Mutations[n:], b.ev.Wall)
}
