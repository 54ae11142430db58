package kafka

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// changing generates mutations of a few keys as a leader evaluates them, with each key's state
// before.
type changing struct {
	r    *rand.Rand
	keys map[string]event.Meta
	time int64
}

// next returns a mutation, or false if the random op doesn't fit the key.
func (c *changing) next() (m event.Mutation, ok bool) {
	key := fmt.Sprintf("k%d", c.r.IntN(5))
	old, exists := c.keys[key]
	c.time++
	version := event.Version{Time: c.time, Cluster: 1}
	m = event.Mutation{Key: []byte(key), Type: old.Type, Version: version, ExpireAt: old.ExpireAt, Before: event.Before{Exists: exists, Type: old.Type, ExpireAt: old.ExpireAt, Value: old.Value}}
	switch c.r.IntN(9) {
	case 0, 1:
		m.Op, m.Type, m.Value, m.ExpireAt = event.OpSet, event.TypeString, fmt.Append(nil, c.time), c.time*c.r.Int64N(2)
	case 2:
		m.Op, m.Value, ok = event.OpValue, fmt.Append(nil, c.time), old.Type != event.TypeString
	case 3:
		m.Op, m.ExpireAt, ok = event.OpExpireAt, c.time, !exists
	case 4:
		m.Op, m.ExpireAt, ok = event.OpPersist, 0, old.ExpireAt == 0
	case 5:
		m.Op, m.ExpireAt, ok = event.OpDel, 0, !exists
	case 6:
		m.Op, m.ExpireAt, ok = event.OpExpire, 0, old.ExpireAt == 0
	case 7:
		m.Op, m.Type, m.Whole, m.ExpireAt = event.OpHSet, event.TypeHash, old.Type != event.TypeHash || c.r.IntN(2) == 0, 0
		m.Elements, m.Generation, m.Count, m.KeyVersion = []event.Element{{Sub: []byte("f"), Value: fmt.Append(nil, c.time)}}, 1, 1, version
	default:
		m = event.Mutation{Op: event.OpRange, Key: []byte(key), Value: []byte(key + "\x00"), Version: version}
		ok = c.r.IntN(3) > 0
	}
	if ok { // the op doesn't fit the key
		return m, false
	}
	switch m.Op {
	case event.OpDel, event.OpExpire, event.OpRange:
		delete(c.keys, key)
	case event.OpExpireAt, event.OpPersist:
		old.ExpireAt = m.ExpireAt
		c.keys[key] = old
	default:
		c.keys[key] = event.Meta{Type: m.Type, Value: m.Value, ExpireAt: m.ExpireAt}
	}
	return m, true
}

// kept is an appender that collects messages.
type kept struct{ all []message.Message }

func (k *kept) Append(_ context.Context, b *message.Batch) error {
	for _, m := range b.Messages {
		m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
		k.all = append(k.all, m)
	}
	return nil
}
func (k *kept) MaxBytes() int { return 1 << 20 }
func (k *kept) Close() error  { return nil }

// compact compacts the first n messages like the broker's cleaner: it leaves the last record of
// each key. It also drops tombstones, as the cleaner does later.
func compact(all []message.Message, n int) (left []message.Message) {
	e := newRecordEncoder(identity{}, true)
	name := func(m *message.Message) string {
		prefix, key := e.key(m)
		return prefix + string(key)
	}
	last := map[string]int{}
	for i := range all[:n] {
		last[name(&all[i])] = i
	}
	for i := range all {
		if i >= n || last[name(&all[i])] == i && all[i].Kind != message.Tombstone {
			left = append(left, all[i])
		}
	}
	return left
}

// foldOf returns the state that a reader of a compacted topic gets.
func foldOf(t *testing.T, all []message.Message) *event.Fold {
	t.Helper()
	var f event.Fold
	var p event.Parser
	var l event.Line
	for _, m := range all {
		if m.Kind == message.Tombstone {
			if !m.Expiry {
				f.Apply(&event.Mutation{Op: event.OpDel, Key: m.Key})
			}
			continue
		}
		if err := p.Parse(m.Value, &l); err != nil {
			t.Fatal(err)
		}
		f.Line(&l)
	}
	return &f
}

// TestStringsSurviveCompaction checks that values, expiries and deletions survive compaction,
// whatever the changes were and however far the cleaner got.
func TestStringsSurviveCompaction(t *testing.T) {
	for seed := range testkit.Seeds(t, 40) {
		c := changing{r: rand.New(rand.NewPCG(seed, 5)), keys: map[string]event.Meta{}, time: time.Now().UnixNano()}
		sink, g := &kept{}, target(1)
		g.Spec.Filter.Ops = []string{"set", "setvalue", "del", "expire", "expireat", "persist", "range"}
		if e := unfit(g.Spec, "t"); e != nil {
			t.Fatal(e)
		}
		w, err := message.NewWriter(t.Context(), message.Options{Target: g, Appender: sink, Tombstones: true, Compacted: true})
		if err != nil {
			t.Fatal(err)
		}
		st, names := event.Stamp{Cluster: "dc-a", Namespace: "default"}, event.Names{"", "dc-a"}
		var scratch event.Scratch
		for range 60 {
			m, ok := c.next()
			if !ok {
				continue
			}
			ev := &event.Event{Time: c.time, Term: 1, Mutations: []event.Mutation{m}}
			st.Prev, st.PrevChain, st.Position = st.Position, st.Chain, event.Position{Term: 1, Index: st.Position.Index + 1}
			st.Chain = event.NextChain(st.PrevChain, &st, ev, names, &scratch)
			if err := w.Event(t.Context(), &st, ev, names); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the writer to settle", func() bool { return w.Durable().Position == st.Position })
		w.Close()
		for n := range len(sink.all) + 1 {
			got := foldOf(t, compact(sink.all, n))
			strings := 0
			for key, want := range c.keys {
				if want.Type != event.TypeString {
					continue
				}
				strings++
				if has, _ := got.Get([]byte(key)); !bytes.Equal(has.Value, want.Value) || has.ExpireAt != want.ExpireAt {
					t.Fatalf("seed %d, %d of %d compacted: %s is %q until %d, want %q until %d", seed, n, len(sink.all), key, has.Value, has.ExpireAt, want.Value, want.ExpireAt)
				}
			}
			if got.Len() != strings {
				t.Fatalf("seed %d, %d of %d compacted: keys %q, want %d strings of %+v", seed, n, len(sink.all), got.Keys(), strings, c.keys)
			}
		}
	}
}

// TestCompactedTopicWantsStrings checks that a stream with collections can't begin in a compacted
// topic. An existing one continues with a warning, and so does one whose topic's policy was
// changed.
func TestCompactedTopicWantsStrings(t *testing.T) {
	topic, ctx := topicOf(t), within(t, testkit.Patience)
	s := newSink(t, shared(t), topic, "topic-config.cleanup.policy=compact")
	g := target(1)
	_, err := s.Open(ctx, g)
	if e := trouble(t, err); e.Code != changefeed.CodeTopic || !e.Final {
		t.Errorf("a new stream: %+v", *e)
	}
	g = target(2)
	g.Spec.Filter.Ops = []string{"set", "del"}
	if w, err := s.Open(ctx, g); err != nil || w.Close() != nil || g.Meter.Doubt.Load() != nil {
		t.Errorf("strings: %v, %v", err, g.Meter.Doubt.Load())
	}
	a, _ := open(t, s, 3)
	appendTo(t, a, lineOf(1))
	g = target(4)
	if w, err := s.Open(ctx, g); err != nil || w.Close() != nil || g.Meter.Doubt.Load() == nil {
		t.Errorf("a stream that is there: %v, %v", err, g.Meter.Doubt.Load())
	}
}

// lineOf returns the message of the event with an index, with a valid line.
func lineOf(index uint64) message.Message {
	st := event.Stamp{Cluster: "dc-a", Namespace: "default", Position: event.Position{Term: 2, Index: index}}
	m := change(index, "")
	ev := &event.Event{Time: m.Time, Mutations: []event.Mutation{{Op: event.OpSet, Type: event.TypeString, Key: m.Key, Version: event.Version{Time: 1, Cluster: 1}}}}
	m.Value = bytes.TrimSuffix(event.AppendJSON(nil, &st, ev, 0, event.Names{"", "dc-a"}), []byte("\n"))
	return m
}
