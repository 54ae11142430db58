package store

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// rankIdle is how long a ranking stays without being read.
const rankIdle = 5 * time.Minute

// RankPurpose says what a ranking is wanted for.
type RankPurpose uint8

// The purposes of rankings.
const (
	ForScores  RankPurpose = iota // reads of a sorted set by score or rank
	ForSamples                    // random draws from a set, hash or sorted set
	ForChurn                      // walks over the elements of one, if deleted rows turn out to be in their way
)

// WantRanking asks for a ranking of a collection. It returns false if that can't help, or was asked for just
// before. Any goroutine may call it.
func (s *Store) WantRanking(key []byte, m *event.Meta, purpose RankPurpose) bool {
	family := byte(famElement)
	if purpose == ForScores {
		family = famScore
	}
	unordered := m.Type == event.TypeSet || m.Type == event.TypeHash
	if m.Generation == 0 || m.Type != event.TypeZSet && !unordered || purpose == ForChurn && m.Count > mostListed {
		return false
	}
	name := appendElementsKey(nil, family, key, m.Generation)
	w := &s.rankings.wanted
	w.Lock()
	defer w.Unlock()
	if w.name == string(name) && purpose == ForChurn || s.rankings.of(name) != nil {
		return false
	}
	news := w.name != string(name)
	w.name, w.purpose, w.count = string(name), purpose, m.Count
	return news
}

// TendRankings finishes a ranking that was built, drops those that nobody reads, and begins the next
// wanted one. For that it returns the function build, which another goroutine must run while the engine
// is open. Only the goroutine that applies may call TendRankings, between commits, regularly.
func (s *Store) TendRankings(now time.Time) (build func()) {
	r := &s.rankings
	r.finish(s.state.Load().Applied.Index)
	if now.Sub(r.looked) >= rankIdle {
		r.looked = now
		r.dropUnused()
		clear(r.refused)
	}
	s.tendElements()
	ranked := s.measureRankings()
	if r.building != nil {
		return nil
	}
	r.wanted.Lock()
	name, purpose, count := r.wanted.name, r.wanted.purpose, r.wanted.count
	r.wanted.name = ""
	r.wanted.Unlock()
	if name == "" {
		return nil
	}
	return s.beginRanking(name, purpose, count, ranked)
}

// RankForSamples ranks a collection's elements before it returns. That takes one walk, whereas each draw without a
// ranking takes a part of one. Only the goroutine that applies may call it, between commits. It returns only
// a miss (see Try).
func (s *Store) RankForSamples(key []byte, m *event.Meta) error {
	r, name := &s.rankings, string(appendElementsKey(nil, famElement, key, m.Generation))
	other := r.building
	if build := s.beginRanking(name, ForSamples, m.Count, s.measureRankings()); build != nil {
		if s.trying() {
			rows := s.trial.Sweep(s.engine.Engine)
			_ = walk(rows, []byte(name), prefixEnd(nil, []byte(name)), false, math.MaxInt64, nil)
		}
		if err := s.Miss(); err != nil {
			r.building = other
			return err
		}
		build()
		r.finish(s.state.Load().Applied.Index)
		if other != nil && other.name != name {
			r.building = other
		}
	}
	return nil
}

// beginRanking returns the function that reads a new ranking, or nil if there will be none. ranked is the memory of
// all rankings.
func (s *Store) beginRanking(name string, purpose RankPurpose, count uint64, ranked int64) (build func()) {
	r, left := &s.rankings, s.mostRanked()-ranked
	if r.refused[name] || r.of([]byte(name)) != nil || left <= 0 || r.count() >= maxRankings {
		return nil
	}
	// Changes are noted from here on, so none is missing in both the snapshot and the notes. finish
	// leaves out those that are in both.
	r.building = &ranking{name: name, built: make(chan rankRows, 1)}
	built := r.building.built
	return func() {
		snap := s.engine.NewSnapshot()
		defer snap.Close()
		built <- readRanking(snap, name, purpose, count, left)
	}
}

// tendElements keeps blocks short, and drops the trees of elements that have grown too large. Blocks replace
// them when they are wanted again.
func (s *Store) tendElements() {
	all := s.rankings.byName.Load()
	if all == nil {
		return
	}
	for name, one := range *all {
		if one.blocks != nil {
			one.bytes += one.blocks.tend(s.engine, name)
		} else if name[0] == famElement && one.latest.Load().rows.Len() > 4*mostListed {
			kept := maps.Clone(*s.rankings.byName.Load())
			delete(kept, name)
			s.rankings.set(kept)
		}
	}
}

// measureRankings returns the memory of all rankings that share the store's Cache. If it is too much,
// this store drops its own.
func (s *Store) measureRankings() (ranked int64) {
	total := int64(0)
	if all := s.rankings.byName.Load(); all != nil {
		for _, one := range *all {
			total += one.bytes
		}
	}
	if ranked = s.noteRanked(total); ranked > 2*s.mostRanked() {
		ranked = s.DropRankings()
	}
	return ranked
}

func (s *Store) mostRanked() int64 {
	if s.cache == nil {
		return maxRanked
	}
	return s.cache.mostRanked
}

// noteRanked notes the memory of this store's rankings, and returns that of all.
func (s *Store) noteRanked(total int64) int64 {
	grown := total - s.rankings.bytes
	s.rankings.bytes = total
	if s.cache == nil {
		return total
	}
	return s.cache.ranked.Add(grown)
}

// DropRankings gives the memory of the rankings back, and returns that of the other stores' rankings.
// It must be called before the store is abandoned, by the goroutine that applies or after it has ended.
func (s *Store) DropRankings() int64 {
	s.rankings.byName.Store(nil)
	return s.noteRanked(0)
}

// rankRows is the result of reading a collection's rows. Without rows and blocks it gets no ranking.
type rankRows struct {
	rows           *btree.Set[string]
	blocks         *blocks
	applied        uint64 // the index as of which they were read
	bytes, removed int64
	refused        bool // they take too much memory, or can't be read
}

// readRanking reads a collection's rows, of which there are about count, within limit bytes.
func readRanking(from engine.Snapshot, name string, purpose RankPurpose, count uint64, limit int64) (r rankRows) {
	prefix := []byte(name)
	it, err := from.NewIterator(prefix, prefixEnd(nil, prefix))
	if err != nil {
		return rankRows{refused: true}
	}
	defer it.Close()
	deletions, _ := it.(engine.DeletionCounter)
	if purpose == ForSamples && count > mostListed {
		r.blocks = new(blocks)
	} else if r.rows = new(btree.Set[string]); purpose != ForScores && deletions != nil {
		deletions.CountDeleted()
	}
	for it.First(); it.Valid() && r.bytes < limit; {
		if r.blocks != nil {
			r.bytes += r.blocks.load(it, prefix)
			continue
		}
		row := it.Key()[len(prefix):]
		r.bytes += int64(len(row)) + rankRow
		r.rows.Load(string(row))
		it.Next()
	}
	if deletions != nil {
		r.removed = deletions.Deleted()
	}
	r.applied = (&Snapshot{reader: from}).appliedIndex()
	switch {
	case it.Err() != nil || r.bytes >= limit || r.applied == 0:
		return rankRows{refused: true}
	case r.bytes == 0 && purpose != ForScores, purpose == ForChurn && r.removed <= churnFactor*int64(count):
		return rankRows{}
	}
	return r
}

// finish hands a built ranking to readers. It has all changes up to an applied index.
func (r *rankings) finish(applied uint64) {
	if r.building == nil {
		return
	}
	var read rankRows
	select {
	case read = <-r.building.built:
	default:
		return
	}
	built := r.building
	r.building = nil
	if read.refused || built.overrun {
		if r.refused == nil {
			r.refused = map[string]bool{}
		}
		r.refused[built.name] = true
		return
	}
	built.bytes, built.blocks = read.bytes, read.blocks
	built.removed.Store(read.removed)
	built.changes = slices.DeleteFunc(built.changes, func(c rankChange) bool { return c.commit <= read.applied })
	switch {
	case read.blocks != nil:
		read.blocks.sum()
		built.publish(applied)
	case read.rows != nil:
		built.apply(read.rows)
		built.latest.Store(&rankVersion{from: applied, rows: read.rows})
	default:
		return
	}
	built.used.Store(true)
	all := map[string]*ranking{built.name: built}
	if old := r.byName.Load(); old != nil {
		maps.Copy(all, *old)
	}
	r.set(all)
}

func (r *rankings) count() int {
	if all := r.byName.Load(); all != nil {
		return len(*all)
	}
	return 0
}

func (r *rankings) set(all map[string]*ranking) {
	if len(all) == 0 {
		r.byName.Store(nil)
		return
	}
	r.byName.Store(&all)
}

// dropUnused drops the rankings that weren't read since its last call.
func (r *rankings) dropUnused() {
	old := r.byName.Load()
	if old == nil {
		return
	}
	all := map[string]*ranking{}
	for name, one := range *old {
		if one.used.Swap(false) {
			all[name] = one
		}
	}
	r.set(all)
}
