package partition

import (
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// ownEvent returns the event of an entry that this replica proposed, or nil.
func (r *Replica) ownEvent(e *raftpb.Entry) *event.Event {
	if b := r.flights.ownBatch(e); b != nil {
		r.writers = append(r.writers, b.writers...)
		return &b.ev
	}
	return nil
}

// settleApplied settles batches after their rows are written, so that every acknowledged change can
// be read.
func (r *Replica) settleApplied() {
	r.flights.report(r.settle)
}

// settle ends a batch: it frees the keys and gives the requests their outcome.
func (r *Replica) settle(b *batch, outcome command.Outcome) {
	if movedConsumer := r.flights.remove(b); movedConsumer {
		r.evaluator.memo.oldValues = nil
	}
	b.preloaded.Release()
	r.lead.settleRole(b, outcome)
	r.settleSetBack(b, outcome)
	r.peers.Settle(&b.Batch, outcome == command.Answered)
	if outcome != command.Answered {
		r.evaluator.view.ends.forget()
	}
	r.lead.retry = true
	if outcome == command.Elsewhere {
		r.lead.offerAgain(b)
	}
	if outcome == command.Answered && b.expired != nil {
		r.expirer.pageApplied(b)
	} else if outcome == command.Answered {
		b.tellApplied(r.opts.Observer, r.expirer.expired.told)
		r.figures.receiptBytes.Add(uint64(len(b.receipts.data)))
	}
	r.replies.resolveAnswers(b, outcome)
	r.proposer.recycle(b)
}

const unknownText = "UNKNOWN the write was proposed but not confirmed in time: it may or may not take effect; read before you repeat it"

// slowestDisk is the rate at which a large event may be written before its client is told that the
// outcome is unknown.
const slowestDisk = 10 << 20 // bytes a second

// patience returns how long the clients of the batch wait for it, given Options.ProposalTimeout.
func (b *batch) patience(timeout time.Duration) time.Duration {
	return timeout + time.Duration(b.Bytes)*time.Second/slowestDisk
}

// withoutScripts converts a time to a clock that stands still while scripts run. Patience counts by it,
// because nothing is applied meanwhile, and a script may take longer than ProposalTimeout.
func (eval *evaluator) withoutScripts(t time.Time) time.Time { return t.Add(-eval.scripts.ran) }

// expireWaits tells the clients of batches that have been in flight for too long that the outcome
// is unknown. The batches stay in flight, because their keys are free only when their index is
// settled.
func (r *Replica) expireWaits() {
	now := r.evaluator.withoutScripts(r.opts.Clock())
	for _, b := range r.flights.batches {
		if !b.unknown && now.Sub(b.opened) > b.patience(r.opts.ProposalTimeout) {
			b.unknown = true
			r.replies.resolveAnswers(b, command.Unknown)
		}
	}
}
