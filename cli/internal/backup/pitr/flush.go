package pitr

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
)

// flushSpread is how far apart the partitions may execute one FLUSHDB.
const flushSpread = 10 * time.Second

// flushes has the time of each partition's last deletion of a range, in ns.
type flushes map[uint32]int64

// last returns when the last of them reached its first partition, or the zero time.
func (f flushes) last() time.Time {
	times := slices.Sorted(maps.Values(f))
	for _, t := range times {
		if times[len(times)-1]-t <= int64(flushSpread) {
			return time.Unix(0, t).UTC()
		}
	}
	return time.Time{}
}

// flushedKeys has the keys that a range has deleted, and that nobody has written since.
type flushedKeys map[string]bool

// note is called before a mutation is applied to a state. It ignores keys that would have expired by now, because
// nobody brings those back.
func (f flushedKeys) note(state *event.Fold, m *event.Mutation) {
	if m.Op != event.OpRange {
		delete(f, string(m.Key))
		return
	}
	now := time.Now().UnixMilli()
	for _, key := range state.Keys() {
		meta, _ := state.Get([]byte(key))
		if key >= string(m.Key) && (len(m.Value) == 0 || key < string(m.Value)) &&
			(meta.ExpireAt == 0 || meta.ExpireAt > now) {
			f[key] = true
		}
	}
}
