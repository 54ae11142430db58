package worker

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/message"
)

// tables is a source whose state has three keys in each of the tables a to c.
type tables struct{ *source }

var tableKeys = []string{"a:1", "a:2", "a:3", "b:1", "b:2", "b:3", "c:1", "c:2", "c:3"}

func (s tables) Snapshot(ctx context.Context, ns string, n uint32, want changefeed.Want) (changefeed.Rows, error) {
	base, err := s.source.Snapshot(ctx, ns, n, want)
	keys := slices.DeleteFunc(slices.Clone(tableKeys), func(key string) bool {
		_, picked := slices.BinarySearchFunc(want.Keys, []byte(key), bytes.Compare)
		return key <= string(want.AfterKey) || len(want.Keys) > 0 && !picked
	})
	return &tableRows{base, keys}, err
}

type tableRows struct {
	changefeed.Rows
	keys []string
}

func (r *tableRows) Next(ctx context.Context) (*event.Event, event.Names, error) {
	if len(r.keys) == 0 {
		return nil, nil, io.EOF
	}
	m := event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte(r.keys[0]), Value: []byte("clear")}
	r.keys = r.keys[1:]
	return &event.Event{Mutations: []event.Mutation{m}}, nil, wait.For(ctx, 200*time.Millisecond)
}

func (a *topicAppender) List(context.Context) (message.Listing, error) {
	all := a.s.messages()
	return func(_ context.Context, visit func(*message.Message) error) (_ string, err error) {
		for i := 0; i < len(all) && err == nil; i++ {
			err = visit(&all[i])
		}
		return "", err
	}, nil
}

// messages returns those of the first partition.
func (s *topic) messages() []message.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.part(0).messages)
}

// startTables runs a feed of state records of table a. Each record is a batch, so that work can stop halfway.
func (w *world) startTables(scheme string) (*topic, *process) {
	sink := newTopic()
	sink.batchBytes, sink.delay = 1, 200*time.Millisecond
	w.spec.SinkURI, w.spec.Records, w.spec.Filter.Tables = scheme+"://there", changefeed.States, []string{"a"}
	w.source.logs[0].add(1)
	w.create()
	p := w.start("a", func(o *Options) { o.Source, o.Sinks[scheme] = tables{w.source}, sink.open })
	after(10 * time.Second)
	return sink, p
}

func (w *world) refilter(f changefeed.Filter) {
	w.update(func(s *changefeed.Spec) {
		old := *s
		s.Filter = f
		s.Revise(&old)
	})
}

// Neither the backfill nor a later owner writes the keys of other tables.
func TestAddedTableIsBackfilledAlone(t *testing.T) {
	for _, scheme := range []string{"kafka", "nats"} {
		in(t, 1, func(w *world) {
			w.spec.From = "latest"
			sink, p := w.startTables(scheme)
			defer p.stop()
			w.refilter(changefeed.Filter{Tables: []string{"a", "b"}})
			after(time.Minute)
			w.store.ExpireClaims("a")
			after(time.Minute)
			var got []string
			for _, m := range sink.messages() {
				if m.Kind != message.StateHeartbeat {
					got = append(got, string(m.Key))
				}
			}
			if !slices.Equal(got, tableKeys[3:6]) {
				w.t.Errorf("%s got %q", scheme, got)
			}
		})
	}
}

// Readers end up with the last definition's keys, whenever updates, pauses and crashes come.
//
//zankv:test system
func TestSinkFollowsItsDefinition(t *testing.T) {
	for seed := range testkit.Seeds(t, 300) {
		in(t, 1, func(w *world) {
			r := rand.New(rand.NewPCG(seed, 0))
			if w.spec.From = changefeed.FromSnapshot; r.IntN(2) == 0 {
				w.spec.Heartbeat = changefeed.Duration(changefeed.NoHeartbeat)
			}
			sink, p := w.startTables([]string{"kafka", "nats"}[seed%2])
			defer p.stop()
			for range 1 + r.IntN(8) {
				w.redefine(r)
				after(time.Duration(r.IntN(2500)) * time.Millisecond)
			}
			w.update(func(s *changefeed.Spec) { s.Paused = false })
			after(2 * time.Minute)
			spec := w.reg.View().Feeds["f"].Spec
			if err := sink.fits(&spec); err != nil || spec.Rework(new(w.progress(0))) != nil {
				w.t.Errorf("seed %d: %v; %+v", seed, err, w.progress(0))
			}
		})
	}
}

// redefine takes one random step.
func (w *world) redefine(r *rand.Rand) {
	filter := func() changefeed.Filter {
		from := r.IntN(3)
		return changefeed.Filter{Tables: []string{"a", "b", "c"}[from : from+r.IntN(4-from)],
			Keys: []string{"*:1", "*:2"}[:r.IntN(3)]}
	}
	switch r.IntN(8) {
	case 0:
		w.update(func(s *changefeed.Spec) { s.Paused = !s.Paused })
	case 1, 2:
		w.store.ExpireClaims("a")
	case 3:
		if err := w.reg.Remove(w.t.Context(), "f"); err != nil {
			w.t.Fatal(err)
		}
		s := &w.spec
		s.Filter, s.From, s.Created = filter(), []string{"snapshot", "latest"}[r.IntN(2)], s.Created+1
		s.Masks, s.MaskKey = []changefeed.Mask{{Path: "*:*", Text: fmt.Sprint("mask", r.Int())}}, []byte("k")
		s.Runner = s.FittingRunner()
		w.create()
	case 4: // more updates than a definition remembers
		two := [2]changefeed.Filter{filter(), filter()}
		for i := range 10 {
			w.refilter(two[i%2])
		}
	default:
		w.refilter(filter())
	}
}

// fits returns an error unless a reader ends up with the content that a definition selects.
func (s *topic) fits(spec *changefeed.Spec) error {
	last := map[string][]byte{}
	for _, m := range s.messages() {
		switch m.Kind {
		case message.State:
			last[string(m.Key)] = m.Value
		case message.StateGone:
			delete(last, string(m.Key))
		case message.StateClear:
			clear(last)
		}
	}
	matcher, err := message.Compile(spec.Filter, "")
	if err != nil {
		return err
	}
	for _, key := range tableKeys {
		value, there := last[key]
		if there != matcher.Match(&event.Mutation{Key: []byte(key)}, nil) ||
			there && len(spec.Masks) > 0 && !bytes.Contains(value, []byte(spec.Masks[0].Text)) {
			return fmt.Errorf("%s is %q with filter %v and masks %v", key, value, spec.Filter, spec.Masks)
		}
	}
	return nil
}
