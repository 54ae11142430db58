package preload

import (
	"bytes"
	"errors"
	"hash/maphash"
	"slices"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
)

// A Job is spent after any of these.
const (
	mostLoads = 128
	// mostRepeats counts the loads of rows that were loaded before: the caches don't keep them.
	mostRepeats = 3
	// longestWalk is in bytes. Each miss repeats a walk from its beginning.
	longestWalk = 6 << 20
	// mostUnkept is the bytes of blocks whose rows had no room in the pool. The caches can't be expected to keep more.
	mostUnkept = 8 << 20
)

const (
	blockBytes = 8 << 10
	// mostMisses bounds one load. The next attempt finds the others.
	mostMisses = 1 << 15
)

// Job is an engine.Reader of the current state that never waits for the disk. It returns an error instead,
// for which IsMiss is true. Only a goroutine that excludes writes may rely on the rows that it reads.
type Job struct {
	reader
	engine   *Engine
	priority Priority
	misses   []miss
	kept     []*keptRow // under engine.mu during a load

	loads, repeats int
	loaded         map[uint64]bool // hashes of misses
	unkept         atomic.Int64
	futile         atomic.Bool
}

// NewJob returns a Job, which must be released. Unless Slow has been true, only its Fetcher can read.
func (e *Engine) NewJob(priority Priority) *Job {
	j := &Job{engine: e, priority: priority}
	j.reader = reader{job: j, from: e.cacher}
	return j
}

// IsMiss reports whether an error comes from rows that have to be loaded.
func IsMiss(err error) bool {
	_, missed := errors.AsType[*engine.Miss](err)
	return missed
}

// Get implements engine.Reader.
func (j *Job) Get(dst, key []byte) ([]byte, bool, error) {
	if row := j.engine.find(key); row != nil {
		return append(dst, row.value...), row.exists, nil
	}
	return j.reader.Get(dst, key)
}

// Miss returns the first miss since the last Load, or nil.
func (j *Job) Miss() error {
	if len(j.misses) == 0 {
		return nil
	}
	return j.misses[0].Miss
}

// Spent reports whether further loads are unlikely to help.
func (j *Job) Spent() bool {
	return j.loads >= mostLoads || j.repeats >= mostRepeats || j.failed()
}

func (j *Job) failed() bool {
	return j.futile.Load() || j.unkept.Load() > mostUnkept || j.engine.ctx.Err() != nil
}

// Rehearse calls work and loads its misses, until it has none or the Job is spent.
func (j *Job) Rehearse(work func()) {
	for !j.Spent() {
		if work(); len(j.misses) == 0 {
			return
		}
		j.Load()
	}
	j.misses = nil
}

// Load reads the missed rows. An error makes the Job spent, so its owner meets the error when it reads in place.
// The engine may be closed meanwhile.
func (j *Job) Load() {
	slices.SortFunc(j.misses, func(a, b miss) int { return bytes.Compare(a.row(), b.row()) })
	misses := slices.CompactFunc(j.misses, func(a, b miss) bool {
		return a.from == b.from && a.Walk == b.Walk && a.Reverse == b.Reverse && bytes.Equal(a.row(), b.row())
	})
	j.misses = nil
	j.countLoad(misses)
	for _, wave := range j.waves(misses) {
		j.engine.pool.sideBySide(j.engine.ctx, j.priority, wave, j.loadOne)
	}
}

var seed = maphash.MakeSeed()

func (j *Job) countLoad(misses []miss) {
	if j.loads++; j.loaded == nil {
		j.loaded = map[uint64]bool{}
	}
	hash := func(m miss) uint64 { return maphash.Bytes(seed, m.row()) }
	if slices.ContainsFunc(misses, func(m miss) bool { return j.loaded[hash(m)] }) {
		j.repeats++
	}
	for _, m := range misses {
		j.loaded[hash(m)] = true
	}
}

// waves divides sorted misses into the first of each group, the last, and the others. Reads of one block that run
// at once would each fetch it from the disk. The fields of a record lie in one block or two, so the first two
// waves bring them all.
func (j *Job) waves(misses []miss) (waves [3][]miss) {
	together := func(a, b miss) bool {
		return !a.Walk && !b.Walk && bytes.Equal(engine.GroupOf(a.Key), engine.GroupOf(b.Key))
	}
	for i, m := range misses {
		wave := 2
		if i == 0 || !together(misses[i-1], m) {
			wave = 0
		} else if i == len(misses)-1 || !together(m, misses[i+1]) {
			wave = 1
		}
		m.Recheck = i > 0
		waves[wave] = append(waves[wave], m)
	}
	return waves
}

func (j *Job) loadOne(m miss) {
	if m.Passed > longestWalk {
		j.futile.Store(true)
	}
	if j.failed() {
		return
	}
	var row *keptRow
	if !m.Walk && m.from == j.engine.cacher {
		row = j.engine.expect(j, string(m.Key))
	}
	value, exists, err := m.from.Load(m.Miss)
	if err != nil {
		j.futile.Store(true)
	} else if !j.engine.keep(row, value, exists) {
		j.unkept.Add(int64(max(len(value), blockBytes)))
	}
}

// Renew gives the Job all its loads again, for the next piece of work. The loaded rows stay.
func (j *Job) Renew() {
	if j.loads > 0 {
		j.loads, j.repeats, j.loaded = 0, 0, nil
		j.unkept.Store(0)
		j.futile.Store(false)
	}
}

// Release drops the loaded rows, and renews the Job, which may be nil.
func (j *Job) Release() {
	if j != nil {
		j.engine.release(j.kept)
		j.kept = nil
		j.Renew()
	}
}

// Detach moves the loaded rows to a new Job, which only has to be released. It returns nil for nil.
func (j *Job) Detach() *Job {
	if j == nil {
		return nil
	}
	heir := &Job{engine: j.engine, kept: j.kept}
	j.kept = nil
	return heir
}
