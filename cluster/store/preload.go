package store

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// SlowDisk reports whether rows should be preloaded. Any goroutine may call it, NewJob and StopJobs, even after
// the engine is closed.
func (s *Store) SlowDisk() bool { return s.engine.Slow() }

// NewJob returns a job for Try or a Fetcher, and on a slow disk for Cached.
func (s *Store) NewJob(priority preload.Priority) *preload.Job { return s.engine.NewJob(priority) }

// StopJobs ends all preloading, before the store is abandoned.
func (s *Store) StopJobs() { s.engine.Stop() }

// Try calls work. Meanwhile the methods that only the goroutine that applies may call, and the snapshots of Live,
// read through a job: they return its misses as errors, and may be called again later. They read in place if the job
// is spent, and while the disk isn't slow. Only that goroutine may call Try, and work must not use an Apply.
func (s *Store) Try(job *preload.Job, work func() error) error {
	if !job.Spent() {
		s.trial = job
		defer func() { s.trial = nil }()
	}
	return work()
}

// trying reports whether a read goes through the job of Try. Each read asks, because the work's own first reads may be
// those by which the engine notices a slow disk.
func (s *Store) trying() bool { return s.trial != nil && s.SlowDisk() }

// Miss returns the first miss within the current call of Try, or nil.
func (s *Store) Miss() error {
	if s.trial == nil {
		return nil
	}
	return s.trial.Miss()
}

// trialReader reads the engine for the goroutine that applies.
type trialReader struct{ s *Store }

func (r trialReader) Get(dst, key []byte) ([]byte, bool, error) {
	if r.s.trying() {
		return r.s.trial.Get(dst, key)
	}
	return r.s.engine.Get(dst, key)
}

func (r trialReader) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if r.s.trying() {
		return r.s.trial.NewIterator(lower, upper)
	}
	return r.s.engine.NewIterator(lower, upper)
}

// trialSweep is trialReader for long walks, over the store's engine or a copy's. The caller closes it.
func (s *Store) trialSweep(e engine.Engine) engine.Snapshot {
	if s.trying() {
		return overlaid{Reader: s.trial.Sweep(e)}
	}
	return sweep(e)
}

// Cached returns a view of the applied state that reads through a job or its Fetcher. Its reads may see different
// states, so it serves only to find misses. Any goroutine may call it.
func (s *Store) Cached(job engine.Reader) *Snapshot {
	return &Snapshot{reader: overlaid{Reader: cached{s: s, below: job, unseen: true}}, live: s, of: s}
}

// Preload loads the rows that rehearse reads, side by side, if the disk is slow. They stay until the caller
// releases the job, which may be nil. Any goroutine may call Preload.
func (s *Store) Preload(rehearse func(rows *Snapshot)) *preload.Job {
	if !s.SlowDisk() {
		return nil
	}
	job := s.NewJob(preload.Foreground)
	rows := s.Cached(job)
	job.Rehearse(func() { rehearse(rows) })
	return job
}

// TakeMisses returns the number of meta rows that the engine had and the cache lacked since the last call.
func (s *Store) TakeMisses() uint64 { return s.misses.Swap(0) }

// preloadKeys is the number of keys that a reader of a snapshot preloads at a time.
const preloadKeys = 128

// PreloadAhead is called before the snapshot reads the i-th of count items, for each in order. From time to time
// it loads the next ones into the engine's caches. touch rehearses the reads of one item.
func (n *Snapshot) PreloadAhead(i, count int, touch func(rows *Snapshot, i int)) {
	if i%preloadKeys != 0 || n.of == nil || !n.of.SlowDisk() {
		return
	}
	job := n.of.NewJob(preload.Foreground)
	defer job.Release()
	rows := &Snapshot{reader: overlaid{Reader: job}, live: n.of, of: n.of} // a snapshot has no cache of rows
	job.Rehearse(func() {
		for at := i; at < min(i+preloadKeys, count); at++ {
			touch(rows, at)
		}
	})
}

// preloadSeeks is PreloadAhead for whole keys that an iterator reads. A seek needs more blocks than a get.
func (n *Snapshot) preloadSeeks(i int, keys [][]byte) {
	n.PreloadAhead(i, len(keys), func(rows *Snapshot, i int) {
		_ = rows.Keys(keys[i], func(key []byte, m *event.Meta) bool {
			if bytes.Equal(key, keys[i]) {
				rows.TouchElements(key, m, Range{})
			}
			return false
		})
	})
}

// TouchMeta reads a key's meta row in a rehearsal. ok is false if that has missed, or the key is absent. The value
// is valid until the next Touch. All those methods are for one goroutine.
func (n *Snapshot) TouchMeta(key []byte) (m event.Meta, ok bool) {
	var err error
	m, n.touched, ok, err = n.Meta(n.touched, key)
	if err == nil && !ok {
		_, n.touched, _, _ = n.Tombstone(n.touched, key)
	}
	return m, ok
}

// TouchElement is TouchMeta for an element.
func (n *Snapshot) TouchElement(key []byte, m *event.Meta, sub []byte) {
	_, buf, ok, err := n.Element(n.touched, key, m, sub)
	if n.touched = buf; err == nil && !ok {
		_, n.touched, _ = n.ElementTombstone(buf, key, sub)
	}
}

// touchedBytes bounds a walk in a rehearsal.
const touchedBytes = 256 << 10

// TouchElements is TouchMeta for the first elements of a range.
func (n *Snapshot) TouchElements(key []byte, m *event.Meta, in Range) {
	left := touchedBytes
	_ = n.Elements(key, m, in, func(sub []byte, e *Element) bool {
		left -= partBytes + len(sub) + len(e.Value)
		return left > 0
	})
}

// TouchKey is TouchMeta with the key's first elements.
func (n *Snapshot) TouchKey(key []byte) {
	if m, ok := n.TouchMeta(key); ok {
		n.TouchElements(key, &m, Range{})
	}
}

// exceptMiss lets work go on after a miss, to find further ones. It has to ask for Store.Miss at its end.
func exceptMiss(err error) error {
	if preload.IsMiss(err) {
		return nil
	}
	return err
}
