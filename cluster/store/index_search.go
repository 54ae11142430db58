package store

import (
	"bytes"
	"container/heap"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store/index"
)

// Search is one partition's part of a query.
type Search struct {
	*index.Query
	Share index.Share
	// Now is the time by which keys and fields expire, in ms since 1970.
	Now int64
	// Elapsed returns the time since the search began. Stop is called now and then, unless it is nil. Its
	// error ends the search.
	Elapsed func() time.Duration
	Stop    func() error
	// OnLitter gets rows among which many deleted entries lie, so that they should be compacted. It may
	// be nil.
	OnLitter func(engine.Range)
}

// The errors that end a search with an outcome.
var (
	errTooSlow  = errors.New("store: the search takes too long")
	errTooLarge = errors.New("store: the search has too large hits")
)

// Search returns the first hits of a query, without bodies. The entries only name candidates: each is
// checked against the snapshot's rows of its key. So an entry that is left over can't make the answer
// wrong, and expiry needs no change of entries.
func (n *Snapshot) Search(s *Search) (index.Answer, error) {
	x := n.of.indexes.Load().named(s.Index.Name)
	if x == nil || x.Definition != s.Index {
		return index.Answer{Outcome: index.Absent}, nil
	}
	a := index.Answer{Outcome: index.Unbuilt, Name: x.Name, ID: binary.BigEndian.Uint64(x.prefix[1:])}
	progress, err := x.readProgress(n.reader) // from the snapshot, which may be older than the definition
	if err != nil || !progress.built && !s.Share.Walk {
		return a, err
	}
	r := &searcher{Search: s, snap: n, index: x, keys: s.KeySpans()}
	r.best.request, r.readingOf = s.Request, r.reading
	r.run()
	switch {
	case errors.Is(r.err, errTooSlow):
		a.Outcome = index.TooSlow
	case errors.Is(r.err, errTooLarge):
		a.Outcome = index.TooLarge
	case r.err != nil:
		return a, r.err
	default:
		a.Outcome, a.Total, a.Hits = index.Complete, r.total, r.best.hits
		slices.SortFunc(a.Hits, func(a, b index.Hit) int { return s.Compare(&a, &b) })
	}
	return a, nil
}

// searcher is the state of one search. Its methods do nothing after the first error.
type searcher struct {
	*Search
	snap  *Snapshot
	index *secondary
	keys  []index.Span
	err   error
	work  int // since the last look at the clock: see spend

	best  bestHits
	total int64
	// checked has the keys with many entries that were checked, up to keepBatch bytes. Without it, each of
	// their entries would make all the others again.
	checked      map[string]bool
	checkedBytes int

	// The candidate, and the terms of those of its fields that were needed.
	key       []byte
	meta      event.Meta
	loaded    []loadedField
	held      int                     // bytes in loaded, up to its capacity
	readingOf func(int) index.Reading // the method reading, bound once
	metaBuf   []byte
	fieldBuf  []byte
	maker     entryMaker
}

type loadedField struct {
	field int
	index.Reading
	// costly says that the terms need more work than entries may take.
	costly bool
}

func (r *searcher) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// proceed reports whether the search may go on.
func (r *searcher) proceed() bool {
	if r.Stop != nil {
		r.fail(r.Stop())
	}
	if r.Elapsed() > r.Timeout {
		r.fail(errTooSlow)
	}
	return r.err == nil
}

// spend counts a step that has read some bytes. It is proceed, but looks at the clock only now and then.
func (r *searcher) spend(bytes int) bool {
	if r.work += 256 + bytes; r.work < 64<<10 {
		return r.err == nil
	}
	r.work = 0
	return r.proceed()
}

func (r *searcher) run() {
	keys := r.Keys
	if len(r.Share.Keys) > 0 {
		keys = r.Share.Keys
	}
	if keys != nil {
		keys = slices.CompactFunc(slices.SortedFunc(slices.Values(keys), bytes.Compare), bytes.Equal)
		for i, key := range keys {
			r.preloadCandidates(i, keys)
			if r.load(key) {
				r.check()
			}
		}
		return
	}
	if leaves, ok := r.choose(r.Root); ok {
		r.searchEntries(r.plan(leaves))
	} else {
		r.searchKeys()
	}
}

// searchKeys checks every key of the index.
func (r *searcher) searchKeys() {
	for _, keys := range r.keys {
		keys = keys.Intersect(index.Span{From: r.Share.From})
		if r.err != nil || keys.To != nil && bytes.Compare(keys.From, keys.To) >= 0 {
			continue
		}
		lower, upper := keyRange([]byte{famMeta}, keys.From, keys.To)
		r.fail(scan(r.snap.reader, lower, upper, func(rowKey, row []byte) (bool, error) {
			if r.Share.Walk && r.full() {
				return false, nil
			}
			err := decodeMeta(&r.meta, row)
			if err == nil && r.begin(rowKey[1:]) {
				r.check()
			}
			return r.spend(len(row)), err
		}))
	}
}

// searchEntries checks the keys that a plan's entries name.
func (r *searcher) searchEntries(p plan) {
	var e indexEntry
	for _, span := range p.rows {
		if !r.proceed() {
			return
		}
		r.iterate(span, func(it engine.Iterator) (passed int64) {
			for preloaded := int64(0); it.Valid() && r.spend(len(p.leaves)); passed++ {
				if r.fail(e.decode(r.index, it.Key())); r.err != nil || r.past(&e) {
					break
				}
				if passed >= preloaded && r.snap.of.SlowDisk() {
					preloaded = passed + r.preloadEntries(&p, it.Key(), span.To, passed)
				}
				if p.wants(r.index, &e) && !r.checked[string(e.key)] && r.load(e.key) && r.firstEntry(&p, it.Key()) {
					r.check()
				}
				it.Next()
			}
			return passed
		})
	}
}

// past reports whether no entry from e on can give a further hit. That needs a query without a count
// whose entries come in the order of its hits, as those of HIDX.FROM do.
func (r *searcher) past(e *indexEntry) bool {
	if r.Counted || r.index.Fields[e.field].Type == index.Tag || !r.full() {
		return false
	}
	if len(r.best.hits) == 0 {
		return true
	}
	last, most := &r.best.hits[0], r.index.termBytes(e.field)
	order := bytes.Compare(e.term, last.Term[:min(len(last.Term), most)])
	return order > 0 || order == 0 && len(e.term) < most && bytes.Compare(e.key, last.Key) > 0
}

// firstEntry reports whether an entry is the first of the candidate's present entries that the plan
// wants. So a key with several entries counts once, without a set of all keys that were seen.
func (r *searcher) firstEntry(p *plan, row []byte) bool {
	present, earlier, entries := false, false, 0
	var e indexEntry
	visit := func(entry []byte) {
		entries++
		switch order := bytes.Compare(entry, row); {
		case order == 0:
			present = true
		case order < 0 && !earlier && index.Contains(p.rows, entry):
			earlier = e.decode(r.index, entry) == nil && p.wants(r.index, &e)
		}
	}
	for _, field := range p.fields {
		if l := r.field(field); l.costly {
			visit(r.maker.entry(r.index, field, entryMany, nil, r.key, r.meta.Generation))
		} else {
			r.maker.ofReading(r.index, field, l.Reading, r.key, r.meta.Generation, visit)
		}
	}
	first := r.spend(r.maker.takeWork()) && present && !earlier
	if first && entries > fewEntries && r.checkedBytes < keepBatch {
		if r.checked == nil {
			r.checked = map[string]bool{}
		}
		r.checked[string(r.key)], r.checkedBytes = true, r.checkedBytes+checkedKeyBytes+len(r.key)
	}
	return first
}

// fewEntries is the number of a key's entries up to which a search doesn't remember the key.
const fewEntries = 8

// checkedKeyBytes is what a remembered key takes besides its name.
const checkedKeyBytes = 64

// load makes a key the candidate. It returns false if the query doesn't cover the key.
func (r *searcher) load(key []byte) (ok bool) {
	if r.err != nil || !index.Contains(r.keys, key) {
		return false
	}
	var err error
	r.meta, r.metaBuf, ok, err = r.snap.Meta(r.metaBuf, key)
	r.fail(err)
	return r.spend(len(r.metaBuf)) && ok && r.begin(key)
}

// begin is load for a key whose meta row is in r.meta.
func (r *searcher) begin(key []byte) bool {
	r.key, r.loaded = key, r.loaded[:0]
	return r.meta.Type == r.index.keyType() && !r.meta.Expired(r.Now) && r.hasFields()
}

// hasFields reports whether the candidate has something that hasn't expired.
func (r *searcher) hasFields() (has bool) {
	if !r.meta.FieldsExpire() {
		return true
	}
	r.fail(r.snap.Elements(r.key, &r.meta, Range{}, func(_ []byte, e *Element) bool {
		has = r.live(e)
		return !has && r.spend(len(e.Value))
	}))
	return has
}

func (r *searcher) live(e *Element) bool { return e.Score == 0 || int64(e.Score) > r.Now }

// reading returns the content of one of the candidate's fields.
func (r *searcher) reading(field int) index.Reading { return r.field(field).Reading }

// field returns one of the candidate's fields. Its terms are valid until the next call.
func (r *searcher) field(field int) loadedField {
	i := slices.IndexFunc(r.loaded, func(l loadedField) bool { return l.field == field })
	if i < 0 {
		if r.held > keepBatch {
			r.loaded, r.held = nil, 0
		}
		i, r.loaded = len(r.loaded), slices.Grow(r.loaded, 1)[:len(r.loaded)+1]
		l := &r.loaded[i]
		r.held -= cap(l.Terms)
		*l = loadedField{field: field, Reading: index.Reading{Terms: l.Terms[:0], Missing: true}}
		if value, ok := r.value(field); ok && r.spend(len(value)) {
			l.Reading = r.index.Fields[field].Read(l.Terms, value, index.MaxWork)
			l.costly = max(l.Work, len(value)) > r.index.fieldWork()
			if r.spend(l.Work); l.Work > index.MaxWork {
				r.fail(errTooSlow) // the key may match
			}
		}
		r.held += cap(l.Terms)
	}
	if !r.spend(len(r.loaded[i].Terms)) {
		return loadedField{}
	}
	return r.loaded[i]
}

func (r *searcher) value(field int) (value []byte, ok bool) {
	if r.index.JSON || r.err != nil {
		return r.meta.Value, r.err == nil
	}
	e, buf, ok, err := r.snap.Element(r.fieldBuf, r.key, &r.meta, []byte(r.index.Fields[field].Source))
	r.fieldBuf = buf
	r.fail(err)
	return e.Value, ok && r.live(&e)
}

// check counts the candidate if it matches, and keeps it if it is among the first hits.
func (r *searcher) check() {
	if !r.Root.Match(r.readingOf) {
		return
	}
	if r.total++; r.Limit == 0 {
		return
	}
	hit := index.Hit{Key: r.key}
	if r.Sort >= 0 {
		term, ok := r.reading(r.Sort).SortTerm()
		hit.Term, hit.Missing = term, !ok
	}
	if r.full() {
		if r.Compare(&hit, &r.best.hits[0]) >= 0 {
			return
		}
		heap.Pop(&r.best)
	}
	hit.Key, hit.Term = append([]byte{}, hit.Key...), bytes.Clone(hit.Term)
	if heap.Push(&r.best, hit); r.best.bytes > r.Share.Bytes {
		r.fail(errTooLarge)
	}
}

func (r *searcher) full() bool { return len(r.best.hits) >= r.Offset+r.Limit }

// bestHits is a heap whose first element is the last hit in the request's order.
type bestHits struct {
	request *index.Request
	hits    []index.Hit
	bytes   int
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (b *bestHits) Len() int           { return len(b.hits) }
func (b *bestHits) Less(i, j int) bool { return b.request.Compare(&b.hits[i], &b.hits[j]) > 0 }
func (b *bestHits) Swap(i, j int)      { b.hits[i], b.hits[j] = b.hits[j], b.hits[i] }

func (b *bestHits) Push(x any) {
	hit := x.(index.Hit)
	b.hits, b.bytes = append(b.hits, hit), b.bytes+hit.Size()
}

func (b *bestHits) Pop() any {
	last := &b.hits[len(b.hits)-1]
	b.hits, b.bytes = b.hits[:len(b.hits)-1], b.bytes-last.Size()
	return nil
}
