package feed_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

const (
	before = event.History(0x9f2c51d0a7b3e644)
	anew   = event.History(0x1122334455667788)
)

// filled returns a history with an id and sixty entries. The entries don't depend on the id.
func filled(id event.History) *feedtest.History {
	h := feedtest.NewHistory()
	h.SetID(id)
	h.Fill(2, 60)
	return h
}

// A position of another history is refused, even if there is an event at it and the chain there is
// the same.
func TestPositionOfAnotherHistory(t *testing.T) {
	c := feedtest.NewCell(t, filled(anew), 1)
	all := filled(anew).Stamps()
	last := all[20]
	for name, from := range map[string]feed.From{
		"after": feed.After(last.Position, last.Chain), "without a chain": feed.AfterPosition(last.Position), "at": feed.At(last.Position),
		"beyond the end": feed.At(event.Position{Term: 2, Index: 1000}),
	} {
		problem := fails(t, open(t, c, from.Of(before), false), feed.Mismatch)
		if problem.History != anew || !strings.Contains(problem.What, before.String()) || !strings.Contains(problem.What, anew.String()) {
			t.Errorf("%s: history %q, %s; want one that names both", name, problem.History, problem.What)
		}
		if l, err := c.Nodes[0].Feed.Local("default", 3, from.Of(before)); err != nil {
			t.Error(err)
		} else if _, err := l.Next(t.Context()); !errors.As(err, &problem) || problem.Kind != feed.Mismatch {
			t.Errorf("%s, read on the node: %v, want a mismatch", name, err)
		}
	}
	for _, known := range []event.History{0, anew} {
		same(t, collect(t, open(t, c, feed.After(last.Position, last.Chain).Of(known), false), -1), all[21:])
	}
}

// A reader that loses its replica doesn't continue in a rebuilt cluster's log.
func TestClusterIsRebuiltUnderAReader(t *testing.T) {
	c := feedtest.NewCell(t, filled(before), 1)
	r := open(t, c, feed.Earliest(), true)
	collect(t, r, 40)
	if st := r.Resume(); st != feed.After(r.Position()).Of(before) {
		t.Errorf("it resumes at %+v, want history %s in it", st, before)
	}
	n := c.Nodes[0]
	n.Stop()
	h := filled(anew)
	h.Fill(2, 10)
	n.Replica = feedtest.NewReplica(h)
	n.Start(n.Address)
	if problem := fails(t, r, feed.Mismatch); problem.History != anew {
		t.Errorf("history %q, want %q", problem.History, anew)
	}
}

// A reader remembers the history while it reads from a replica that doesn't name its own.
func TestOlderReplicaBetweenTwoHistories(t *testing.T) {
	c := feedtest.NewCell(t, filled(before), 1)
	r := open(t, c, feed.Earliest(), true)
	collect(t, r, 40)
	n := c.Nodes[0]
	for _, id := range []event.History{0, anew} {
		n.Stop()
		h := filled(id)
		h.Set(2, "more", "1")
		n.Replica = feedtest.NewReplica(h)
		n.Start(n.Address)
		if id == 0 {
			if st := collect(t, r, 1); st[0].History != before {
				t.Errorf("history %q, want %q, that of the event before", st[0].History, before)
			}
		}
	}
	fails(t, r, feed.Mismatch)
}

func TestSnapshotTellsItsHistory(t *testing.T) {
	c := feedtest.NewCell(t, filled(before), 1)
	r, err := feed.OpenSnapshot(t.Context(), feed.SnapshotConfig{Nodes: c.Addresses(), Namespace: "default", Partition: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if b := r.Base(); b.History != before || b.After() != feed.After(b.Position, b.Chain).Of(before) {
		t.Errorf("history %q, and to go on %+v; want %q in both", b.History, b.After(), before)
	}
}

// A consumer isn't registered or moved with a position of another history.
func TestConsumerOfAnotherHistory(t *testing.T) {
	c := feedtest.NewCell(t, filled(anew), 1)
	at, ctx := filled(anew).Stamps(), bounded(t)
	client := consumers(t, c, c.Addresses()...)
	move := func(history event.History, to event.Position) (feed.Consumer, error) {
		return client.Move(ctx, feed.ConsumerMove{Namespace: "default", Partition: 3, ID: "kafka", Position: to, History: history})
	}
	if _, err := move(anew, at[3].Position); err != nil {
		t.Fatal(err)
	}
	var problem *feed.Error
	if _, err := move(before, at[9].Position); !errors.As(err, &problem) || problem.Kind != feed.Mismatch || problem.History != anew {
		t.Errorf("moved with another history: %v, want a mismatch", err)
	}
	if all, err := client.List(ctx, "default", 3); err != nil || len(all) != 1 || all[0].Position != at[3].Position {
		t.Errorf("%+v, %v; want it where it stood", all, err)
	}
	if held, err := client.Retained(ctx, "default", 3); err != nil || held.History != anew {
		t.Errorf("the replica's history: %q, %v; want %q", held.History, err, anew)
	}
}
