package rocks

import "github.com/zankv/zankv/cluster/engine"

// Gathering is an engine that gathers its batches, however many views are opened.
type Gathering struct{ *Engine }

func (g Gathering) Write(b *engine.Batch) error {
	g.gathered.credit.Store(mostCredit)
	return g.Engine.Write(b)
}
