package message

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// listed is a memory that is a Lister.
type listed struct {
	memory
	lacks string
}

func (a *listed) List(context.Context) (Listing, error) {
	all := slices.Clone(a.messages)
	return func(_ context.Context, visit func(*Message) error) (string, error) {
		for i := range all {
			if err := visit(&all[i]); err != nil {
				return "", err
			}
		}
		return a.lacks, nil
	}, nil
}

// FLUSHDB gives each key one tombstone, however many there are, and none to a key that exists again. If
// the sink lacks records, people are told.
func TestSweepInBoundedMemory(t *testing.T) {
	const keys = 300
	a := &listed{memory: memory{max: 1 << 20}, lacks: "some are missing"}
	name := func(n int) []byte { return fmt.Appendf(nil, "%08000d", n) }
	for n := range keys {
		a.messages = append(a.messages, Message{Kind: State, Key: name(n), Value: fmt.Appendf(nil, `{"key":"%s"}`, name(n))})
	}
	h := newHistory(1)
	h.add(event.Mutation{Op: event.OpRange})
	h.add(event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: name(7)})
	p := &present{history: h}
	p.next()
	p.next()
	to, told := target(changefeed.Spec{SinkURI: "kafka://b:9092/t", Records: changefeed.States}), ""
	to.Leftovers = func(_ context.Context, why string) error { told = why; return nil }
	to.States = func(ctx context.Context, keys [][]byte, atLeast event.Position) (changefeed.Rows, error) {
		if len(keys)*len(keys[0]) > stateKeyBytes {
			t.Errorf("%d keys at once", len(keys))
		}
		return p.read(ctx, keys, atLeast)
	}
	w := open(t, Options{Target: to, Appender: a})
	h.write(t, w)
	shut(t, w)
	gone := 0
	for _, m := range a.messages {
		if m.Kind == StateGone {
			if gone++; string(m.Key) == string(name(7)) || !m.Prev.IsZero() {
				t.Errorf("a tombstone of …%s says that all is complete up to %s", m.Key[7990:], m.Prev)
			}
		}
	}
	if gone != keys-1 || !strings.HasSuffix(told, a.lacks) {
		t.Errorf("%d tombstones, want %d; people are told %q", gone, keys-1, told)
	}
}

// Lines of state can clear a whole partition, but not a part of it.
func TestPartialRangeNeedsState(t *testing.T) {
	spec := changefeed.Spec{SinkURI: "nats://b:4222/t", Records: changefeed.States}
	spec.Filter.Tables = []string{"t"}
	w := open(t, Options{Target: target(spec), Appender: &memory{max: 1 << 20}})
	for i, c := range []struct {
		table string
		want  error
	}{{"u", nil}, {"t", changefeed.ErrNeedsState}} {
		m := event.Mutation{Op: event.OpRange, Key: []byte(c.table + ":a"), Value: []byte(c.table + ":b")}
		ev := event.Event{Mutations: []event.Mutation{m}}
		at := event.Stamp{Position: event.Position{Term: 1, Index: uint64(i + 1)}}
		if err := w.Event(t.Context(), &at, &ev, nil); !errors.Is(err, c.want) || w.Err() != nil {
			t.Errorf("table %s: %v, and the writer's error is %v", c.table, err, w.Err())
		}
	}
	shut(t, w)
}
