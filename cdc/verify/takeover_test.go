package verify

import (
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// writer makes the lines of one cluster's stream.
type writer struct {
	event.Stamp
	scratch event.Scratch
}

func (w *writer) event() []byte {
	names := event.Names{"", w.Cluster}
	w.Prev, w.PrevChain = w.Position, w.Chain
	w.Position.Term, w.Position.Index = 1, w.Position.Index+1
	ev := &event.Event{Time: 7, Mutations: []event.Mutation{
		{Op: event.OpSet, Type: event.TypeString, Key: []byte("k"), Version: event.Version{Time: 7, Cluster: 1}},
	}}
	w.Chain = event.NextChain(w.PrevChain, &w.Stamp, ev, names, &w.scratch)
	return event.AppendJSON(nil, &w.Stamp, ev, 0, names)
}

func TestTakeover(t *testing.T) {
	a := &writer{Stamp: event.Stamp{Cluster: "dc-a", Namespace: "default", History: 1}}
	b := &writer{Stamp: event.Stamp{Cluster: "dc-b", Namespace: "default", History: 2}}
	first, last := a.event(), a.event()
	from := event.Predecessor{Cluster: a.Cluster, History: a.History, Position: a.Position}
	late := a.event()
	b.event() // the stream has this change from dc-a
	beat := from.AddTo(event.AppendHeartbeat(nil, &b.Stamp, b.Position, 7, &b.scratch))
	begin := from.AddTo(event.AppendSnapshotBegin(nil, &b.Stamp, 7, &b.scratch))
	end := event.AppendSnapshotEnd(nil, &b.Stamp, 7, 0, event.SnapshotChain(&b.Stamp, 7, &b.scratch))
	plain := event.AppendSnapshotBegin(nil, &b.Stamp, 7, &b.scratch)
	again := a.Stamp
	again.Prev = event.Position{}
	back := event.AppendSnapshotBegin(nil, &again, 7, &a.scratch)
	backEnd := event.AppendSnapshotEnd(nil, &again, 7, 0, event.SnapshotChain(&again, 7, &a.scratch))
	next, further := b.event(), b.event()
	for name, c := range map[string]struct {
		lines [][]byte
		ok    bool
	}{
		"a hand-over":                        {[][]byte{first, last, beat, next}, true},
		"a snapshot":                         {[][]byte{first, last, begin, end, next}, true},
		"there and back without the field":   {[][]byte{first, last, plain, end, next, back, backEnd}, true},
		"the predecessor's end is missing":   {[][]byte{first, beat, next}, false},
		"the successor's start is missing":   {[][]byte{first, last, beat, further}, false},
		"the predecessor writes once more":   {[][]byte{first, last, beat, next, late}, false},
		"it writes once more after snapshot": {[][]byte{first, last, begin, end, late}, false},
	} {
		if r := check(t, c.lines, Options{}); r.OK() != c.ok {
			t.Errorf("%s: %s, %v", name, r.Verdict, firstProblem(r))
		}
	}
}
