package store

import (
	"bytes"
	"maps"
	"time"

	"github.com/tidwall/btree"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// rankIdle is how long a ranking stays without being read.
const rankIdle = 5 * time.Minute

// WantRanking asks for a ranking of a sorted set, because reading it took long. Any goroutine may call
// it.
func (s *Store) WantRanking(key []byte, m *event.Meta) {
	if m.Type != event.TypeZSet || m.Generation == 0 {
		return
	}
	name := string(appendElementsKey(nil, famScore, key, m.Generation)[1:])
	w := &s.rankings.wanted
	w.Lock()
	defer w.Unlock()
	w.name = name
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
	ranked := s.measureRankings()
	if r.building != nil {
		return nil
	}
	r.wanted.Lock()
	name := r.wanted.name
	r.wanted.name = ""
	r.wanted.Unlock()
	left := s.mostRanked() - ranked
	if name == "" || r.refused[name] || r.of([]byte(name)) != nil || left <= 0 || r.count() >= maxRankings {
		return nil
	}
	// Changes are noted from here on, so none is missing in both the snapshot and the notes. Some are in
	// both, which does no harm.
	r.building = &ranking{name: name, built: make(chan *btree.Set[string], 1)}
	built := r.building.built
	return func() {
		snap := s.engine.NewSnapshot()
		defer snap.Close()
		built <- readRanking(snap, name, left)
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

// readRanking reads a sorted set's score rows into a tree. It returns nil if they take more than limit
// bytes or can't be read.
func readRanking(from engine.Reader, name string, limit int64) *btree.Set[string] {
	rows := new(btree.Set[string])
	prefix := append([]byte{famScore}, name...)
	err := scan(from, prefix, prefixEnd(nil, prefix), func(key, _ []byte) (bool, error) {
		row := bytes.TrimPrefix(key, prefix)
		limit -= int64(len(row)) + rankRow
		rows.Load(string(row))
		return limit > 0, nil
	})
	if err != nil || limit <= 0 {
		return nil
	}
	return rows
}

// finish hands a built ranking to readers. It has all changes up to an applied index.
func (r *rankings) finish(applied uint64) {
	if r.building == nil {
		return
	}
	var rows *btree.Set[string]
	select {
	case rows = <-r.building.built:
	default:
		return
	}
	built := r.building
	r.building = nil
	if rows == nil || built.overrun {
		if r.refused == nil {
			r.refused = map[string]bool{}
		}
		r.refused[built.name] = true
		return
	}
	for row := range rows.Scan {
		built.bytes += int64(len(row)) + rankRow
	}
	built.apply(rows)
	built.used.Store(true)
	built.latest.Store(&rankVersion{from: applied, rows: rows})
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
