package sinktest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// states runs States with a reader of lines.
func (k *Kind) states(t *testing.T) {
	uri, lines := k.New(t)
	k.States(t, changefeed.Spec{SinkURI: uri}, func() [][]byte {
		table := map[string][]byte{}
		for _, line := range lines() {
			var l struct {
				Clear, Heartbeat bool
				Value            *string
			}
			err := json.Unmarshal(line, &l)
			key, _, keyless := message.StateHead(line)
			switch {
			case err != nil || (keyless != nil) != (l.Clear || l.Heartbeat):
				t.Fatalf("%s: %v, %v", line, err, keyless)
			case l.Clear:
				clear(table)
			case l.Heartbeat:
			case l.Value == nil:
				delete(table, string(key))
			default:
				table[string(key)] = line
			}
		}
		return slices.Collect(maps.Values(table))
	})
}

// States checks that a reader of records of state ends with the store's content, with masks applied.
// Keys are removed one by one, by FLUSHDB and between snapshots, while owners die. table returns the
// last record of each key that the reader has. Of k it uses Open, Save and Restart.
func (k *Kind) States(t *testing.T, spec changefeed.Spec, table func() [][]byte) {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	spec.ID, spec.Namespace, spec.Records, spec.OldValue = "f", "default", changefeed.States, true
	spec.Masks, spec.MaskKey = []changefeed.Mask{{Path: "secret:*", Text: "hidden"}}, []byte("k")
	spec.SetDefaults()
	if err := spec.Validate(); err != nil {
		t.Fatal(err)
	}
	s := &stateStory{Kind: k, t: t, ctx: ctx, spec: spec, table: table, stream: streamtest.New(testkit.Seed(t)),
		r: rand.New(rand.NewPCG(testkit.Seed(t), 2))}
	s.own()
	defer func() { s.end() }()
	for _, lose := range []func(){s.flushDB, s.lostPlace, s.lostEntries} {
		s.set(stateKeys...)
		s.check("all keys")
		lose()
		s.check("after keys were lost")
		for range 3 {
			s.change()
			s.give()
			s.end() // at work
			s.own()
		}
		s.check("after deaths")
	}
}

var stateKeys = []string{"", "a:1", "a:2", "b:\xff", `c"`, "secret:1"}

// stateStory is a changefeed with records of state, and its store.
type stateStory struct {
	*Kind
	t      *testing.T
	ctx    context.Context
	spec   changefeed.Spec
	table  func() [][]byte
	r      *rand.Rand
	stream *streamtest.Stream
	store  event.Fold

	sink   changefeed.Sink
	writer changefeed.Writer
	epoch  uint64
	after  event.Position // the writer was given everything up to here
	saved  event.Position // the checkpoint
	// receipts and sinkStore belong to the checkpoint. mayLose says that the server was restarted since then.
	receipts, sinkStore string
	mayLose             bool
}

func (s *stateStory) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *stateStory) add(ms ...event.Mutation) {
	s.store.Event(s.stream.Add(&event.Event{Mutations: ms}).Event)
}

func (s *stateStory) mutation(op event.Op, key string) event.Mutation {
	m := event.Mutation{Op: op, Type: event.TypeString, Version: event.Version{Time: 1, Cluster: 1}}
	m.Key = append(m.Key, key...) // the empty key is nil, as in a decoded event
	if op == event.OpSet {
		m.Value = fmt.Appendf(nil, "v%d", s.r.Uint32())
	}
	return m
}

func (s *stateStory) set(keys ...string) {
	var ms []event.Mutation
	for _, key := range keys {
		ms = append(ms, s.mutation(event.OpSet, key))
	}
	s.add(ms...)
}

func (s *stateStory) removeAll() {
	s.add(event.Mutation{Op: event.OpRange, Version: event.Version{Time: 1, Cluster: 1}})
}

// change makes some random changes.
func (s *stateStory) change() {
	for range 6 {
		switch key := stateKeys[s.r.IntN(len(stateKeys))]; s.r.IntN(8) {
		case 0:
			s.removeAll()
		case 1, 2:
			s.add(s.mutation(event.OpDel, key))
		default:
			s.set(key)
		}
	}
}

func (s *stateStory) flushDB() {
	s.removeAll()
	s.set("a:2")
}

// lostPlace replaces changes by a snapshot. The first one breaks off after a key that is then removed.
func (s *stateStory) lostPlace() {
	s.add(s.mutation(event.OpDel, ""), s.mutation(event.OpDel, "b:\xff"))
	s.set("a:0")
	s.snapshot()
	s.must(s.writer.Flush(s.ctx))
	testkit.Eventually(s.t, "a part of the snapshot", func() bool { return s.content()["a:0"] != "" })
	s.end()
	s.own()
	if r := s.writer.Resume(); r.Known && !r.Sparse && !r.InSnapshot {
		s.t.Fatalf("after half a snapshot the sink says %+v", r)
	}
	s.add(s.mutation(event.OpDel, "a:0"))
	s.snapshot()
	s.must(s.writer.EndSnapshot(s.ctx))
}

// lostEntries restarts the server, which may lose records that it had acknowledged.
func (s *stateStory) lostEntries() {
	if s.Restart == nil {
		return
	}
	s.Save()
	s.flushDB()
	s.check("before the restart")
	s.end()
	s.Restart()
	s.mayLose = true
	s.own()
}

func (s *stateStory) snapshot() {
	rows, _ := s.read(s.ctx, nil, event.Position{})
	ev, _, _ := rows.Next(s.ctx)
	s.must(s.writer.BeginSnapshot(s.ctx, rows.Base()))
	s.must(s.writer.Rows(s.ctx, ev, s.stream.Names))
	s.after = rows.Base().Stamp.Position
}

// own opens the sink for a new owner, which continues where the worker would.
func (s *stateStory) own() {
	var err error
	s.epoch++
	s.sink, err = s.Open(&s.spec)
	s.must(err)
	s.writer, err = s.sink.Open(s.ctx, changefeed.Target{Spec: &s.spec, Cluster: "dc-a", Partition: 3, Partitions: 4,
		Epoch: s.epoch, Budget: changefeed.NewBudget(16 << 20), Meter: new(changefeed.Meter), States: s.read,
		Receipts: s.receipts, Store: s.sinkStore,
		Leftovers: func(_ context.Context, why string) error { return fmt.Errorf("keys are left: %s", why) }})
	s.must(err)
	r := s.writer.Resume()
	lost := s.mayLose && s.content()["a:1"] != "" // FLUSHDB has removed that key
	if reported := r.Lost != "" || r.Known && !r.Sparse && !r.Lags; reported != lost && !r.InSnapshot {
		s.t.Fatalf("records were lost: %v; the sink says %+v", lost, r)
	}
	s.sinkStore, s.mayLose = r.Store, false
	if s.after = r.After; !r.Known || r.Sparse && s.saved.Compare(r.After) > 0 {
		s.after = s.saved
	}
}

func (s *stateStory) end() {
	if at := s.writer.Durable().Position; !at.IsZero() {
		s.saved = at
	}
	s.receipts = s.writer.(changefeed.ReceiptWriter).Receipts()
	s.must(s.writer.Close())
	s.must(s.sink.Close())
}

// give passes the new events to the writer.
func (s *stateStory) give() {
	for _, u := range s.stream.Units {
		if u.Stamp.Position.Compare(s.after) > 0 {
			s.must(s.writer.Event(s.ctx, &u.Stamp, u.Event, s.stream.Names))
			s.after = u.Stamp.Position
		}
	}
	s.must(s.writer.Flush(s.ctx))
}

func (s *stateStory) check(when string) {
	s.t.Helper()
	s.set("last") // a sink that can't tell its end reports only what this owner wrote
	s.give()
	streamtest.AwaitDurable(s.t, s.writer, s.after)
	want := map[string]string{}
	for _, key := range s.store.Keys() {
		m, _ := s.store.Get([]byte(key))
		if want[key] = string(m.Value); key == "secret:1" {
			want[key] = "hidden"
		}
	}
	if got := s.content(); !maps.Equal(got, want) {
		s.t.Fatalf("%s the reader has %q, want %q", when, got, want)
	}
}

// content returns the reader's keys with their values.
func (s *stateStory) content() map[string]string {
	all := map[string]string{}
	for _, record := range s.table() {
		key, _, err := message.StateHead(record)
		s.must(err)
		_, value, _ := bytes.Cut(record, []byte(`"type":"string","value":"`))
		value, _, _ = bytes.Cut(value, []byte(`"`))
		all[string(key)] = string(value)
	}
	return all
}

// read is a Target.States. Without keys it reads all.
func (s *stateStory) read(_ context.Context, keys [][]byte, _ event.Position) (changefeed.Rows, error) {
	r := &stateRows{base: changefeed.Base{Stamp: s.stream.Last(), Time: streamtest.StartTime}, rows: &event.Event{}}
	for _, key := range slices.Sorted(slices.Values(s.store.Keys())) {
		if keys == nil || slices.ContainsFunc(keys, func(k []byte) bool { return string(k) == key }) {
			row := s.mutation(event.OpSet, key)
			m, _ := s.store.Get(row.Key)
			row.Value = m.Value
			r.rows.Mutations = append(r.rows.Mutations, row)
		}
	}
	return r, nil
}

type stateRows struct {
	base changefeed.Base
	rows *event.Event // nil after Next
}

func (r *stateRows) Base() *changefeed.Base { return &r.base }
func (r *stateRows) Close() error           { return nil }

func (r *stateRows) Next(context.Context) (rows *event.Event, _ event.Names, err error) {
	if rows, r.rows = r.rows, nil; rows == nil {
		err = io.EOF
	}
	return rows, nil, err
}
