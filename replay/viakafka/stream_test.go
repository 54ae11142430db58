package viakafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/kafka"
)

const history = 0x77

// scene writes frames by hand, for a consumer of the only partition of namespace n.
type scene struct {
	*testing.T
	ctx     context.Context
	c       *Consumer
	topics  *topics
	numbers map[uint64]uint64
}

func newScene(t *testing.T) *scene {
	x := NewTopic(t)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	all, err := newTopics(x.URI)
	Must(t, err)
	t.Cleanup(func() { all.client.Close() })
	all.produces = true
	catalog, err := all.shelf(ctx, address{kind: kindCatalog}, 0, 1)
	Must(t, err)
	Must(t, new(poster).post(ctx, catalog, "dc-a", appendJSON(nil, tagDirectory, []Entry{{Name: "n", Partitions: 1}})))
	c, err := OpenConsumer(ctx, ConsumerOptions{
		URI: x.URI, Cluster: "dc-b", Budget: changefeed.NewBudget(1 << 20), Logger: slog.New(slog.DiscardHandler),
	})
	Must(t, err)
	t.Cleanup(func() {
		if c.Close(); c.o.Budget.Used() != 0 {
			t.Errorf("%d bytes of the budget are still taken", c.o.Budget.Used())
		}
	})
	return &scene{T: t, ctx: ctx, c: c, topics: all, numbers: map[uint64]uint64{}}
}

// records returns a writer's next frame, cut into so many records.
func (s *scene) records(h header, body []byte, parts int) []kafka.RawRecord {
	h.cluster, h.namespace, h.partitions, h.number = "dc-a", "n", 1, s.numbers[h.writer]
	s.numbers[h.writer]++
	var b batch
	h.size = uint32(len(body))
	for i := range parts {
		h.offset = uint32(len(body) * i / parts)
		b.add(&h, body[h.offset:len(body)*(i+1)/parts])
	}
	return b.records
}

// events returns a frame of the log with the events from first to last.
func (s *scene) events(writer uint64, of event.History, first, last uint64, parts int) []kafka.RawRecord {
	var body []byte
	for i := first; i <= last; i++ {
		body = appendEvent(body, &event.Stamp{Position: at(i), Chain: chainAt(i)}, set(i, "v"))
	}
	h := header{kind: kindLog, writer: writer, history: of, prev: at(first - 1), prevChain: chainAt(first - 1)}
	h.last, h.reached = at(last), at(last)
	return s.records(h, body, parts)
}

func (s *scene) write(k kind, frames ...[]kafka.RawRecord) {
	s.Helper()
	to, err := s.topics.shelf(s.ctx, address{k, "n"}, 0, 1)
	Must(s, err)
	w, err := to.Writer(s.ctx, 0)
	Must(s, err)
	for _, records := range frames {
		_, err = w.Append(s.ctx, records...)
		Must(s, err)
	}
}

// read checks that a stream after an event has each of the next ones up to last, once. If the feed
// is to end there, it returns why.
func (s *scene) read(after, last uint64, ends bool) feed.Kind {
	s.Helper()
	stream, err := s.c.Open(s.ctx, "n", 0, changefeed.Place{After: at(after), History: history})
	Must(s, err)
	defer stream.Close()
	for i := after + 1; i <= last; i++ {
		item, err := stream.Next(s.ctx)
		if err != nil {
			s.Fatalf("after %d: event %d: %v", after, i, err)
		}
		st := item.Stamp
		if st.Position != at(i) || st.Prev != at(i-1) || st.PrevChain != chainAt(i-1) || st.Chain != chainAt(i) ||
			string(item.Event.Mutations[0].Key) != fmt.Sprint("k", i) {
			s.Fatalf("after %d: got %+v, want event %d", after, st, i)
		}
	}
	if !ends {
		return 0
	}
	item, err := stream.Next(s.ctx)
	problem, ok := errors.AsType[*feed.Error](err)
	if !ok {
		s.Fatalf("after %d: event %d is followed by %+v, %v", after, last, item, err)
	}
	return problem.Kind
}

// Writer 1 loses the partition to writer 2, but goes on writing. Writer 3 dies within a frame, and
// writer 9 is of an earlier history.
func TestStreamSkipsRepetitions(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.write(kindLog, s.events(1, history, 1, 2, 1), s.events(1, history, 3, 3, 3))
	late, own := s.events(1, history, 4, 6, 2), s.events(2, history, 4, 5, 2)
	s.write(kindLog, own[:1], late[:1], own[1:], s.events(2, history, 6, 8, 1), s.events(2, history, 9, 9, 1), late[1:])
	for range 6 {
		s.write(kindLog, s.events(1, history, 7, 7, 1))
	}
	s.write(kindLog, s.events(3, history, 10, 14, 3)[:2], s.events(9, 0x11, 40, 41, 1))
	s.write(kindLog, s.events(4, history, 10, 11, 2), s.events(4, history, 12, 15, 1), s.events(1, history, 8, 8, 1))
	for after := range uint64(15) {
		s.read(after, 15, false)
	}
	if head, err := s.c.Head(s.ctx, "n", 0); err != nil || head.Applied != at(15) {
		t.Errorf("the head is %s, %v", head.Applied, err)
	}
	log, err := s.topics.shelf(s.ctx, address{kindLog, "n"}, 0, 1)
	Must(t, err)
	tail, err := log.tail(s.ctx, "dc-a")
	Must(t, err)
	if tail, err = log.furthest(s.ctx, tail); err != nil || tail.reached != at(15) {
		t.Errorf("a producer would continue after %+v, %v", tail, err)
	}
}

func TestStreamStopsAtGap(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.write(kindLog, s.events(1, history, 3, 4, 1), s.events(1, history, 5, 6, 2)[:1], s.events(2, history, 8, 9, 1))
	for after, last := range map[uint64]uint64{0: 0, 1: 1, 2: 4, 4: 4, 6: 6} {
		if kind := s.read(after, last, true); kind != feed.Compacted {
			t.Errorf("after %d: kind %v", after, kind)
		}
	}
	s.write(kindLog, s.events(3, history+1, 10, 10, 1))
	if kind := s.read(7, 9, true); kind != feed.Mismatch {
		t.Errorf("at another history: kind %v", kind)
	}
}

// A snapshot ends only if it is complete, whoever else writes to the partition.
func TestSnapshotIsWholeOrFails(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.write(kindLog, s.events(1, history, 1, 1, 1))
	s.write(kindState)
	_, err := s.c.part("n", 0).end(s.ctx)
	Must(t, err)
	bodies := map[byte][]byte{
		'b': appendJSON(nil, tagBase, base{Position: at(1)}),
		'r': appendItem(nil, tagRows, func(b []byte) []byte { return appendLogged(b, set(1, "v")) }),
		'e': appendBytes(nil, tagEnd, le.AppendUint64(nil, 2)),
		'a': appendBytes(nil, tagAbort, []byte("stopped")),
	}
	// Each word is a writer and a frame. Writer x answers another request, and - loses the frame.
	for story, want := range map[string]string{
		"1b xb 2b 1r xr 2r 2e 1r 1e 3a": "2 rows: EOF",
		"1b 1r -r 1e":                   "1 rows: the snapshot of n-0 in topic TOPIC was interrupted: a part",
		"1b 1r 1e":                      "1 rows: topic TOPIC has a record that can't be read",
		"1b 1r 2a":                      "1 rows: the snapshot of n-0 in topic TOPIC was interrupted: stopped",
	} {
		result := make(chan string, 1)
		go func() { result <- s.snapshot() }()
		request := s.request(func(a ack) bool { return !a.Cancel && !a.Begun })
		clear(s.numbers)
		for word := range strings.FieldsSeq(story) {
			writer := strings.Replace(word, "-", "1", 1)[0]
			h := header{kind: kindState, history: history, request: request, writer: uint64(writer)}
			if word[0] == 'x' {
				h.request++
			}
			parts := map[bool]int{true: 1, false: 2}[word[1] == 'a']
			if records := s.records(h, bodies[word[1]], parts); word[0] != '-' {
				s.write(kindState, records)
			}
		}
		want = strings.Replace(want, "TOPIC", s.c.Topic()+".state.n", 1)
		if got := <-result; !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", story, got, want)
		}
		if !strings.HasSuffix(want, io.EOF.Error()) {
			s.request(func(a ack) bool { return a.Cancel && a.Request == request })
		}
		clear(s.c.mu.acks)
	}
}

func (s *scene) snapshot() string {
	rows, err := s.c.Snapshot(s.ctx, "n", 0, changefeed.Want{})
	if err != nil {
		return err.Error()
	}
	defer rows.Close()
	for n := 0; ; n++ {
		if _, _, err := rows.Next(s.ctx); err != nil {
			return fmt.Sprint(n, " rows: ", err)
		}
	}
}

// request waits until the consumer has queued a request.
func (s *scene) request(fits func(ack) bool) (id uint64) {
	s.Helper()
	testkit.Eventually(s, "a request", func() bool {
		s.c.mu.Lock()
		defer s.c.mu.Unlock()
		a, ok := s.c.mu.acks[ackKey{partitionKey{"n", 0}, true}]
		id = a.Request
		return ok && fits(a)
	})
	return id
}

// Silence is measured on the consumer's clock, from the source's last delivery.
func TestSilence(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		p, log := &part{}, &shelf{}
		for i, step := range []struct {
			written int64
			silent  bool
		}{{1, false}, {1, true}, {2, false}} {
			p.setEnd(log, int64(i), &header{written: step.written})
			time.Sleep(silentAfter * 2 / 3)
			if err := p.silence(); (err != nil) != step.silent {
				t.Errorf("step %d: %v", i, err)
			}
		}
	})
}
