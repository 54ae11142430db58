package rocks

import "github.com/zankv/zankv/cluster/engine"

// Gathering is an engine that gathers its batches, however many views are opened.
type Gathering struct{ *Engine }

func (g Gathering) Write(b *engine.Batch) error {
	g.gathered.credit.Store(mostCredit)
	return g.Engine.Write(b)
}

// Slowed is an engine that takes its disk for slow, for thousands of misses after each write.
type Slowed struct{ *Engine }

func Slow(e *Engine) engine.Engine {
	l := &e.shared.latency
	l.mu.Lock()
	l.mu.mean = 1 << 62
	l.mu.Unlock()
	l.noteMiss(1, 0, 0)
	return Slowed{e}
}

func (s Slowed) Write(b *engine.Batch) error {
	Slow(s.Engine)
	return s.Engine.Write(b)
}

// Loading is an engine that takes every batch for a part of a bulk load.
type Loading struct {
	*Engine
	Slowly bool // as Slowed
}

func (l Loading) Write(b *engine.Batch) error {
	if l.Slowly {
		Slow(l.Engine)
	}
	marked := b.Clone()
	marked.MarkBulk()
	return l.Engine.Write(marked)
}
