package partition

import (
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/intake"
)

// flights are the batches that aren't settled. They outlive a leadership: only the log tells what
// became of them.
type flights struct {
	batches []*batch     // proposed, in order of index
	settled []settlement // their entries are being applied
	// count and bytes are those of all batches that are closed or taken.
	count, bytes int
	window       flightWindow
	// keys has the newest change of each key, in these batches and in the open one.
	keys       map[string]flightKey
	touched    map[string]*batch // the newest of them with a touch of each key
	barrier    bool              // a barrier is among them
	generation uint64
	birth      *batch                  // brings the history's id, or ends a seal
	groups     *batch                  // has the change of a consumer group of the feed
	page       *batch                  // is a page of expired keys
	moves      map[string]consumerMove // consumers whose new position isn't applied yet

	arena arena
	free  []*batch
}

func newFlights(mostBytes int) flights {
	return flights{
		keys: make(map[string]flightKey), moves: make(map[string]consumerMove), touched: make(map[string]*batch),
		window: flightWindow{size: firstWindow, most: mostBytes},
	}
}

func (f *flights) newBatch() *batch {
	if n := len(f.free); n > 0 {
		b := f.free[n-1]
		f.free = f.free[:n-1]
		return b
	}
	b := &batch{}
	b.Event = &b.ev
	return b
}

// keep keeps a batch's memory for reuse, unless it grew large.
func (f *flights) keep(b *batch) {
	if len(f.free) >= flightBatches || cap(b.ev.Mutations) > 2*batchRequests { // append leaves spare room
		return
	}
	clear(b.ev.Mutations)
	clear(b.undo)
	receipts := b.receipts.data
	*b = batch{
		Batch:   intake.Batch{Event: &b.ev},
		ev:      event.Event{Mutations: b.ev.Mutations[:0]},
		undo:    b.undo[:0],
		answers: b.answers[:0],
	}
	if cap(receipts) <= arenaChunk {
		b.receipts.data = receipts[:0]
	}
	f.free = append(f.free, b)
}

// revert removes all mutations of the open batch after the first n, and frees their keys.
func (f *flights) revert(b *batch, n int) {
	for i := len(b.ev.Mutations) - 1; i >= n; i-- {
		m := &b.ev.Mutations[i]
		b.Bytes -= mutationSize(m)
		if b.undo[i].batch == nil {
			delete(f.keys, asString(m.Key))
		} else {
			f.keys[asString(m.Key)] = b.undo[i]
		}
	}
	clear(b.ev.Mutations[n:])
	b.ev.Mutations, b.undo = b.ev.Mutations[:n], b.undo[:n]
}

// makeBarrier holds up all evaluation until the batch is settled.
func (f *flights) makeBarrier(b *batch) { b.barrier, f.barrier = true, true }

// add counts a batch that nothing is added to any more.
func (f *flights) add(b *batch) {
	f.count++
	f.bytes += b.logBytes()
}

// assign notes the index that the raft loop has given a batch.
func (f *flights) assign(a assignment) {
	a.batch.index = a.index
	f.batches = append(f.batches, a.batch)
}

// remove undoes add, and frees all that the batch held. It reports whether that includes the latest
// move of a consumer.
func (f *flights) remove(b *batch) (movedConsumer bool) {
	for i := range b.ev.Mutations {
		key := asString(b.ev.Mutations[i].Key)
		// A later batch may hold the key by now. Freeing it would let a third one miss that change.
		if f.keys[key].batch == b {
			delete(f.keys, key)
		}
	}
	for i := range b.touches.writes {
		if key := asString(b.touches.writes[i].Key); f.touched[key] == b {
			delete(f.touched, key)
		}
	}
	if f.page == b {
		for _, key := range b.expired {
			delete(f.keys, asString(key))
		}
		f.page = nil
	}
	if b.barrier {
		f.barrier = false
	}
	if f.groups == b {
		f.groups = nil
	}
	if f.birth == b {
		f.birth = nil
	}
	for i := range b.ev.Own {
		if own := &b.ev.Own[i]; own.Kind == event.OwnConsumer && f.moves[string(own.ID)].batch == b {
			delete(f.moves, string(own.ID))
			movedConsumer = true
		}
	}
	f.count--
	f.bytes -= b.logBytes()
	f.window.settled += b.logBytes()
	return movedConsumer
}

// pass settles the batches up to the index of an installed snapshot. Their outcome is Unknown,
// because nothing here tells whether the snapshot includes them.
func (f *flights) pass(index uint64, settle func(*batch, command.Outcome)) {
	for len(f.batches) > 0 && f.batches[0].index <= index {
		b := f.batches[0]
		f.batches = f.batches[1:]
		settle(b, command.Unknown)
	}
}

// ownBatch returns the batch that this replica proposed as entry e, or nil. It also settles the
// batches that can't be committed any more: their index went to another entry, or an entry of a
// later term is committed before them. Terms never fall within a log, so nothing of an earlier term
// follows that entry.
//
// The second kind must be settled here. If this replica leads again over a shorter log, its new
// batches get lower indexes than the old ones.
func (f *flights) ownBatch(e *raftpb.Entry) *batch {
	for len(f.batches) > 0 {
		b := f.batches[0]
		if b.index > e.Index && b.proposal.Term >= e.Term {
			return nil
		}
		f.batches = f.batches[1:]
		// The index alone proves nothing: another leader's entry may have replaced ours.
		happened := b.index == e.Index && b.proposal.Term == e.Term
		f.settled = append(f.settled, settlement{batch: b, happened: happened})
		if happened {
			return b
		}
	}
	return nil
}

// settlement is the outcome of a batch. It is reported after the rows are written.
type settlement struct {
	batch    *batch
	happened bool
}

// report passes on the outcomes that ownBatch has found since the last call.
func (f *flights) report(settle func(*batch, command.Outcome)) {
	for i, s := range f.settled {
		outcome := command.Answered
		if !s.happened {
			outcome = command.Elsewhere
		}
		settle(s.batch, outcome)
		f.settled[i] = settlement{}
	}
	f.settled = f.settled[:0]
}
