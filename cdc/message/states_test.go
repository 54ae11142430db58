package message

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// present serves the state after the first n events of a history.
type present struct {
	history *history
	n       int
	fold    event.Fold
	reads   int
}

// next applies one more event.
func (p *present) next() {
	p.fold.Event(p.history.events[p.n])
	p.n++
}

// read is a Target.States.
func (p *present) read(_ context.Context, keys [][]byte, atLeast event.Position) (changefeed.Rows, error) {
	p.reads++
	at := p.history.stamps[p.n-1]
	if at.Position.Compare(atLeast) < 0 {
		return nil, fmt.Errorf("the state is of %s, want %s", at.Position, atLeast)
	}
	return &presentRows{present: p, keys: keys, base: changefeed.Base{Stamp: at}}, nil
}

type presentRows struct {
	*present
	keys [][]byte
	base changefeed.Base
}

func (r *presentRows) Base() *changefeed.Base { return &r.base }
func (r *presentRows) Close() error           { return nil }

// Next returns the rows of a key, one for each element.
func (r *presentRows) Next(context.Context) (*event.Event, event.Names, error) {
	if len(r.keys) == 0 {
		return nil, nil, io.EOF
	}
	key := r.keys[0]
	r.keys = r.keys[1:]
	m, ok := r.fold.Get(key)
	if !ok {
		return &event.Event{}, nil, nil
	}
	row := event.Mutation{Op: m.Type.WriteOp(), Type: m.Type, Key: key, Value: m.Value, ExpireAt: m.ExpireAt, Whole: true, Generation: 1}
	if m.Type.OneValue() {
		return &event.Event{Mutations: []event.Mutation{row}}, nil, nil
	}
	ev := &event.Event{}
	for e := range r.fold.Elements(key) {
		row.Count++
		row.Elements = []event.Element{{Sub: e.Sub, Value: e.Value, Score: e.Score}}
		ev.Mutations = append(ev.Mutations, row)
		row.Whole = false
	}
	return ev, nil, nil
}

// Whoever keeps the last record of each key has the state, although writers take turns at random
// places, and the state that they read is ahead of the changes.
func TestLastRecordOfAKeyIsItsState(t *testing.T) {
	for seed := range testkit.Seeds(t, 20) {
		synctest.Test(t, func(t *testing.T) { lastRecords(t, seed) })
	}
}

func lastRecords(t *testing.T, seed uint64) {
	h := newHistory(seed)
	h.fill(200, 30)
	p := &present{history: h}
	a := &memory{max: 1 << 20}
	spec := changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States}
	for given := 0; given < len(h.events); {
		tail := Tail{}
		if n := len(a.messages); n > 0 {
			tail.Last = a.messages[n-1]
		}
		to := target(spec)
		to.States = p.read
		w := open(t, Options{Target: to, Appender: a, Tail: tail})
		after := w.Resume()
		if n := len(a.messages); n > 0 && !after.Sparse {
			t.Fatalf("after a %s: %+v", a.messages[n-1].Kind, after)
		}
		given = slices.IndexFunc(h.stamps, func(st event.Stamp) bool { return st.Position.Compare(after.After) > 0 })
		stop := min(given+1+h.r.IntN(120), len(h.events))
		for ; given < stop; given++ {
			for p.n <= given || p.n < len(h.events) && h.r.IntN(2) == 0 {
				p.next()
			}
			if err := w.Event(t.Context(), &h.stamps[given], h.events[given], h.names); err != nil {
				t.Fatal(err)
			}
			if h.r.IntN(10) == 0 {
				settle(t, w, h.stamps[given].Position)
			}
		}
		if given == len(h.events) {
			settle(t, w, h.last.Position)
		}
		shut(t, w)
	}
	last := map[string][]byte{}
	for _, m := range a.messages {
		last[string(m.Key)] = m.Value
	}
	for _, key := range p.fold.Keys() {
		want, _ := p.fold.AppendState(nil, []byte(key), false)
		if got := last[key]; !bytes.HasPrefix(got, want[:len(want)-1]) {
			t.Fatalf("seed %d: %s\nwant %s", seed, got, want)
		}
		delete(last, key)
	}
	for key, value := range last {
		if len(value) > 0 {
			t.Fatalf("seed %d: %s is gone, but has %s", seed, key, value)
		}
	}
}

// A value that doesn't fit into a message is left out, and the record says so. Everything else arrives.
func TestLargeStates(t *testing.T) {
	h := newHistory(1)
	small, large := []byte("small"), bytes.Repeat([]byte{'x'}, 5000)
	for key, value := range map[string][]byte{"a": small, "b": large, "c": small} {
		h.add(event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte(key), Value: value})
	}
	p := &present{history: h}
	a := &memory{max: 4 << 10}
	to := target(changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States, Format: changefeed.Debezium})
	to.States = p.read
	w := open(t, Options{Target: to, Appender: a})
	for range h.events {
		p.next()
	}
	h.write(t, w)
	shut(t, w)
	var got []string
	for _, m := range a.messages {
		got = append(got, fmt.Sprintf("%s %.70s", m.Key, m.Value))
	}
	want := []string{
		`{"key":"a"} {"before":null,"after":{"key":"a","type":"string","value":"small"},"so`,
		`{"key":"b"} {"before":null,"after":{"key":"b","type":"string","value":null,"too_la`,
		`{"key":"c"} {"before":null,"after":{"key":"c","type":"string","value":"small"},"so`,
	}
	if !slices.Equal(got, want) || p.reads != 1 {
		t.Errorf("%d reads: %q", p.reads, got)
	}
}

// A record without a value names the command that reads the key.
func TestReferencesToLargeStates(t *testing.T) {
	h := newHistory(1)
	h.add(event.Mutation{Op: event.OpRPush, Type: event.TypeList, Key: []byte("b"), Elements: []event.Element{{Value: make([]byte, 5000)}}, Generation: 1, Count: 1})
	p := &present{history: h}
	p.next()
	to := target(changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States, Large: changefeed.Reference})
	to.States = p.read
	sink := &memory{max: 4 << 10}
	w := open(t, Options{Target: to, Appender: sink})
	h.write(t, w)
	shut(t, w)
	want := `{"key":"b","type":"list","value":null,"too_large":true,"read":["LRANGE","b","0","-1"],"source":{`
	if len(sink.messages) != 1 || !strings.HasPrefix(string(sink.messages[0].Value), want) {
		t.Errorf("%d messages, %+v", len(sink.messages), sink.messages)
	}
}

// A read that breaks off within a value leaves nothing of it to the next one.
func TestStateReadBreaksOff(t *testing.T) {
	h := newHistory(1)
	fields := []event.Element{{Sub: []byte("f"), Value: []byte("1")}, {Sub: []byte("g"), Value: []byte("2")}}
	h.add(event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte("a"), Value: []byte("x")},
		event.Mutation{Op: event.OpHSet, Type: event.TypeHash, Key: []byte("b"), Elements: fields, Generation: 1, Count: 2})
	p := &present{history: h}
	p.next()
	a := &memory{max: 1 << 20}
	to := target(changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States})
	ctx, cancel := context.WithCancel(t.Context())
	to.States = func(ctx context.Context, keys [][]byte, atLeast event.Position) (changefeed.Rows, error) {
		rows, err := p.read(ctx, keys, atLeast)
		if p.reads == 1 {
			rows = &brokenRows{presentRows: rows.(*presentRows), cancel: cancel}
		}
		return rows, err
	}
	w := open(t, Options{Target: to, Appender: a})
	if err := w.Event(t.Context(), &h.stamps[0], h.events[0], h.names); err != nil {
		t.Fatal(err)
	}
	if err := w.Flush(ctx); err == nil {
		t.Fatal("the read didn't break off")
	}
	settle(t, w, h.last.Position)
	shut(t, w)
	for _, m := range a.messages {
		if string(m.Key) == "b" && !bytes.Contains(m.Value, []byte(`{"f":"1","g":"2"}`)) {
			t.Errorf("a part of the value: %s", m.Value)
		}
	}
}

// brokenRows ends within the second key.
type brokenRows struct {
	*presentRows
	cancel context.CancelFunc
	given  int
}

func (r *brokenRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	if r.given++; r.given == 3 {
		r.cancel()
		return nil, nil, ctx.Err()
	}
	ev, names, err := r.presentRows.Next(ctx)
	ev.Mutations = ev.Mutations[:1]
	return ev, names, err
}

// A collection whose rows ended early has no value, and neither has a bitmap whose zeros wouldn't fit.
func TestTruncatedStates(t *testing.T) {
	h := newHistory(1)
	h.add(event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte("a")})
	a := &memory{max: 4 << 10}
	w := open(t, Options{Target: target(changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States}), Appender: a})
	one := []event.Element{{Sub: []byte("0000")}}
	err := errors.Join(w.BeginSnapshot(t.Context(), &changefeed.Base{Stamp: h.last}),
		w.Rows(t.Context(), &event.Event{Mutations: []event.Mutation{
			{Op: event.OpBits, Type: event.TypeBitmap, Key: []byte("b"), Whole: true, Elements: one, Count: 1 << 50},
			{Op: event.OpZAdd, Type: event.TypeZSet, Key: []byte("z"), Whole: true, Elements: one, Count: 300000},
		}}, h.names), w.EndSnapshot(t.Context()))
	if err != nil || w.Resume().MostBytes != 4<<10 {
		t.Fatal(err, w.Resume())
	}
	settle(t, w, h.last.Position)
	shut(t, w)
	if len(a.messages) != 2 || slices.ContainsFunc(a.messages, func(m Message) bool { return !bytes.Contains(m.Value, []byte("too_large")) }) {
		t.Errorf("%+v", a.messages)
	}
}
