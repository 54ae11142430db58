package costs

import (
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
)

// rowBytes is what a row costs besides its key and value. So a large row counts as many.
const rowBytes = 256

// meter adds up an engine's work, in bytes.
type meter struct{ atomic.Int64 }

func (m *meter) rows() int64 { return m.Load() / rowBytes }

// ofCaller returns m, or a meter that nobody reads if the caller does background work.
func (m *meter) ofCaller() *meter {
	var stack [32]uintptr
	for frames := runtime.CallersFrames(stack[:runtime.Callers(3, stack[:])]); ; {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "Store).Clean") || strings.HasSuffix(frame.Function, "store.readRanking") {
			return new(meter)
		}
		if !more {
			return m
		}
	}
}

type meteredReader struct {
	from  engine.Reader
	meter *meter
}

func (r meteredReader) Get(dst, key []byte) ([]byte, bool, error) {
	value, ok, err := r.from.Get(dst, key)
	r.meter.Add(int64(rowBytes + len(value) - len(dst)))
	return value, ok, err
}

func (r meteredReader) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	it, err := r.from.NewIterator(lower, upper)
	if err != nil {
		return nil, err
	}
	counter := it.(engine.DeletionCounter)
	counter.CountDeleted()
	return &meteredIterator{it, counter, r.meter.ofCaller()}, nil
}

type meteredEngine struct {
	engine.Engine
	reads meteredReader
}

func (e meteredEngine) Get(dst, key []byte) ([]byte, bool, error) { return e.reads.Get(dst, key) }

func (e meteredEngine) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	return e.reads.NewIterator(lower, upper)
}

func (e meteredEngine) NewSnapshot() engine.Snapshot {
	snap := e.Engine.NewSnapshot()
	return meteredSnapshot{meteredReader{snap, e.reads.meter}, snap}
}

func (e meteredEngine) Write(b *engine.Batch) error {
	m := e.reads.meter.ofCaller()
	row := func(key, value []byte) { m.Add(int64(rowBytes + len(key) + len(value))) }
	if err := b.Each(row, func(key []byte) { row(key, nil) }, row); err != nil {
		return err
	}
	return e.Engine.Write(b)
}

type meteredSnapshot struct {
	meteredReader
	snap engine.Snapshot
}

func (s meteredSnapshot) Close() { s.snap.Close() }

type meteredIterator struct {
	engine.Iterator
	engine.DeletionCounter
	meter *meter
}

func (it *meteredIterator) moved(valid bool) bool {
	if it.meter.Add(rowBytes); valid {
		it.meter.Add(int64(len(it.Value())))
	}
	return valid
}

func (it *meteredIterator) First() bool            { return it.moved(it.Iterator.First()) }
func (it *meteredIterator) Last() bool             { return it.moved(it.Iterator.Last()) }
func (it *meteredIterator) Next() bool             { return it.moved(it.Iterator.Next()) }
func (it *meteredIterator) Prev() bool             { return it.moved(it.Iterator.Prev()) }
func (it *meteredIterator) SeekGE(key []byte) bool { return it.moved(it.Iterator.SeekGE(key)) }
func (it *meteredIterator) SeekLT(key []byte) bool { return it.moved(it.Iterator.SeekLT(key)) }

func (it *meteredIterator) Skip(n int64, to []byte) int64 {
	passed := it.Iterator.Skip(n, to)
	it.meter.Add(passed * rowBytes)
	return passed
}

func (it *meteredIterator) Close() {
	it.meter.Add(it.Deleted() * rowBytes)
	it.Iterator.Close()
}
