package preload

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
)

// Engine is an engine whose Get finds the rows that Jobs have loaded. All writes must go through it.
type Engine struct {
	engine.Engine
	cacher engine.Cacher // nil if the engine never misses
	pool   *Pool
	ctx    context.Context
	stop   context.CancelFunc

	// While writing is set, the engine may have newer rows than kept, so readers pass kept by.
	writing atomic.Bool
	keeps   atomic.Bool // kept isn't empty
	mu      struct {
		sync.Mutex
		kept map[string]*keptRow
	}
}

// keptRow enters Engine.kept before it is read. So any write that the read may have missed removes it.
type keptRow struct {
	key            string
	value          []byte
	exists, loaded bool
	bytes          int64 // taken from the pool
}

// rowOverhead is about what a kept row takes besides its key and value.
const rowOverhead = 128

// Wrap adds preloading to an engine.
func Wrap(e engine.Engine, pool *Pool) *Engine {
	w := &Engine{Engine: e, pool: pool}
	w.cacher, _ = e.(engine.Cacher)
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// Slow reports whether preloading pays at the moment.
func (e *Engine) Slow() bool { return e.cacher != nil && e.cacher.Slow() }

// Stop makes all Jobs spent, ends their loads soon, and returns their memory to the pool.
func (e *Engine) Stop() {
	e.stop()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dropAllLocked()
}

// Get implements engine.Reader.
func (e *Engine) Get(dst, key []byte) ([]byte, bool, error) {
	if !e.writing.Load() {
		if row := e.find(key); row != nil {
			return append(dst, row.value...), row.exists, nil
		}
	}
	return e.Engine.Get(dst, key)
}

// find returns a row that is loaded, or nil.
func (e *Engine) find(key []byte) *keptRow {
	if !e.keeps.Load() {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if row := e.mu.kept[string(key)]; row != nil && row.loaded {
		return row
	}
	return nil
}

// Write implements engine.Engine.
func (e *Engine) Write(b *engine.Batch) error {
	e.writing.Store(true)
	defer e.writing.Store(false)
	if err := e.Engine.Write(b); err != nil {
		e.Stop()
		return err
	}
	if !e.keeps.Load() {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	drop := func(key []byte) { e.dropLocked(string(key)) }
	return b.Each(func(key, _ []byte) { drop(key) }, drop, func(_, _ []byte) { e.dropAllLocked() })
}

func (e *Engine) dropLocked(key string) {
	row := e.mu.kept[key]
	if row == nil {
		return
	}
	e.pool.room.Add(row.bytes)
	if delete(e.mu.kept, key); len(e.mu.kept) == 0 {
		e.mu.kept = nil
		e.keeps.Store(false)
	}
}

func (e *Engine) dropAllLocked() {
	for key := range e.mu.kept {
		e.dropLocked(key)
	}
}

// expect announces that a job is about to read a row. It returns nil if another one keeps that row.
func (e *Engine) expect(j *Job, key string) *keptRow {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.kept[key] != nil || e.ctx.Err() != nil {
		return nil
	}
	if e.mu.kept == nil {
		e.mu.kept = map[string]*keptRow{}
		e.keeps.Store(true)
	}
	row := &keptRow{key: key}
	e.mu.kept[key], j.kept = row, append(j.kept, row)
	return row
}

// keep gives an expected row its value, unless it was written meanwhile. It returns false if memory is short.
func (e *Engine) keep(row *keptRow, value []byte, exists bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if row == nil || e.mu.kept[row.key] != row {
		return true
	}
	bytes := int64(rowOverhead + len(row.key) + cap(value))
	if !e.pool.reserve(bytes) {
		e.dropLocked(row.key)
		return false
	}
	row.value, row.exists, row.loaded, row.bytes = value, exists, true, bytes
	return true
}

func (e *Engine) release(rows []*keptRow) {
	if len(rows) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, row := range rows {
		if e.mu.kept[row.key] == row {
			e.dropLocked(row.key)
		}
	}
}
