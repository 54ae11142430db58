package store

import (
	"bytes"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
)

// A ranking is a sorted set's score rows, or the subkeys of a collection's element rows, in memory, in a tree that
// counts. It answers ranks, counts, offsets and random draws in O(log n), and no deleted rows lie in its way. The
// engine can only walk. For many element rows it holds only their counts (blocks.go).
//
// A collection gets a ranking after somebody called WantRanking. The goroutine that applies keeps the ranking up to
// date: each Commit publishes a new version, which shares all unchanged nodes with the last one,
// before it writes the engine. So a reader with a snapshot of the engine finds the
// version for the snapshot's position: it is the latest one that isn't newer than the snapshot. Only a
// reader that is overtaken by several commits finds none, and walks.
//
// Rankings depend on what is read, so they differ between replicas. They aren't content.
type ranking struct {
	latest atomic.Pointer[rankVersion]
	used   atomic.Bool // since the last look of TendRankings
	blocks *blocks     // instead of latest; it never changes once readers have the ranking
	// removed counts the rows that were deleted, and may still lie between the others.
	removed atomic.Int64

	// The goroutine that applies owns the rest.
	name    string       // the rows' prefix: family, key and generation
	changes []rankChange // since the last version, or since the building began
	bytes   int64
	built   chan rankRows // delivers the rows when they are read
	overrun bool          // too much changed meanwhile
}

// rankVersion is a ranking after an entry. It never changes.
type rankVersion struct {
	from   uint64 // the applied index from which on it holds
	rows   *btree.Set[string]
	before *rankVersion
}

// rankChange is one row that a commit writes or deletes.
type rankChange struct {
	row     string // score and member, or subkey
	removed bool
	delta   int8   // how an element row changes the number of rows
	commit  uint64 // the commit's applied index, while the ranking is built
}

const (
	// rankVersions is how many versions a reader can choose from.
	rankVersions = 4
	// rankRow is the memory that a row takes besides its bytes.
	rankRow = 40
	// maxRanked is the default of Cache.mostRanked. maxRankings bounds a store's number of rankings.
	maxRanked   = 64 << 20
	maxRankings = 256
	// A ranking of elements has a tree for at most mostListed rows, and is dropped at four times as many.
	mostListed = 1 << 16
	// churnFactor is the number of deleted rows per row from which gets are faster than a walk.
	churnFactor = 8
	// maxRankChanges bounds the changes that are kept while a ranking is built.
	maxRankChanges = 1 << 20
)

// rankings are the rankings of a store.
type rankings struct {
	// byName holds those that readers may use. The goroutine that applies replaces the map.
	byName atomic.Pointer[map[string]*ranking]
	wanted struct {
		sync.Mutex
		name    string // the last collection that was read slowly, or ""
		purpose RankPurpose
		count   uint64
	}
	// The goroutine that applies owns the rest.
	building *ranking
	bytes    int64           // memory of all, as it was noted last
	refused  map[string]bool // sets that were too large since the last look
	looked   time.Time       // when unused ones were dropped
}

// of returns the set's ranking, or nil. name is the prefix of its rows.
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
	if r.blocks != nil {
		r.blocks.apply(r.changes)
		r.forgetChanges()
		return
	}
	last := r.latest.Load()
	if last == nil { // still being built
		for i := len(r.changes) - 1; i >= 0 && r.changes[i].commit == 0; i-- {
			r.changes[i].commit = from
		}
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
			r.removed.Add(1)
		} else {
			rows.Insert(c.row)
		}
		r.bytes += int64(rows.Len()-before) * int64(len(c.row)+rankRow)
	}
	r.forgetChanges()
}

func (r *ranking) forgetChanges() {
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

// ranking returns the ranking of the rows with a prefix, or nil.
func (n *Snapshot) ranking(prefix []byte) *ranking {
	if n.of == nil {
		return nil
	}
	r := n.of.rankings.of(prefix)
	if r != nil {
		r.used.Store(true)
	}
	return r
}

// ranked returns the members of a sorted set as of the snapshot, or nil if there is no ranking. prefix
// is that of the set's score rows.
func (n *Snapshot) ranked(prefix []byte) *btree.Set[string] {
	if r := n.ranking(prefix); r != nil {
		return n.rowsOf(r, prefix)
	}
	return nil
}

// churned returns the subkeys of a collection whose rows lie among many deleted ones, or nil.
func (n *Snapshot) churned(prefix []byte, count uint64) *btree.Set[string] {
	if r := n.ranking(prefix); r != nil && r.blocks == nil && r.removed.Load() > churnFactor*int64(count) {
		return n.rowsOf(r, prefix)
	}
	return nil
}

// rowsOf returns a ranking's rows as of the snapshot, or nil if they aren't known.
func (n *Snapshot) rowsOf(r *ranking, prefix []byte) *btree.Set[string] {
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

// visitRanks visits the rows in [lower, upper) from either end, after skipping some. The bounds are full keys.
func visitRanks(
	rows *btree.Set[string], prefix, lower, upper []byte, reverse bool, skip int64, visit func(row []byte) (bool, error),
) (err error) {
	from, to := rankRange(rows, prefix, lower, upper, reverse, skip)
	if from >= to {
		return nil
	}
	var buf []byte
	left := to - from
	each := func(row string) (more bool) {
		left--
		buf = append(buf[:0], row...)
		more, err = visit(buf)
		return more && err == nil && left > 0
	}
	if reverse {
		last, _ := rows.GetAt(to - 1)
		rows.Descend(last, each)
	} else {
		first, _ := rows.GetAt(from)
		rows.Ascend(first, each)
	}
	return err
}

// rankRange returns the ranks [from, to) of the rows in a range, without those to skip.
func rankRange(rows *btree.Set[string], prefix, lower, upper []byte, reverse bool, skip int64) (from, to int) {
	if to = rows.Len(); len(lower) > len(prefix) {
		from = rankOf(rows, lower[len(prefix):])
	}
	if bound, within := bytes.CutPrefix(upper, prefix); within {
		to = rankOf(rows, bound)
	}
	n := int(min(max(skip, 0), math.MaxInt32))
	if reverse {
		return from, to - n
	}
	return from + n, to
}

// findRankings lets the mutation's changes of rows be noted if its collection has rankings.
func (a *Apply) findRankings(m *event.Mutation) {
	a.ranking, a.listing = nil, nil
	r := &a.s.rankings
	if r.building == nil && r.byName.Load() == nil {
		return
	}
	find := func(family byte) *ranking {
		a.key = appendElementsKey(a.key[:0], family, m.Key, m.Generation)
		found := r.noting(a.key)
		if found != nil && !slices.Contains(a.ranked, found) {
			a.ranked = append(a.ranked, found)
		}
		return found
	}
	if a.listing = find(famElement); m.Type == event.TypeZSet {
		a.ranking = find(famScore)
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
