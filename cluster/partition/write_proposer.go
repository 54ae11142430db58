package partition

import (
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/hlc"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// proposer has the open batch, and hands batches to the raft loop.
type proposer struct {
	*wiring
	applier *applier
	flights *flights

	term     uint64           // in which batches are evaluated
	clusters *intake.Clusters // numbers for versions
	clock    hlc.Clock

	open      *batch         // commands are evaluated into it; nil at the beginning of a term
	offered   bool           // the raft loop may take the open batch
	nextGroup uint32         // of the next command's mutations in the open batch
	over      flightElements // the element rows of the open batch

	// offer holds the batches that the raft loop may take.
	offer struct {
		sync.Mutex
		closed []*batch
		open   *batch
		// takenBack: the open batch was offered before. missed: the raft loop has come for it meanwhile.
		takenBack, missed bool
	}
}

// beginTerm prepares the batches of a term. state must include an entry of that term.
func (p *proposer) beginTerm(term uint64, state *store.State) {
	p.term = term
	// This node's clock may be behind the last leader's. A version below a stored one would lose
	// against it in other clusters.
	p.clock.Observe(state.Clock)
	p.clock.SetWall(state.Wall) // it may have been set back since this replica led
	p.clusters = intake.NumberClusters(p.opts.Cluster, state.Clusters)
}

// beginBatch opens a batch. None may be open.
func (p *proposer) beginBatch(now time.Time) *batch {
	b := p.flights.newBatch()
	b.ev.Time = p.clock.Next(now.UnixNano(), 1)
	b.ev.Wall = p.clock.Wall(now.UnixMilli())
	b.ev.Term, b.ev.Format = p.term, p.settings.Load().EventFormat
	// These formats add nothing to events, and readers of the feed may not know them.
	if event.Format < b.ev.Format && b.ev.Format <= event.GrowthFormat {
		b.ev.Format = event.Format
	}
	p.clusters.AssignSelf(&b.Batch, p.applier.store.State().Clusters)
	b.Generation = p.flights.generation
	b.proposal = multiraft.Proposal{Term: p.term, Generation: b.Generation, Owner: b}
	p.open, p.nextGroup = b, 0
	return b
}

// above makes sure that the next mutation gets a version above highest. It returns false if it had to
// close the open batch for that. A batch must be open.
func (p *proposer) above(highest int64) bool {
	b := p.open
	if highest < b.ev.Time+int64(len(b.ev.Mutations)) {
		return true
	}
	p.clock.Observe(highest)
	if !b.empty() {
		p.closeBatch()
		return false
	}
	p.recycle(b)
	p.open = nil
	return true
}

// take removes the next batch from the offer, and returns it, or nil. The raft loop calls it.
func (p *proposer) take() (b *batch) {
	p.offer.Lock()
	defer p.offer.Unlock()
	// Closed batches are older. A connection's later writes may be in the open one.
	if len(p.offer.closed) > 0 {
		b, p.offer.closed = p.offer.closed[0], p.offer.closed[1:]
	} else {
		b, p.offer.open, p.offer.missed = p.offer.open, nil, p.offer.takenBack
	}
	return b
}

// withdrawOpen returns the open batch for the caller to settle. It returns nil if there is none, or if
// the raft loop has already taken it.
func (p *proposer) withdrawOpen() *batch {
	p.takeBackOffer()
	b := p.open
	if b != nil {
		p.open = nil
		p.flights.add(b) // because settling subtracts it
	}
	return b
}

// withdrawClosed returns the closed batches that the raft loop hasn't taken.
func (p *proposer) withdrawClosed() []*batch {
	p.offer.Lock()
	defer p.offer.Unlock()
	closed := p.offer.closed
	p.offer.closed = nil
	return closed
}

// recycle ends the use of a batch.
func (p *proposer) recycle(b *batch) {
	if p.over.batch == b {
		p.over.forget()
	}
	p.flights.keep(b)
}

// closeFull closes the open batch if it is full or a barrier.
func (p *proposer) closeFull(b *batch) {
	if b.Bytes >= batchBytes || len(b.answers) >= batchRequests || b.receipts.full() || b.barrier {
		p.closeBatch()
	}
}

// closeBatch queues the open batch for the raft loop. Nothing is added to it after that.
func (p *proposer) closeBatch() {
	b := p.open
	if b == nil || b.empty() {
		return
	}
	p.open = nil
	p.peers.Finish(&b.Batch)
	// The batch has used a version for each mutation. The next one begins above them, or two writes
	// of a key could have one version.
	p.clock.Observe(b.ev.Time + int64(len(b.ev.Mutations)) - 1)
	p.flights.add(b)
	p.offer.Lock()
	p.offer.closed = append(p.offer.closed, b)
	p.offer.takenBack, p.offer.missed = false, false
	p.offer.Unlock()
	p.group.Wake()
}

// offerBatch lets the raft loop take the open batch when it is ready for one. Until then, more can
// be added after takeBackOffer. So each round of the log gets one entry, however the commands
// arrived.
func (p *proposer) offerBatch() {
	if p.open == nil {
		return
	}
	if p.open.empty() {
		p.recycle(p.open)
		p.open = nil
		return
	}
	p.peers.Finish(&p.open.Batch)
	p.offer.Lock()
	// If rounds follow each other without a pause, the raft loop may miss every offer.
	if p.offer.missed {
		p.offer.Unlock()
		p.closeBatch()
		return
	}
	p.offer.open, p.offer.takenBack = p.open, false
	p.offer.Unlock()
	p.offered = true
	p.group.Wake()
}

// takeBackOffer reclaims the offered batch, or notes that the raft loop has taken it.
func (p *proposer) takeBackOffer() {
	if !p.offered {
		return
	}
	p.offered = false
	p.offer.Lock()
	taken := p.offer.open == nil
	p.offer.open, p.offer.takenBack = nil, !taken
	p.offer.Unlock()
	if taken {
		b := p.open
		p.open = nil
		p.clock.Observe(b.ev.Time + int64(len(b.ev.Mutations)) - 1)
		p.flights.add(b)
	}
}
