package intake

import (
	"bytes"
	"context"
	"sort"
	"sync"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// Ranges and chunks name their keys and elements. So their rows are loaded on the caller's goroutine, before the
// replica's goroutine decides them.

// runLoaded runs a task, and then releases its rows.
func (r *Receiver) runLoaded(ctx context.Context, t *Task, rows *preload.Job) error {
	defer rows.Release()
	return r.core.Run(ctx, t)
}

// A turn on a slow disk has at most loadedTurn mutations, or its loads would displace the rows that it has found in
// the caches. It gets shorter until its rows fit into memory.
const loadedTurn, shortestTurn, shorterTurn = 512, 8, 8

// turnLoader loads the rows of a range's next turn while the current one is decided and committed. Otherwise the disk
// would be idle for that time, and a standby slower than its primary.
type turnLoader struct {
	core    Tasks
	rng     *Range
	changes []change // nil until the disk is slow
	size    int      // of a turn

	loading sync.WaitGroup
	// job has the rows of changes[from:to].
	job      *preload.Job
	from, to int
}

// needsLoad reports whether a turn should end early, because it began without loaded rows and the disk has turned out
// slow since. The next turn gets its rows loaded.
func (c *rangeCall) needsLoad() bool { return !c.loaded && c.r.core.SlowDisk() }

// change is a mutation of a range. The current turn may be translating the clusters of its versions.
type change struct {
	*event.Mutation
	at     store.MutationPosition
	begins bool // a group
}

func newTurnLoader(core Tasks, rng *Range) *turnLoader {
	return &turnLoader{core: core, rng: rng, size: loadedTurn}
}

func (l *turnLoader) listChanges() {
	for i := range l.rng.Slices {
		s := &l.rng.Slices[i]
		for j := range s.Event.Mutations {
			m := &s.Event.Mutations[j]
			l.changes = append(l.changes, change{
				Mutation: m, at: store.MutationPosition{Position: s.Position, Done: s.number(j)},
				begins: j == 0 || s.Event.Mutations[j-1].Group != m.Group,
			})
		}
	}
}

// next returns the length and the rows of the turn that begins at a position. The caller releases the job.
func (l *turnLoader) next(reached store.MutationPosition) (mutations int, rows *preload.Job) {
	if l.changes == nil && l.core.SlowDisk() {
		l.listChanges()
	}
	from := sort.Search(len(l.changes), func(i int) bool { return l.changes[i].at.Compare(reached) >= 0 })
	if from == len(l.changes) {
		return rangeMutations, nil
	}
	if l.loading.Wait(); l.job == nil || l.from != from {
		l.load(from)
	}
	mutations, rows, l.job = l.to-from, l.job, nil
	if l.to < len(l.changes) {
		l.loading.Go(func() { l.load(l.to) })
	}
	return mutations, rows
}

func (l *turnLoader) load(from int) {
	whole := l.core.LogsOldValues()
	for ; ; l.size /= shorterTurn {
		l.job.Release()
		l.from, l.to = from, min(from+l.size, len(l.changes))
		for l.to < len(l.changes) && !l.changes[l.to].begins {
			l.to++
		}
		l.job = l.core.Preload(func(rows *store.Snapshot) {
			for i := from; i < l.to; i++ {
				l.changes[i].touch(rows, whole)
			}
		})
		if l.job == nil || !l.job.Spent() || l.size <= shortestTurn {
			return
		}
	}
}

// close returns when nothing of the range is read any more.
func (l *turnLoader) close() {
	l.loading.Wait()
	l.job.Release()
}

// touch reads what replaying.read will. With whole, it also reads all elements.
func (m *change) touch(rows *store.Snapshot, whole bool) {
	if m.Expires() {
		return
	}
	meta, ok := rows.TouchMeta(m.Key)
	if !ok {
		return
	}
	replaces := m.Whole || !m.Op.OnElements() && !m.Op.ChangesExpiry()
	if whole || replaces && meta.Version.Time != m.Prev.Time && meta.Version.Time != m.Version.Time { // a conflict
		rows.TouchElements(m.Key, &meta, store.Range{})
	}
	if !m.Type.Undivided() {
		for i := range m.Elements {
			rows.TouchElement(m.Key, &meta, m.Elements[i].Sub)
		}
	}
}

// touchRows reads the stored keys and elements that the chunk's next rows meet.
func (c *chunkCall) touchRows(rows *store.Snapshot) {
	next := c.chunk.Rows[min(c.at.row, len(c.chunk.Rows)):]
	if next = next[:min(len(next), syncVisits)]; len(next) == 0 {
		return
	}
	// The keys are neighbours, so one walk takes fewer reads than a get for each.
	left, last := syncVisits, next[len(next)-1].Key
	if rows.Keys(next[0].Key, func(key []byte, _ *event.Meta) bool {
		left--
		return left > 0 && bytes.Compare(key, last) <= 0
	}) != nil {
		return
	}
	for i := range next {
		m := &next[i]
		if meta, ok := rows.TouchMeta(m.Key); ok && spans(meta.Type) {
			var in store.Range
			if !m.Whole && len(m.Elements) > 0 {
				in.From = m.Elements[0].Sub
			}
			rows.TouchElements(m.Key, &meta, in)
		}
	}
}
