package partition

import (
	"hash/maphash"

	"github.com/zankv/zankv/cdc/event"
)

// Limits of one generation of absences.
const (
	absentKeys  = 4096
	absentBytes = 1 << 20
)

// absences records whether keys that were absent when they were watched have been written since.
// The state can't tell: a key that was created and removed again leaves no trace there. There are
// two generations, so that only keys that nobody has watched for long are forgotten. A forgotten
// key gets a number that was never used before.
type absences struct {
	young, old map[string]uint64
	bytes      int // size of the young keys
	numbers    uint64
}

// number returns a key's number, which changes with each write.
func (a *absences) number(key []byte) uint64 {
	if n, ok := a.young[string(key)]; ok {
		return n
	}
	n, ok := a.old[string(key)]
	if !ok {
		a.numbers++
		n = a.numbers
	}
	if a.young == nil || len(a.young) >= absentKeys || a.bytes >= absentBytes {
		a.old, a.young, a.bytes = a.young, make(map[string]uint64), 0
	}
	a.young[string(key)] = n
	a.bytes += len(key)
	return n
}

// written records a write to a key.
func (a *absences) written(key []byte) {
	for _, generation := range []map[string]uint64{a.young, a.old} {
		if _, watched := generation[string(key)]; watched {
			a.numbers++
			generation[string(key)] = a.numbers
		}
	}
}

func (a *absences) any() bool { return len(a.young)+len(a.old) > 0 }

// WatchTerm implements command.Watcher.
func (v *flightView) WatchTerm() uint64 { return v.eval.proposer.term }

// WatchAbsent implements command.Watcher.
func (v *flightView) WatchAbsent(key []byte) uint64 { return v.eval.memo.absent.number(key) }

// replayedWriteCounts counts the writes from other clusters that change an element but leave the key's version as
// it is. It has one count per hash of a key. Keys that share a count can make EXEC fail without
// need, which is allowed. The memory is allocated at the first such write.
type replayedWriteCounts []uint64

const olderCounts = 1024

var olderSeed = maphash.MakeSeed()

func (o *replayedWriteCounts) written(key []byte) {
	if *o == nil {
		*o = make(replayedWriteCounts, olderCounts)
	}
	(*o)[maphash.Bytes(olderSeed, key)%olderCounts]++
}

func (o replayedWriteCounts) number(key []byte) uint64 {
	if o == nil {
		return 0
	}
	return o[maphash.Bytes(olderSeed, key)%olderCounts]
}

// WatchOlder implements command.Watcher.
func (v *flightView) WatchOlder(key []byte) uint64 { return v.eval.older.number(key) }

// noteChanges handles the mutations that the open batch has got from the n-th on. It wakes the
// commands that wait for their keys, and records the writes for WATCH. If the batch is dropped, a
// watched key counts as written all the same.
func (ld *leader) noteChanges(b *batch, n int) {
	ld.wake(b, n)
	ld.evaluator.memo.mutated = ld.evaluator.memo.mutated || len(b.ev.Mutations) > n
	if ld.evaluator.memo.absent.any() {
		for i := n; i < len(b.ev.Mutations); i++ {
			if m := &b.ev.Mutations[i]; m.Op != event.OpExpire && m.Op != event.OpRange {
				ld.evaluator.memo.absent.written(m.Key)
			}
		}
	}
}
