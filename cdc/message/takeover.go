package message

import (
	"context"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// takeOver prepares a writer whose changefeed continues another cluster's stream, unless that is done.
func (w *Writer) takeOver(o *Options) {
	spec := o.Target.Spec
	if spec.Takeover == nil || !o.Target.Acknowledged.Position.IsZero() {
		return
	}
	if w.states != nil {
		// Each cluster removes expired keys at its own time. A snapshot replaces this sweep by its own.
		if w.resume.After.IsZero() {
			w.states.sweepReason = "keys may have expired while another cluster wrote the records"
		}
		return
	}
	if w.resume.Known || w.resume.Inherits {
		return
	}
	before := Tail{Last: o.Tail.Inherited}
	end, err := before.read(o.Tombstones)
	if spec.Handover || spec.ContinuesFromLog() {
		w.predecessor = &event.Predecessor{
			Cluster: o.Tail.InheritedFrom, History: end.resume.History, Position: end.last,
		}
	}
	found := &changefeed.Inherited{
		Cluster: o.Tail.InheritedFrom, Turn: o.Tail.InheritedTurn, Partition: o.Target.Partition,
		After: end.resume.After, History: end.resume.History, Next: end.partial.position, Begun: end.partial.seq,
		Time: max(end.resume.Time, end.attempt.Time), Broken: err != nil || end.resume.InSnapshot,
	}
	if end.partial.tombstone {
		found.Begun++
	}
	// Other readers expect a snapshot after an incomplete event.
	if found.Broken || end.open && !spec.ContinuesFromLog() {
		w.resume = changefeed.Resume{Known: true, InSnapshot: true, Store: w.resume.Store}
	}
	if w.resume.Inherited = found; spec.ContinuesFromLog() && !o.Target.Rewind {
		w.target.Inherited = found
	}
}

// announce writes the heartbeat that names the predecessor, if an event is the first thing to write.
func (w *Writer) announce(ctx context.Context, st *event.Stamp, time int64) error {
	if w.predecessor == nil {
		return nil
	}
	last := *st
	last.Position, last.Chain = st.Prev, st.PrevChain
	return w.Heartbeat(ctx, st.Prev, &last, time-1)
}

// namePredecessor adds the predecessor to the line that ends dst, if no line has named it yet.
func (w *Writer) namePredecessor(dst []byte) []byte {
	if w.predecessor == nil {
		return dst
	}
	return w.predecessor.AddTo(dst)
}
