package kafka

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// child returns the target of a partition whose topic has kept a single Kafka partition.
func child(number, partitions uint32, epoch uint64) changefeed.Target {
	g := target(epoch)
	g.Spec.SinkURI, g.Spec.OnGrowth = "kafka://", changefeed.KeepPartitions
	g.Partition, g.Partitions = number, partitions
	g.Lineage = &changefeed.Lineage{FirstOf: 1, Hash: "crc16"}
	g.Lineage.Growth = event.Growth{From: 1, To: partitions, Start: event.Position{Term: 2, Index: 100}}
	return g
}

func TestSharedPartition(t *testing.T) {
	s, ctx := newSink(t, shared(t), topicOf(t), ""), within(t, testkit.Patience)
	resume := func(g changefeed.Target, after uint64) *stream {
		t.Helper()
		a, end, err := s.open(ctx, g)
		if err != nil || end.last.Position.Index != after {
			t.Fatalf("partition %d of %d: got %+v and %v, want index %d", g.Partition, g.Partitions, end, err, after)
		}
		return a
	}
	fenced := func(err error) {
		t.Helper()
		if e := trouble(t, err); e.Code != changefeed.CodeFenced || e.Final {
			t.Errorf("got %v, want a fenced owner", e)
		}
	}
	parent := resume(target(1), 0)
	appendTo(t, parent, changes(1, 5)...)
	second := resume(child(1, 2, 2), 0)
	appendTo(t, second, change(101, "a"))
	appendTo(t, parent, message.Message{Kind: message.Heartbeat, Value: []byte("late")})
	first := resume(child(0, 2, 3), 0)
	appendTo(t, first, changes(101, 200)...)

	appendTo(t, resume(child(1, 2, 4), 101), change(102, "b"))
	fenced(second.Append(ctx, batch(change(102, "b"))))
	appendTo(t, first, change(300, "its sibling's new owner hasn't fenced it"))
	for _, late := range []changefeed.Target{child(1, 2, 2), target(9)} {
		_, err := s.Open(ctx, late)
		fenced(err)
	}
	resume(child(1, 2, 10), 102)
	resume(child(1, 4, 11), 0)
}

// A child needs a snapshot unless the topic has all earlier changes.
func TestInherits(t *testing.T) {
	for name, c := range map[string]struct {
		parent, want bool
		checkpoint   uint64
	}{
		"after-the-parent": {parent: true, checkpoint: 5, want: true},
		"recreated-topic":  {},
		"lost-records":     {parent: true, checkpoint: 101},
	} {
		s := newSink(t, shared(t), topicOf(t)+name, "")
		if c.parent {
			parent, _ := open(t, s, 1)
			appendTo(t, parent, changes(1, 5)...)
		}
		g := child(0, 2, 2)
		g.Acknowledged.Position = event.Position{Term: 2, Index: c.checkpoint}
		w, err := s.Open(within(t, testkit.Patience), g)
		if err != nil {
			t.Fatal(err)
		}
		if r := w.Resume(); r.Inherits != c.want || r.Expired != c.want || w.Durable().Position.IsZero() == c.want {
			t.Errorf("%s: got %+v, durable up to %s", name, r, w.Durable().Position)
		}
		w.Close()
	}
}

// Siblings have the same positions. Compaction must not replace one's record by another's.
func TestSiblingsHaveTheirOwnKeys(t *testing.T) {
	for _, kind := range []message.Kind{message.Heartbeat, message.SnapshotEnd, message.Change} {
		seen := map[string]bool{}
		for _, g := range []changefeed.Target{target(1), child(0, 2, 1), child(1, 2, 1), child(1, 4, 1)} {
			key, _ := newRecordEncoder(identityOf(&g), true).key(&message.Message{Kind: kind})
			if seen[key] || userKey(&message.Message{Kind: kind, Key: []byte(key)}) != nil {
				t.Errorf("the key %q is taken, or is read as a user's", key)
			}
			seen[key] = true
		}
	}
}

func TestCheckGrowth(t *testing.T) {
	ctx := within(t, testkit.Patience)
	for query, want := range map[string]string{
		"": "<nil>", "create=false": "none can be added", "topic-config.cleanup.policy=compact": "is compacted",
	} {
		topic := topicOf(t)
		open(t, newSink(t, shared(t), topic, strings.TrimPrefix(query, "create=false")), 1)
		s := newSink(t, shared(t), topic, query)
		s.spec = &changefeed.Spec{ID: "orders", Namespace: "default", OnGrowth: changefeed.AddPartitions}
		if err := s.CheckGrowth(ctx, "dc-a", "default", 2); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", query, err, want)
		}
		s.spec.OnGrowth = changefeed.KeepPartitions
		if err := s.CheckGrowth(ctx, "dc-a", "default", 2); err != nil {
			t.Errorf("%q: %v", query, err)
		}
	}
}

// An earlier release's tool drops the layout, and a dead cluster's profile may be from before its growth.
func TestTakeoverNeedsTheLayout(t *testing.T) {
	s, ctx := newSink(t, shared(t), topicOf(t), ""), within(t, testkit.Patience)
	g := child(1, 2, 1)
	if _, _, err := s.open(ctx, g); err != nil {
		t.Fatal(err)
	}
	s.spec = g.Spec
	s.spec.Takeover = &changefeed.Takeover{Founder: "dc-a", Turn: 1}
	for _, partitions := range []uint32{1, 2} {
		if e := trouble(t, s.Check(ctx, "dc-b", "default", partitions)); e.Code != changefeed.CodeSinkUnfit {
			t.Errorf("with %d partitions: %v", partitions, e)
		}
	}
	s.spec.Layout = map[string]uint32{"default": 1}
	if err := s.Check(ctx, "dc-b", "default", 2); err != nil {
		t.Error(err)
	}
}
