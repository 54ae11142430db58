package preload

import (
	"bytes"
	"errors"

	"github.com/zankv/zankv/cluster/engine"
)

// ErrUnfetched is the error of a read that a Fetcher doesn't make.
var ErrUnfetched = errors.New("preload: the row isn't fetched")

// Fetcher is an engine.Reader that reads single rows on its caller's goroutine, and keeps them in a Job. That takes
// far less CPU time than to collect and load misses, but its reads don't overlap. So it gives up after a few waits
// for a slow disk. Like a Job, it may show rows that are out of date. The engine may be closed meanwhile.
type Fetcher struct {
	job    *Job
	waits  int
	gaveUp bool
}

// Fetcher returns a Fetcher that waits for a slow disk so many times. Several of one Job may run at once.
func (j *Job) Fetcher(waits int) *Fetcher { return &Fetcher{job: j, waits: waits} }

// GaveUp reports whether Get has failed. All later calls fail too.
func (f *Fetcher) GaveUp() bool { return f.gaveUp }

// Get implements engine.Reader.
func (f *Fetcher) Get(dst, key []byte) ([]byte, bool, error) {
	e := f.job.engine
	if row := e.find(key); row != nil {
		return append(dst, row.value...), row.exists, nil
	}
	if !f.gaveUp {
		row := e.expect(f.job, string(key))
		value, exists, err := f.read(dst, key)
		if err == nil && e.keep(row, bytes.Clone(value[len(dst):]), exists) {
			return value, exists, nil
		}
		if f.gaveUp = true; row != nil {
			e.release([]*keptRow{row}) // so that a load can keep it
		}
	}
	return dst, false, ErrUnfetched
}

func (f *Fetcher) read(dst, key []byte) ([]byte, bool, error) {
	e := f.job.engine
	if !e.Slow() {
		return e.Engine.Get(dst, key)
	}
	value, exists, err := e.cacher.Cached().Get(dst, key)
	if m, missed := err.(*engine.Miss); missed && f.waits > 0 {
		f.waits--
		value, exists, err = e.cacher.Load(m)
		value = append(dst, value...)
	}
	return value, exists, err
}

// NewIterator implements engine.Reader. It always fails.
func (*Fetcher) NewIterator(_, _ []byte) (engine.Iterator, error) { return nil, ErrUnfetched }
