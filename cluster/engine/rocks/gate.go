package rocks

import "sync/atomic"

// gate bounds the reads that are inside RocksDB at the same time. A read that misses the block cache
// loads a block of its own, even if another read is loading the same one. A block is as large as its
// values, so many readers of one large value, or of its neighbours, could take all memory.
//
// A read that needn't wait pays two atomic additions. The zero gate bounds nothing.
type gate struct {
	most    int64
	present atomic.Int64  // inside or waiting
	vacated chan struct{} // hands a place to one that waits
}

func (g *gate) limit(most int) { g.most, g.vacated = int64(most), make(chan struct{}, most) }

func (g *gate) hasRoom() bool { return g.most == 0 || g.present.Load() < g.most }

func (g *gate) enter() {
	if g.most > 0 && g.present.Add(1) > g.most {
		<-g.vacated
	}
}

func (g *gate) leave() {
	if g.most > 0 && g.present.Add(-1) >= g.most {
		g.vacated <- struct{}{}
	}
}
