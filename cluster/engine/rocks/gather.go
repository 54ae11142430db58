package rocks

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

// RocksDB inserts each row into a skip list. In random order, most of that time goes to waiting for
// memory. So small batches are gathered in a pile, and RocksDB gets them as one batch, in the order of
// their keys: then a row finds most of its way in the processor's cache. A row that changes again and
// again, such as the applied position, is inserted once.
//
// A full pile is handed over by a goroutine of its own, while the writer fills the next one. Gets look
// into both first. Everything else that reads, flushes or copies the database hands both over before. A
// pile holds whole batches and goes over as one, after the pile before it. So RocksDB has a prefix of the
// batches at every moment.

const (
	// pileAge is how long a database may fill a pile.
	pileAge = time.Second
	// busyRate is the rate of writes, in bytes a second, from which a database asks for large piles. If
	// there is none, it takes a small one, or else writes at once.
	busyRate = 256 << 10
	// leastBatches is the number of batches that a pile must have room for. Larger ones aren't gathered,
	// unless their rows are shorter than shortRow on average: those cost little to copy.
	leastBatches, shortRow = 4, 256
	// leastSorted is the number of rows from which a batch is sorted even if it can't wait for others.
	leastSorted = 64

	// Gathering pays if more than viewCost rows are written for each iterator or snapshot. The engine
	// keeps the balance of both, up to mostCredit either way, and gathers while it could pay for a view.
	// So where ranges are read all the time, readers never wait for the writer.
	viewCost   = 128
	mostCredit = 32 * viewCost
)

var (
	sparePiles   [len(pileSizes)]sync.Pool
	spareSorters = sync.Pool{New: func() any { return new(sorter) }}
)

// gathered holds the batches that RocksDB doesn't have yet.
type gathered struct {
	credit atomic.Int64 // loses an update now and then, which does no harm
	held   atomic.Bool  // there is a pile

	// changing is held to fill a pile, to send it off, or to wait for it. Take it before piles.
	changing struct {
		sync.Mutex
		sent  sync.WaitGroup // the goroutine that inserts piles.leaving
		timer *time.Timer
		began time.Time // when piles.filling was taken
		busy  bool      // the last pile was filled at busyRate
	}
	piles struct {
		sync.RWMutex
		filling *pile // changed under both locks
		leaving *pile // stays if RocksDB refuses it
	}
}

// book adds to the credit, and returns it.
func (g *gathered) book(n int) int64 {
	credit := min(max(g.credit.Load()+int64(n), -mostCredit), mostCredit)
	g.credit.Store(credit)
	return credit
}

// get is pile.get for both piles.
func (g *gathered) get(dst, key []byte) (value []byte, exists, known bool) {
	if !g.held.Load() {
		return dst, false, false
	}
	g.piles.RLock()
	defer g.piles.RUnlock()
	for _, p := range [...]*pile{g.piles.filling, g.piles.leaving} {
		if p != nil && !known {
			dst, exists, known = p.get(dst, key)
		}
	}
	return dst, exists, known
}

// gather adds a batch to the pile. If it returns false and no error, RocksDB has all earlier batches, and
// the caller has to insert this one.
func (e *Engine) gather(b *engine.Batch) (bool, error) {
	g := &e.gathered
	gathers := g.book(b.Count()) >= viewCost
	if b.DeletesRanges() || !large.suits(b) || !gathers && b.Count() < leastSorted {
		return false, e.handOver()
	}
	if !gathers {
		return e.insertSorted(b)
	}
	g.changing.Lock()
	defer g.changing.Unlock()
	if p := g.piles.filling; p != nil && !p.fits(b) {
		if err := e.sendOff(); err != nil {
			return false, err
		}
	}
	p := g.piles.filling
	if p == nil {
		if p = e.pileFor(b); p == nil {
			return false, e.awaitPile()
		}
		g.changing.began, g.changing.timer = time.Now(), time.AfterFunc(pileAge, e.sendOffOld)
	}
	g.piles.Lock()
	defer g.piles.Unlock()
	g.piles.filling = p
	g.held.Store(true)
	return true, p.add(b)
}

// insertSorted is gather for a batch that RocksDB must have at once.
func (e *Engine) insertSorted(b *engine.Batch) (bool, error) {
	if err := e.handOver(); err != nil {
		return false, err
	}
	p := e.shared.takePile(large)
	if p == nil {
		return false, nil
	}
	defer e.shared.returnPile(p)
	if err := p.add(b); err != nil {
		return false, err
	}
	return true, e.insertRows(p)
}

func (e *Engine) insertRows(p *pile) error {
	s := spareSorters.Get().(*sorter)
	defer spareSorters.Put(s)
	return e.insert(s.sorted(p))
}

// pileFor returns an empty pile with room for b, or nil. The caller holds changing.
func (e *Engine) pileFor(b *engine.Batch) (p *pile) {
	if e.gathered.changing.busy || !small.suits(b) {
		p = e.shared.takePile(large)
	}
	if p == nil && small.suits(b) {
		p = e.shared.takePile(small)
	}
	return p
}

func (s pileSize) suits(b *engine.Batch) bool {
	if s == large && b.Len() < shortRow*b.Count() {
		return s.holds(b.Len(), b.Count())
	}
	return s.holds(leastBatches*b.Len(), leastBatches*b.Count())
}

// beforeView is handOver for an iterator or a snapshot.
func (e *Engine) beforeView() error {
	e.gathered.book(-viewCost)
	return e.handOver()
}

// handOver returns when RocksDB has all batches that were written before the call.
func (e *Engine) handOver() error {
	if !e.gathered.held.Load() {
		return nil
	}
	e.gathered.changing.Lock()
	defer e.gathered.changing.Unlock()
	if err := e.sendOff(); err != nil {
		return err
	}
	return e.awaitPile()
}

// sendOff begins to hand over the pile that is being filled, if there is one. The caller holds changing.
func (e *Engine) sendOff() error {
	g := &e.gathered
	p := g.piles.filling
	if p == nil {
		return nil
	}
	if err := e.awaitPile(); err != nil {
		return err
	}
	g.changing.timer.Stop()
	g.changing.busy = float64(len(p.data)) >= busyRate*time.Since(g.changing.began).Seconds()
	g.piles.Lock()
	g.piles.filling, g.piles.leaving = nil, p
	g.piles.Unlock()
	g.changing.sent.Go(func() { e.insertPile(p) })
	return nil
}

func (e *Engine) sendOffOld() {
	if e.enter() != nil {
		return
	}
	defer e.leave()
	e.gathered.changing.Lock()
	defer e.gathered.changing.Unlock()
	_ = e.sendOff() // the next write returns the error
}

// insertPile inserts the pile that is leaving. A failure is final, so awaitPile finds it.
func (e *Engine) insertPile(p *pile) {
	if e.insertRows(p) != nil {
		return
	}
	g := &e.gathered
	g.piles.Lock()
	g.piles.leaving = nil
	g.held.Store(g.piles.filling != nil)
	g.piles.Unlock()
	e.shared.returnPile(p)
}

// awaitPile returns when no pile is on its way. It returns the engine's failure, if there is one: a pile
// may be stuck then. The caller holds changing.
func (e *Engine) awaitPile() error {
	e.gathered.changing.sent.Wait()
	if f := e.failed.Load(); f != nil {
		return f.err
	}
	return nil
}

// dropPiles forgets what RocksDB doesn't have. No other call may be running.
func (e *Engine) dropPiles() {
	g := &e.gathered
	_ = e.awaitPile() // a pile that is stuck is dropped, too
	if g.changing.timer != nil {
		g.changing.timer.Stop()
	}
	for _, p := range [...]*pile{g.piles.filling, g.piles.leaving} {
		if p != nil {
			e.shared.returnPile(p)
		}
	}
	g.piles.filling, g.piles.leaving = nil, nil
}

// takePile returns an empty pile, or nil if all of that size are in use.
func (s *Shared) takePile(size pileSize) *pile {
	if s.piles[size].Add(1) > int64(pileSizes[size].most)*int64(s.options.GatheredBytes)/usualGathered {
		s.piles[size].Add(-1)
		return nil
	}
	if p, ok := sparePiles[size].Get().(*pile); ok {
		return p
	}
	return newPile(size)
}

func (s *Shared) returnPile(p *pile) {
	p.reset()
	s.piles[p.size].Add(-1)
	sparePiles[p.size].Put(p)
}
