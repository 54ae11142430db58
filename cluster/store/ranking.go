package store

import (
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
)

// A ranking is a sorted set's score rows in memory, in a tree that counts. It answers ranks, counts and
// offsets in O(log n), and no deleted rows lie in its way. The engine can only walk.
//
// A set gets a ranking after somebody called WantRanking. The goroutine that applies keeps the ranking up to date: each Commit publishes a new version, which shares all unchanged nodes
// with the last one, before it writes the engine. So a reader with a snapshot of the engine finds the
// version for the snapshot's position: it is the latest one that isn't newer than the snapshot. Only a
// reader that is overtaken by several commits finds none, and walks.
//
// Rankings depend on what is read, so they differ between replicas. They aren't content.
type ranking struct {
	latest atomic.Pointer[rankVersion]
	used   atomic.Bool // since the last look of TendRankings

	// The goroutine that applies owns the rest.
	name    string       // key and generation, as in the rows
	changes []rankChange // since the last version, or since the building began
	bytes   int64
	built   chan *btree.Set[string] // delivers the rows, or nil, when they are read
	overrun bool                    // too much changed meanwhile
}

// rankVersion is a ranking after an entry. It never changes.
type rankVersion struct {
	from   uint64 // the applied index from which on it holds
	rows   *btree.Set[string]
	before *rankVersion
}

// rankChange is one row that a commit writes or deletes.
type rankChange struct {
	row     string // score and member
	removed bool
}

const (
	// rankVersions is how many versions a reader can choose from.
	rankVersions = 4
	// rankRow is the memory that a row takes besides its bytes.
	rankRow = 40
	// maxRanked is the default of Cache.mostRanked. maxRankings bounds a store's number of rankings.
	maxRanked   = 64 << 20
	maxRankings = 256
	// maxRankChanges bounds the changes that are kept while a ranking is built.
	maxRankChanges = 1 << 20
)

// rankings are the rankings of a store.
type rankings struct {
	// byName holds those that readers may use. The goroutine that applies replaces the map.
	byName atomic.Pointer[map[string]*ranking]
	wanted struct {
		sync.Mutex
		name string // the last set that was read slowly, or ""
	}
	// The goroutine that applies owns the rest.
	building *ranking
	bytes    int64           // memory of all, as it was noted last
	refused  map[string]bool // sets that were too large since the last look
	looked   time.Time       // when unused ones were dropped
}

// of returns the set's ranking, or nil. name is key and generation, as in the rows.
func (r *rankings) of(name []byte) *ranking {
	all := r.byName.Load()
	if all == nil {
		return nil
	}
	return (*all)[string(name)]
}

// noting returns the ranking for which the goroutine that applies must note the changes of a set.
func (r *rankings) noting(name []byte) *ranking {
	if r.building != nil && r.building.name == string(name) {
		return r.building
	}
	return r.of(name)
}

// publish makes the noted changes part of the ranking from an applied index on.
func (r *ranking) publish(from uint64) {
	last := r.latest.Load()
	if last == nil { // still being built
		if len(r.changes) > maxRankChanges {
			r.changes, r.overrun = nil, true
		}
		return
	}
	next := &rankVersion{from: from, rows: last.rows.Copy(), before: last.trimmed(rankVersions - 1)}
	r.apply(next.rows)
	r.latest.Store(next)
}

func (r *ranking) apply(rows *btree.Set[string]) {
	for _, c := range r.changes {
		before := rows.Len()
		if c.removed {
			rows.Delete(c.row)
		} else {
			rows.Insert(c.row)
		}
		r.bytes += int64(rows.Len()-before) * int64(len(c.row)+rankRow)
	}
	clear(r.changes)
	r.changes = r.changes[:0]
}

// trimmed returns a copy of a version with at most n versions in its chain.
func (v *rankVersion) trimmed(n int) *rankVersion {
	if v == nil || n == 0 {
		return nil
	}
	return &rankVersion{from: v.from, rows: v.rows, before: v.before.trimmed(n - 1)}
}

// at returns the rows as of an entry, or nil if they aren't known.
func (v *rankVersion) at(index uint64) *btree.Set[string] {
	for ; v != nil; v = v.before {
		if v.from <= index {
			return v.rows
		}
	}
	return nil
}

// ranked returns the members of a sorted set as of the snapshot, or nil if there is no ranking. prefix
// is that of the set's score rows.
func (n *Snapshot) ranked(prefix []byte) *btree.Set[string] {
	if n.of == nil {
		return nil
	}
	r := n.of.rankings.of(prefix[1:])
	if r == nil {
		return nil
	}
	r.used.Store(true)
	version := r.latest.Load()
	if n.live == nil {
		return version.at(n.appliedIndex())
	}
	if over := n.reader.(overlaid).over; over != nil {
		return over.ranked(prefix, version.rows)
	}
	return version.rows
}

// appliedIndex returns the index of the last entry that the snapshot includes. If that can't be read it
// returns 0, for which no ranking is known.
func (n *Snapshot) appliedIndex() uint64 {
	n.applied.once.Do(func() {
		if st, err := n.State(); err == nil {
			n.applied.index = st.Applied.Index
		}
	})
	return n.applied.index
}

// rankOf returns the number of rows before a row.
func rankOf(rows *btree.Set[string], row []byte) int {
	return sort.Search(rows.Len(), func(i int) bool {
		at, _ := rows.GetAt(i)
		return at >= string(row)
	})
}

// rankRange returns the ranks [from, to) of the rows in a range, without those to skip. lower and upper
// are full keys; upper is nil for the end of the set.
func rankRange(rows *btree.Set[string], prefix, lower, upper []byte, in *ScoreRange) (from, to int) {
	to = rows.Len()
	if in.From != nil {
		from = rankOf(rows, lower[len(prefix):])
	}
	if in.To != nil {
		to = rankOf(rows, upper[len(prefix):])
	}
	skip := int(min(max(in.Skip, 0), math.MaxInt32))
	if in.Reverse {
		return from, to - skip
	}
	return from + skip, to
}

// visitRanked visits rows by rank in [from, to).
func visitRanked(rows *btree.Set[string], from, to int, reverse bool, visit func(score float64, member []byte) bool) error {
	if from >= to {
		return nil
	}
	var member []byte
	var problem error
	left := to - from
	each := func(row string) bool {
		if len(row) < 8 {
			problem = corruptf("score row: % x", row)
			return false
		}
		left--
		member = append(member[:0], row...)
		return visit(readScore(member), member[8:]) && left > 0
	}
	if reverse {
		last, _ := rows.GetAt(to - 1)
		rows.Descend(last, each)
	} else {
		first, _ := rows.GetAt(from)
		rows.Ascend(first, each)
	}
	return problem
}

// noteScores lets the mutation's changes of score rows be noted if the set has a ranking.
func (a *Apply) noteScores(m *event.Mutation) {
	a.ranking = nil
	r := &a.s.rankings
	if m.Type != event.TypeZSet || r.building == nil && r.byName.Load() == nil {
		return
	}
	a.key = appendElementsKey(a.key[:0], famScore, m.Key, m.Generation)
	if a.ranking = r.noting(a.key[1:]); a.ranking != nil && !slices.Contains(a.ranked, a.ranking) {
		a.ranked = append(a.ranked, a.ranking)
	}
}

// publishRankings makes the collected entries part of the rankings. It comes before the engine's write,
// so that whoever reads the new rows finds the new rankings.
func (a *Apply) publishRankings() {
	for _, r := range a.ranked {
		r.publish(a.state.Applied.Index)
	}
	clear(a.ranked)
	a.ranked = a.ranked[:0]
}
