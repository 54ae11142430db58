// Package sinktest checks that a kind of sink keeps the promises of changefeed.Sink, with owners that
// die at any moment, sleep and wake up again.
package sinktest

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Kind is a kind of sink. The tests write partition 3 of 4 of the namespace default in cluster dc-a.
type Kind struct {
	Open func(*changefeed.Spec) (changefeed.Sink, error)
	// New returns the URI of a place without content, and a function that returns the lines that a
	// consumer has received there, without line feeds.
	New func(t *testing.T) (uri string, lines func() [][]byte)
	// Forgets says that the sink can't tell where its stream ends. A new owner then continues after
	// the last checkpoint, and the consumer drops what it has already.
	Forgets bool
	// Save is called at some time before Restart, which ends the server without a warning and starts it
	// again. It may then have as little as at the time of Save, although it had acknowledged more. nil:
	// there is no such test.
	Save, Restart func()
}

// within bounds every wait. Machines that run tests may be very busy.
const within = 2 * time.Minute

// Run runs all tests.
func Run(t *testing.T, k Kind) {
	t.Run("Deaths", k.deaths)
	t.Run("Snapshot", k.snapshot)
	t.Run("States", k.states)
	if !k.Forgets {
		t.Run("Second", k.second)
	}
	if k.Restart != nil {
		t.Run("Restart", k.restart)
	}
}

// story is a changefeed whose owners come and go.
type story struct {
	*Kind
	t       *testing.T
	ctx     context.Context
	stream  *streamtest.Stream
	spec    changefeed.Spec
	lines   func() [][]byte
	written bool // the consumer has received something
	epoch   uint64
	durable event.Position // the last checkpoint
}

func (k *Kind) begin(t *testing.T) *story {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	t.Cleanup(cancel)
	s := &story{Kind: k, t: t, ctx: ctx, stream: streamtest.New(testkit.Seed(t)), epoch: 100}
	s.spec = changefeed.Spec{ID: "f", Namespace: "default"}
	s.spec.SinkURI, s.lines = k.New(t)
	s.spec.SetDefaults()
	return s
}

// owner is one life of an owner.
type owner struct {
	s    *story
	sink changefeed.Sink
	changefeed.Writer
	next int // index of the next unit
	// unknown counts the units before the checkpoint, if the sink can't tell that it has them.
	unknown int
}

// own opens the sink for a new owner, which finds out where to continue.
func (s *story) own() *owner {
	s.t.Helper()
	s.epoch++
	return s.reopen()
}

// reopen opens the sink for the present owner.
func (s *story) reopen() *owner {
	s.t.Helper()
	sink, err := s.Open(&s.spec)
	if err != nil {
		s.t.Fatal(err)
	}
	w, err := sink.Open(s.ctx, changefeed.Target{Spec: &s.spec, Cluster: "dc-a", Partition: 3, Partitions: 4, Epoch: s.epoch, Budget: changefeed.NewBudget(16 << 20), Meter: new(changefeed.Meter)})
	if err != nil {
		s.t.Fatal(err)
	}
	o := &owner{s: s, sink: sink, Writer: w}
	r := w.Resume()
	s.written = s.written || len(s.lines()) > 0
	if r.Known == s.Forgets && s.written {
		s.t.Fatalf("the sink says %+v of its end", r)
	}
	after := r.After
	if !r.Known {
		after = s.durable
	}
	for o.next < len(s.stream.Units) && s.stream.Units[o.next].Stamp.Position.Compare(after) <= 0 {
		o.next++
	}
	if !r.Known {
		o.unknown = o.next
	}
	return o
}

// write gives n further units to the sink. It returns false if the sink refused one.
func (o *owner) write(n int) bool {
	for _, u := range o.s.stream.Units[o.next:min(o.next+n, len(o.s.stream.Units))] {
		if err := o.Event(o.s.ctx, &u.Stamp, u.Event, o.s.stream.Names); err != nil {
			return false
		}
		o.next++
	}
	return o.Flush(o.s.ctx) == nil
}

// settle waits until everything written is durable.
func (o *owner) settle() {
	o.s.t.Helper()
	if err := o.Flush(o.s.ctx); err != nil {
		o.s.t.Fatal(err)
	}
	if o.next > o.unknown {
		want := o.s.stream.Units[o.next-1].Stamp.Position
		streamtest.AwaitDurable(o.s.t, o.Writer, want)
		if got := o.Durable().Position; got != want {
			o.s.t.Fatalf("durable up to %s, but the last change is at %s", got, want)
		}
	}
}

// refused waits until the sink has refused an owner that another one overtook. A sink that forgets
// may still accept changes that come next.
func (o *owner) refused() {
	o.s.t.Helper()
	wrote := o.write(3)
	if o.s.Forgets {
		return
	}
	if wrote {
		last := &o.s.stream.Units[o.next-1].Stamp
		_ = o.Heartbeat(o.s.ctx, last.Position, last, time.Now().UnixNano()) // Failed tells
		_ = o.Flush(o.s.ctx)
	}
	select {
	case <-o.Failed():
	case <-o.s.ctx.Done():
		o.s.t.Fatal("an earlier owner isn't refused")
	}
}

func (o *owner) end() {
	o.s.t.Helper()
	if at := o.Durable().Position; at.Compare(o.s.durable) > 0 {
		o.s.durable = at
	}
	if err := o.Close(); err != nil {
		o.s.t.Fatal(err)
	}
	if err := o.sink.Close(); err != nil {
		o.s.t.Fatal(err)
	}
}

// deaths checks that the consumer has each line once and in order, whatever happened to the owners.
func (k *Kind) deaths(t *testing.T) {
	s := k.begin(t)
	for range 150 {
		s.stream.Event()
	}
	large := &event.Event{Mutations: []event.Mutation{{Op: event.OpSet, Type: event.TypeString, Key: []byte("large"), Value: bytes.Repeat([]byte("large "), 1<<19), Version: event.Version{Time: 1, Cluster: 1}}}}
	s.stream.Add(large)
	s.stream.Event()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	for o := s.own(); ; {
		o.write(1 + r.IntN(25))
		var next *owner
		switch r.IntN(4) {
		case 0: // it dies at work
			o.end()
			next = s.own()
		case 1: // it has a problem and opens the sink again
			o.end()
			next = s.reopen()
		case 2: // it sleeps while another one takes over, and then goes on
			next = s.own()
			o.refused()
			o.end()
		default:
			o.settle()
			next = o
		}
		if o = next; o.next == len(s.stream.Units) {
			o.settle()
			o.end()
			break
		}
	}
	s.check(s.stream.Lines())
}

func (s *story) check(want [][]byte) {
	s.t.Helper()
	got := s.lines()
	for i := range min(len(got), len(want)) {
		if line := bytes.TrimSuffix(want[i], []byte("\n")); !bytes.Equal(got[i], line) {
			s.t.Fatalf("line %d of %d is\n%.300s\nwant\n%.300s", i, len(want), got[i], line)
		}
	}
	if len(got) != len(want) {
		s.t.Fatalf("%d lines, want %d", len(got), len(want))
	}
}

// restart checks that a sink gets again what its server lost.
func (k *Kind) restart(t *testing.T) {
	s := k.begin(t)
	for range 60 {
		s.stream.Event()
	}
	o := s.own()
	o.write(20)
	o.settle()
	k.Save()
	o.write(20)
	o.settle()
	k.Restart()
	o.refused() // it mustn't go on where it was
	o.end()
	o = s.reopen()
	o.write(60)
	o.settle()
	o.end()
	s.check(s.stream.Lines())
}

// snapshot checks that a snapshot that broke off is started again, and that the changes after it
// follow.
func (k *Kind) snapshot(t *testing.T) {
	s := k.begin(t)
	for range 5 {
		s.stream.Event()
	}
	o := s.own()
	o.write(5)
	o.settle()
	base := changefeed.Base{Stamp: s.stream.Snapshot(0).Stamp, Time: time.Now().UnixNano()}
	before := len(s.lines())
	o.snapshot(&base, 1)
	testkit.Eventually(t, "the begin and a row", func() bool { return len(s.lines()) >= before+2 })
	o.end()
	o = s.own()
	if !k.Forgets && !o.Resume().InSnapshot {
		t.Fatalf("after half a snapshot the sink says %+v", o.Resume())
	}
	o.snapshot(&base, 3)
	if err := o.EndSnapshot(s.ctx); err != nil {
		t.Fatal(err)
	}
	o.next++
	o.settle()
	for range 5 {
		s.stream.Event()
	}
	o.write(5)
	o.settle()
	o.end()
	s.validate()
}

func (o *owner) snapshot(base *changefeed.Base, rows int) {
	o.s.t.Helper()
	if err := o.BeginSnapshot(o.s.ctx, base); err != nil {
		o.s.t.Fatal(err)
	}
	for i := range rows {
		row := &event.Event{Mutations: []event.Mutation{{Op: event.OpSet, Type: event.TypeString, Key: []byte{'a' + byte(i)}, Value: []byte("v"), Version: event.Version{Time: 1, Cluster: 1}}}}
		if err := o.Rows(o.s.ctx, row, o.s.stream.Names); err != nil {
			o.s.t.Fatal(err)
		}
	}
	if err := o.Flush(o.s.ctx); err != nil {
		o.s.t.Fatal(err)
	}
}

// validate checks all lines as zankv-cdc verify does.
func (s *story) validate() {
	s.t.Helper()
	var p event.Parser
	var l event.Line
	var v event.Validator
	v.From(event.Position{}, event.Chain{})
	for _, line := range s.lines() {
		err := p.Parse(line, &l)
		if s.Forgets && l.Kind == event.LineSnapshotBegin { // it can't say which event was before
			v = event.Validator{}
			v.From(l.Stamp.Prev, event.Chain{})
		}
		if err == nil {
			err = v.Line(&l, p.Names)
		}
		if err != nil {
			s.t.Fatalf("%v\n%.300s", err, line)
		}
	}
	if at, _ := v.Last(); v.End() != nil || v.Snapshots() != 1 || at != s.stream.Last().Position {
		s.t.Fatalf("%d snapshots, and the end at %s: %v", v.Snapshots(), at, v.End())
	}
}
