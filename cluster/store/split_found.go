package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// Founding describes how the child of a Split begins. All its replicas get the same one.
type Founding struct {
	// Seal is the attempt that the namespace has committed.
	Seal    uint64
	Start   event.Position
	History event.History
	// Keeps reports whether a consumer of the parent goes on in the child.
	Keeps func(consumer string) bool
}

// ErrOtherSeal means that a copy isn't of the attempt that was committed.
var ErrOtherSeal = errors.New("store: the copy is of another attempt to grow")

// Found turns a child that Split.Finish has left in an engine into the durable store of a partition. It does nothing
// to an engine that is empty or has a store.
//
// The child keeps the parent's clocks and the time when its history began. Other clusters would otherwise take it
// for a partition that was rebuilt, and has lost its earlier writes.
func Found(e engine.Engine, id Identity, cut Partitioning, f *Founding) error {
	state, err := readState(e)
	switch {
	case err != nil || !state.Applied.IsZero() || state.Seal == 0 && len(state.ConfState) == 0:
		return err
	case state.Seal != f.Seal:
		return fmt.Errorf("%w: %s has %d, want %d", ErrOtherSeal, id, state.Seal, f.Seal)
	}
	state.Applied, state.LastEvent = f.Start, f.Start
	state.Events = 1 // so that the leader knows that the watermark has something to pass
	var b engine.Batch
	b.Put([]byte{famOwn, ownState}, appendState(nil, &state))
	b.Put([]byte{famOwn, ownIdentity}, appendIdentity(nil, id))
	b.Put(appendMarkKey(nil, f.Start.Index), appendMark(nil, f.Start, state.Chain))
	b.Put(appendOwnKey(nil, event.OwnHistory, nil), HistoryChange(f.History, state.Born).Value)
	b.Delete(appendOwnKey(nil, event.OwnSeal, nil))
	b.Delete(appendOwnKey(nil, event.OwnConflict, []byte{0})) // the counts: the leader counts again
	drop := func(kind event.OwnKind) error {
		return visitOwn(e, kind, func(id, _ []byte) bool {
			if key := appendOwnKey(nil, kind, id); kind == event.OwnConsumer && f.Keeps(string(id)) {
				b.Put(key, []byte(f.Start.String()))
			} else {
				b.Delete(key)
			}
			return true
		})
	}
	err = errors.Join(drop(event.OwnConsumer), drop(event.OwnGroup), dropSiblingsSenders(&b, e, cut, id.Partition))
	if id.Partition != 0 {
		b.Delete(appendOwnKey(nil, event.OwnSwitch, []byte(recordID)))
		err = errors.Join(err, drop(event.OwnLibraryChange))
	}
	if err == nil {
		err = e.Write(&b)
	}
	if err != nil {
		return fmt.Errorf("store: found %s: %w", id, err)
	}
	return e.Flush()
}

// dropSiblingsSenders removes the parent's senders that have no keys of a child, and the skips that wait for them.
// Nothing would advance those senders, so they would count as behind for ever.
func dropSiblingsSenders(b *engine.Batch, r engine.Reader, cut Partitioning, child uint32) error {
	kept, dropped := map[SenderID]Relay{}, map[Skip]bool{}
	err := visitSenders(r, func(id SenderID, at Sender) bool {
		if at.Partitioning().Shares(id.Partition, cut, child) {
			kept[id] = at.Relay
			return true
		}
		dropped[Skip{Cluster: id.Cluster, Partition: id.Partition}] = true
		for _, kind := range []event.OwnKind{event.OwnSender, event.OwnSenderHistory, event.OwnRelay} {
			b.Delete(appendOwnKey(nil, kind, SenderKey(id)))
		}
		return true
	})
	needless := func(s Skip) bool { return dropped[Skip{Cluster: s.Cluster, Partition: s.Partition}] }
	for id, relay := range kept {
		if slices.ContainsFunc(relay.Skips, needless) {
			relay.Skips = slices.DeleteFunc(relay.Skips, needless)
			b.Put(appendOwnKey(nil, event.OwnRelay, SenderKey(id)), appendRelay(&relay))
		}
	}
	return err
}
