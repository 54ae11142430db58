package preload

import "github.com/zankv/zankv/cluster/engine"

// reader reads an engine's caches, and notes the misses in a Job.
type reader struct {
	job  *Job
	from engine.Cacher
	// passed is the length that a walk is taken to have at least. It determines how far a load reads ahead.
	passed int
}

// Sweep is the Job's reader for long walks, over its own engine or another one.
func (j *Job) Sweep(e engine.Engine) engine.Reader {
	if from, ok := e.(engine.Cacher); ok {
		return reader{job: j, from: from, passed: 1 << 20}
	}
	return e
}

func (r reader) note(err error) {
	if m, ok := err.(*engine.Miss); ok && len(r.job.misses) < mostMisses {
		m.Passed = max(m.Passed, r.passed)
		r.job.misses = append(r.job.misses, miss{m, r.from})
	}
}

func (r reader) Get(dst, key []byte) ([]byte, bool, error) {
	value, ok, err := r.from.Cached().Get(dst, key)
	r.note(err)
	return value, ok, err
}

func (r reader) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	it, err := r.from.Cached().NewIterator(lower, upper)
	if err != nil {
		return nil, err
	}
	return &iterator{Iterator: it, reader: r}, nil
}

// iterator ends for good at its first error. A further seek would hide a miss from its caller.
type iterator struct {
	engine.Iterator
	reader reader
	err    error
}

func (it *iterator) moved(valid bool) bool {
	if !valid && it.err == nil {
		it.err = it.Iterator.Err()
		it.reader.note(it.err)
	}
	return valid
}

func (it *iterator) First() bool { return it.err == nil && it.moved(it.Iterator.First()) }
func (it *iterator) Last() bool  { return it.err == nil && it.moved(it.Iterator.Last()) }
func (it *iterator) SeekGE(key []byte) bool {
	return it.err == nil && it.moved(it.Iterator.SeekGE(key))
}
func (it *iterator) SeekLT(key []byte) bool {
	return it.err == nil && it.moved(it.Iterator.SeekLT(key))
}
func (it *iterator) Next() bool { return it.moved(it.Iterator.Next()) }
func (it *iterator) Prev() bool { return it.moved(it.Iterator.Prev()) }
func (it *iterator) Err() error { return it.err }

func (it *iterator) Skip(n int64, to []byte) int64 {
	passed := it.Iterator.Skip(n, to)
	it.moved(it.Valid())
	return passed
}
