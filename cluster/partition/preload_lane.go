package partition

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// On a slow disk, requests are evaluated from the caches alone. One that misses is reverted, and its lane waits while
// another goroutine loads the rows of that request and the next ones.
const (
	// A rehearsal ends with the request that reaches either bound.
	rehearsedCommands, rehearsedBytes = 128, 256 << 10
	// After manyMisses a request gets a rehearsal of its own, which follows long walks.
	manyMisses = 4
	// mostWasted is the time of reverted evaluations after which a request reads in place.
	mostWasted = 50 * time.Millisecond
	// smallCollection is the size up to which the keys of a function are preloaded with their elements.
	smallCollection = 128
	// A request that can't start over watches for a disk that turns slow only if it has more than manyArgs.
	manyArgs = 64
	// A round continues loaded lanes until they have so many requests.
	resumedRequests = 128
)

// laneReads is the state of a lane that has missed.
type laneReads struct {
	trial
	loading bool // another goroutine has the job
	// rehearsed is the index of the first request that the job has no rows for.
	rehearsed int
	// These belong to the request that has missed. It must make the same random choices again.
	random rand.PCG
	misses int
	wasted time.Duration
}

// release drops the loaded rows. It does nothing for nil.
func (r *laneReads) release() {
	if r != nil && !r.loading {
		r.job.Release()
	}
}

// loading reports whether the lane waits for rows, for a script's cursor, or for old events.
func (l *queuedLane) loading() bool {
	return l.reads != nil && l.reads.loading || l.cursors.wanted != nil || l.awaitsEvents
}

// keepsRank reports whether later writers must wait while a request's rows are loaded. Most requests count as
// arriving after that: otherwise all writers of one large collection would wait for each other's reads.
func (l *queuedLane) keepsRank(req *command.Request) bool {
	return l.resume != nil || !req.Alone && demands(req)&(command.Blocking|command.Barrier) != 0
}

// missLoader evaluates requests without waiting for the disk.
type missLoader struct {
	applier   *applier
	evaluator *evaluator
	spare     *laneReads    // for the next lane that misses
	loaded    []*queuedLane // have their rows, and still count as loading until resume
}

// resume lets the first loaded lanes go on, and reports whether there was one. Rows from a disk take several times
// the CPU time of cached ones. If a round took all such lanes, more would arrive during it, and rounds would grow.
// A cached write needs three rounds.
func (m *missLoader) resume() bool {
	if len(m.loaded) == 0 {
		return false
	}
	n := 0
	for left := resumedRequests; left > 0 && n < len(m.loaded); n++ {
		l := m.loaded[n]
		left -= len(l.reqs) - l.next
		if l.reads.loading = false; l.next == len(l.reqs) { // it has failed meanwhile
			l.reads.release()
		}
	}
	if m.loaded = slices.Delete(m.loaded, 0, n); len(m.loaded) > 0 {
		m.applier.box.poke()
	}
	return true
}

// evaluate is evaluator.evaluate for the newest request of a lane. After a miss, nothing has changed, and the lane is
// loading.
func (m *missLoader) evaluate(l *queuedLane, req *command.Request, b *batch) (c *command.Context, err error) {
	s, r := m.applier.store, l.reads
	if r == nil {
		r = m.spare
	}
	r.begin(s, preload.Foreground)
	// What was read ahead is valid only at this moment.
	if r.wasted < mostWasted && l.ahead == nil {
		if c, err = m.try(r, l, req, b); preload.IsMiss(err) {
			if r == m.spare {
				l.reads, m.spare = r, new(laneReads)
			}
			m.evaluator.random.Seed(rand.Uint64(), rand.Uint64()) // the request keeps its numbers to itself
			m.load(l)
			return c, err
		}
		r.job.Renew()
	} else {
		c, err = m.evaluator.evaluate(l, req, b)
	}
	if r.misses, r.wasted = 0, 0; l.next >= r.rehearsed || c.Block.Wanted {
		l.reads.release()
	}
	return c, err
}

func (m *missLoader) try(r *laneReads, l *queuedLane, req *command.Request, b *batch) (c *command.Context, err error) {
	eval, slow := m.evaluator, r.of.SlowDisk()
	if r.misses == 0 {
		r.random = eval.random
	} else {
		eval.random = r.random
	}
	if !repeatable(req) {
		if slow || len(req.Args)+len(req.Queue) > manyArgs {
			if err := r.of.Try(r.job, func() error { return touchKeys(r.of, req) }); err != nil {
				return &eval.ctx, err
			}
		}
		return eval.evaluate(l, req, b)
	}
	var began time.Time
	if slow { // cached commands don't pay for the clock
		began = time.Now()
	}
	err = r.of.Try(r.job, func() (err error) {
		c, err = eval.evaluate(l, req, b)
		return err
	})
	if err != nil && slow {
		r.wasted += time.Since(began)
	}
	return c, err
}

// repeatable reports whether all that a request does can be reverted. A function may change its library's variables,
// and the commands about scripts and the feed's groups change what the leader remembers.
func repeatable(req *command.Request) bool {
	lasts := func(q command.Queued) bool {
		return q.Spec.Flags&command.OnFeed != 0 ||
			q.Spec.Flags&command.Scripted != 0 && !strings.HasPrefix(q.Spec.Name, "eval")
	}
	return !lasts(command.Queued{Spec: req.Spec}) && !slices.ContainsFunc(req.Queue, lasts)
}

// touchKeys reads the keys that a request names, and returns a miss or nil.
func touchKeys(s *store.Store, req *command.Request) error {
	rows := s.Live(nil)
	eachKey(req, func(key []byte) bool {
		if m, ok := rows.TouchMeta(key); ok && m.Count <= smallCollection && s.SlowDisk() {
			rows.TouchElements(key, &m, store.Range{})
		}
		return true
	})
	return s.Miss()
}

// load has the misses of a lane's newest request loaded, with those that a rehearsal finds.
func (m *missLoader) load(l *queuedLane) {
	a, r := m.applier, l.reads
	var commands []command.Queued
	at, walked := l.next-1, rehearsedWalk
	fetches := false
	switch r.misses++; {
	case at >= r.rehearsed && oneKey(l.reqs[at:]):
		commands, r.rehearsed = copyCommands(l.reqs, at)
		fetches = true
	case at >= r.rehearsed:
		commands, r.rehearsed = copyCommands(l.reqs, at)
	case r.misses == manyMisses:
		commands, _ = copyCommands(l.reqs[:at+1], at)
		walked = longRehearsedWalk
	}
	r.loading = true
	a.tasks.Go(func() {
		if len(commands) == 0 {
			r.job.Load()
		} else if !fetches || !a.fetchRows(r.trial, commands) {
			rehearsal := a.newRehearsal(walked)
			defer rehearsal.free()
			a.rehearse(r.of, r.job, func(rows *store.Snapshot) { rehearsal.run(rows, commands) })
		}
		a.box.call(func() { m.loaded = append(m.loaded, l) })
	})
}

// fetchRows loads the misses of a command on one key, and reads its elements in order. They mostly share a block or
// two. It returns false if they don't.
func (a *applier) fetchRows(t trial, commands []command.Queued) bool {
	const blocks = 2
	t.job.Load()
	fetcher, r := t.job.Fetcher(blocks), a.newRehearsal(0)
	defer r.free()
	r.run(t.of.Cached(fetcher), commands)
	return !fetcher.GaveUp()
}

// oneKey reports whether some requests are a single short command on one key.
func oneKey(reqs []*command.Request) bool {
	const mostArgs = 64
	spec, args := reqs[0].Spec, len(reqs[0].Args)
	several := len(reqs) > 1 || isTransaction(reqs[0]) || severalKeys(spec, args)
	return args <= mostArgs && !several && spec.Flags&command.MovableKeys == 0
}

var exists = command.Lookup([]byte("exists"))

// copyCommands returns the commands of the requests from an index on, and the index after them. They are copies,
// because the requests may be answered during the rehearsal.
func copyCommands(reqs []*command.Request, at int) (commands []command.Queued, end int) {
	size := 0
	add := func(spec *command.Spec, args ...[]byte) {
		args = slices.Clone(args)
		for i, arg := range args {
			args[i] = bytes.Clone(arg[:min(len(arg), max(limits.Key, limits.SubKey))]) // a longer one is a value
		}
		commands, size = append(commands, command.Queued{Spec: spec, Args: args}), size+sizeOf(args)
	}
	for ; at < len(reqs) && len(commands) < rehearsedCommands && size < rehearsedBytes; at++ {
		req := reqs[at]
		add(req.Spec, req.Args...)
		for _, q := range req.Queue {
			add(q.Spec, q.Args...)
		}
		for _, w := range req.Watched {
			add(exists, nil, w.Key)
		}
	}
	return commands, at
}
