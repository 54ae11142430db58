package partition

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// beginHistory proposes an id for a history that has none. That is the task of the partition's very
// first leader, or of the first leader whose program knows ids. Nothing is served before the id is
// applied, and a dropped proposal is repeated.
//
// The log can't get two ids. A leader checks for one only after it has applied all that earlier
// leaders committed, and it has one proposal in flight at a time.
func (ld *leader) beginHistory(state store.State) {
	if ld.flights.birth != nil {
		return
	}
	ld.flights.birth = ld.evaluator.openBatch()
	born := ld.flights.birth.ev.Time
	if state.Events > 0 {
		born = 0
	}
	ld.flights.birth.Put(store.HistoryChange(drawHistory(), born))
	ld.proposer.closeBatch()
}

// recovery returns the order to go on as the only replica of the group, or nil if there is none. The
// group's first entry begins another history: events that the missing replicas had are lost, and
// consumers may have read them. Their positions could come to name other events.
func (r *Replica) recovery() *multiraft.Recovery {
	if r.opts.RecoverIn == 0 {
		return nil
	}
	now := r.Now().UnixNano()
	begin := event.Event{Term: r.opts.RecoverIn, Time: now, Own: []event.OwnChange{store.RenewedHistoryChange(drawHistory(), now)}}
	return &multiraft.Recovery{Term: r.opts.RecoverIn, Data: event.Append(nil, &begin)}
}

// drawHistory returns a random id for a new history.
func drawHistory() event.History {
	for {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails
		if id := event.History(binary.LittleEndian.Uint64(b[:])); id != 0 {
			return id
		}
	}
}
