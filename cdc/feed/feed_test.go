//zankv:test concurrent
package feed_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedpb"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

// collect reads and validates n events, or all events up to the end of the log if n is negative.
func collect(t *testing.T, r *feed.Reader, n int) []event.Stamp {
	t.Helper()
	var v event.Validator
	var got []event.Stamp
	for n < 0 || len(got) < n {
		item, err := r.Next()
		if errors.Is(err, io.EOF) && n < 0 {
			return got
		}
		if err != nil {
			t.Fatalf("after %d events: %v", len(got), err)
		}
		if item.Event == nil {
			continue
		}
		if _, err := v.Event(item.Stamp, item.Event, item.Names); err != nil {
			t.Fatal(err)
		}
		got = append(got, *item.Stamp)
	}
	return got
}

func open(t testing.TB, c *feedtest.Cell, from feed.From, follow bool) *feed.Reader {
	return openConfig(t, c, feed.Config{From: from, Follow: follow})
}

func openConfig(t testing.TB, c *feedtest.Cell, cfg feed.Config) *feed.Reader {
	cfg.Nodes, cfg.Dial, cfg.Namespace, cfg.Partition = c.Addresses(), c.Dial, "default", 3
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	r, err := feed.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); cancel() })
	return r
}

func same(t *testing.T, got, want []event.Stamp) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%d events, want %d", len(got), len(want))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("event %d: got %+v, want %+v", i, got[i], want[i])
		}
	}
}

// after returns the stamps after position index.
func after(stamps []event.Stamp, index uint64) []event.Stamp {
	for i := range stamps {
		if stamps[i].Position.Index > index {
			return stamps[i:]
		}
	}
	return nil
}

func fails(t *testing.T, r *feed.Reader, kind feed.Kind) *feed.Error {
	t.Helper()
	for {
		_, err := r.Next()
		if err == nil {
			continue
		}
		var problem *feed.Error
		if !errors.As(err, &problem) || problem.Kind != kind {
			t.Fatalf("got %v, want a problem of kind %d", err, kind)
		}
		return problem
	}
}

//zankv:test system
func TestFromEveryPosition(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 40)
	h.Fill(3, 20)
	c := feedtest.NewCell(t, h, 1)
	all := h.Stamps()
	same(t, collect(t, open(t, c, feed.Earliest(), false), -1), all)
	for i := uint64(1); i <= 60; i++ {
		term := uint64(2)
		if i > 40 {
			term = 3
		}
		p := event.Position{Term: term, Index: i}
		same(t, collect(t, open(t, c, feed.AfterPosition(p), false), -1), after(all, i))
		same(t, collect(t, open(t, c, feed.At(p), false), -1), after(all, i-1))
		chain := event.Chain{}
		for _, st := range all {
			if st.Position.Index <= i {
				chain = st.Chain
			}
		}
		same(t, collect(t, open(t, c, feed.After(p, chain), false), -1), after(all, i))
		chain[7]++
		fails(t, open(t, c, feed.After(p, chain), false), feed.Mismatch)
		fails(t, open(t, c, feed.AfterPosition(event.Position{Term: term + 1, Index: i}), false), feed.Mismatch)
		fails(t, open(t, c, feed.At(event.Position{Term: term - 1, Index: i}), false), feed.Mismatch)
	}
	same(t, collect(t, open(t, c, feed.After(event.Position{}, event.Chain{}), false), -1), all)
}

func TestFromTime(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 60)
	c := feedtest.NewCell(t, h, 1)
	all := h.Stamps()
	for _, offset := range []time.Duration{-time.Nanosecond, 0, time.Nanosecond} {
		for i := int64(0); i <= 62; i++ {
			at := time.Unix(0, feedtest.StartTime+i*int64(time.Second)).Add(offset)
			index := uint64(0)
			for _, st := range all {
				if feedtest.StartTime+int64(st.Position.Index)*int64(time.Second) < at.UnixNano() {
					index = st.Position.Index
				}
			}
			same(t, collect(t, open(t, c, feed.AtTime(at), false), -1), after(all, index))
		}
	}
	c.Nodes[0].Replica.Truncate(30)
	fails(t, open(t, c, feed.AtTime(time.Unix(0, feedtest.StartTime)), false), feed.Compacted)
	same(t, collect(t, open(t, c, feed.AtTime(time.Unix(0, feedtest.StartTime+40*int64(time.Second))), false), -1), after(all, 39))
}

func TestLatestAndFollow(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 21) // the last one is no event
	c := feedtest.NewCell(t, h, 1)
	r := open(t, c, feed.Latest(), true)
	item, err := r.Next()
	if err != nil || item.Event != nil || item.Bookmark != (event.Position{Term: 2, Index: 21}) || item.ServerTime.IsZero() {
		t.Fatalf("got %+v, %v, want a bookmark at 2-21", item, err)
	}
	before := len(h.Stamps())
	for i := range 200 {
		h.Set(2, "k", "v")
		if i%3 == 0 {
			h.Append(2, nil)
		}
	}
	same(t, collect(t, r, 200), h.Stamps()[before:])
	at := h.Append(2, nil) // an entry that is no event moves the bookmark
	for {
		item, err := r.Next()
		if err != nil || item.Event != nil {
			t.Fatal(item, err)
		}
		if item.Bookmark == at {
			break
		}
	}
	if p, chain := r.Position(); p != h.Stamps()[before+199].Position || chain != h.Stamps()[before+199].Chain {
		t.Fatalf("position %s", p)
	}
}

// If an entry without mutations assigns cluster numbers, they reach a reader whose stream is
// already open.
func TestNamesAssignedOutsideOfEvents(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 3)
		c := feedtest.NewCellInMemory(t, h, 1)
		r := open(t, c, feed.Latest(), true)
		if item, err := r.Next(); err != nil || item.Event != nil {
			t.Fatal(item, err)
		}
		h.Append(2, &event.Event{Time: 1, Term: 2, Clusters: []event.ClusterName{{Number: 2, ID: "dc-b"}}})
		h.Append(2, &event.Event{Time: 2, Term: 2, Mutations: []event.Mutation{{Op: event.OpDel, Key: []byte("k"), Version: event.Version{Time: 2, Cluster: 2}}}})
		for {
			item, err := r.Next()
			if err != nil {
				t.Fatal(err)
			}
			if item.Event != nil {
				if id := item.Names.ID(item.Event.Mutations[0].Version.Cluster); id != "dc-b" {
					t.Fatalf("cluster 2 is %q", id)
				}
				break
			}
		}
		if n := c.Nodes[0].Streams(); n != 1 {
			t.Fatalf("it took %d streams, want 1", n)
		}
	})
}

// Only applied entries are served, even if the log has more.
func TestNeverAheadOfApply(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 30)
		c := feedtest.NewCellInMemory(t, h, 1)
		c.Nodes[0].Replica.Hold(20)
		all := h.Stamps()
		got := collect(t, open(t, c, feed.Earliest(), false), -1)
		same(t, got, all[:len(got)])
		if last := got[len(got)-1].Position.Index; last > 20 {
			t.Fatalf("entry %d was served, 20 are applied", last)
		}
		if p := fails(t, open(t, c, feed.At(event.Position{Term: 2, Index: 21}), false), feed.Ahead); p.Applied != 20 {
			t.Fatalf("got %+v, want applied 20", p)
		}
		fails(t, open(t, c, feed.AfterPosition(event.Position{Term: 2, Index: 25}), true), feed.Ahead)
	})
}

// When a whole cluster restarts, the log has entries that the last leader had applied, but no
// replica knows yet that they are committed. A reader that has read them waits, however often all
// replicas say that its position is beyond their applied entries.
func TestAheadOfAllForAWhile(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 30)
		c := feedtest.NewCellInMemory(t, h, 2)
		r := open(t, c, feed.Earliest(), true)
		all := h.Stamps()
		same(t, collect(t, r, len(all)), all)
		for _, n := range c.Nodes {
			n.Stop()
			n.Replica.Hold(20)
			n.Start(n.Address)
		}
		tried := func() (n int64) {
			for _, node := range c.Nodes {
				n += node.Streams()
			}
			return n
		}
		before := tried()
		next := make(chan error, 1)
		go func() {
			for {
				item, err := r.Next()
				if err != nil || item.Event != nil {
					next <- err
					return
				}
			}
		}()
		testkit.Eventually(t, "seven rounds", func() bool { return tried() >= before+14 || len(next) > 0 })
		if len(next) > 0 {
			t.Fatalf("it gave up: %v", <-next)
		}
		h.Fill(3, 1)
		for _, n := range c.Nodes {
			n.Replica.Hold(0)
		}
		if err := <-next; err != nil {
			t.Fatal(err)
		}
		if got, _ := r.Position(); got != h.Stamps()[len(all)].Position {
			t.Fatalf("it went on with %s, want %s", got, h.Stamps()[len(all)].Position)
		}
	})
}

func TestEmptyPartition(t *testing.T) {
	c := feedtest.NewCell(t, feedtest.NewHistory(), 1)
	for _, from := range []feed.From{feed.Earliest(), feed.Latest(), feed.AtTime(time.Unix(5, 0)), feed.After(event.Position{}, event.Chain{})} {
		same(t, collect(t, open(t, c, from, false), -1), nil)
	}
}

func TestUnknown(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := feedtest.NewCellInMemory(t, feedtest.NewHistory(), 2)
		for _, cfg := range []feed.Config{{Nodes: c.Addresses(), Namespace: "other", Partition: 3}, {Nodes: c.Addresses(), Namespace: "default", Partition: 4}} {
			cfg.Dial = c.Dial
			r, err := feed.Open(t.Context(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			fails(t, r, feed.Unknown)
			r.Close()
		}
	})
}

// An event that is larger than a batch comes alone and whole. Many small events come in several
// batches.
func TestBatches(t *testing.T) {
	h := feedtest.NewHistory()
	for i := range 40 {
		h.Set(2, "small", strings.Repeat("s", 20000))
		if i%10 == 9 {
			h.Set(2, "large", strings.Repeat("l", 5<<20))
		}
	}
	c := feedtest.NewCell(t, h, 1)
	r := open(t, c, feed.Earliest(), false)
	var batches int
	for n := 0; ; n++ {
		if !r.Buffered() {
			batches++
		}
		item, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if want := h.Stamps()[n]; *item.Stamp != want || len(item.Event.Mutations[0].Value) < 20000 {
			t.Fatalf("event %d: %+v, want %+v", n, *item.Stamp, want)
		}
	}
	if batches < 8 || batches > 16 {
		t.Fatalf("%d batches for 40 events of 20 kB and 4 of 5 MB", batches)
	}
}

// If the log is truncated under a stream, the reader continues at a replica that has the next
// event. The error is Compacted only if none has it.
func TestTruncatedUnderAStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 20)
		c := feedtest.NewCellInMemory(t, h, 2)
		leader, follower := c.Nodes[0], c.Nodes[1]
		r := open(t, c, feed.Latest(), true)
		if item, err := r.Next(); err != nil || item.Bookmark.Index != 20 || follower.Streams() != 1 {
			t.Fatal(item, err, follower.Streams())
		}
		follower.Replica.Hold(20)
		h.Fill(2, 40)
		follower.Replica.TruncateBare(50)
		follower.Replica.Hold(0)
		want := after(h.Stamps(), 20)
		same(t, collect(t, r, len(want)), want)
		if leader.Streams() != 1 {
			t.Fatalf("%d streams of the leader", leader.Streams())
		}

		leader.Replica.Hold(60)
		follower.Replica.Hold(60)
		h.Fill(2, 40)
		leader.Replica.TruncateBare(80)
		follower.Replica.TruncateBare(90)
		leader.Replica.Hold(0)
		follower.Replica.Hold(0)
		oldest := event.Position{}
		for _, st := range h.Stamps() {
			if st.Position.Index <= 80 {
				oldest = st.Position
			}
		}
		if p := fails(t, r, feed.Compacted); p.Oldest != oldest {
			t.Fatalf("the oldest left is %s, want %s", p.Oldest, oldest)
		}
	})
}

// When a stream can't continue, its status contains the kind of the problem, for clients in every
// language.
func TestProblemTravelsInTheStatus(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 20)
	c := feedtest.NewCell(t, h, 1)
	conn, err := grpc.NewClient(c.Nodes[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := feedpb.NewFeedClient(conn)
	problem := func(req *feedpb.SubscribeRequest, met func()) (*feedpb.Problem, codes.Code) {
		stream, err := client.Subscribe(t.Context(), req)
		for err == nil {
			if _, err = stream.Recv(); err == nil && met != nil {
				met()
				met = nil
			}
		}
		for _, detail := range status.Convert(err).Details() {
			return detail.(*feedpb.Problem), status.Code(err)
		}
		t.Fatalf("%v: a status without detail", err)
		return nil, 0
	}
	at := func(term, index uint64) *feedpb.SubscribeRequest_At {
		return &feedpb.SubscribeRequest_At{At: &feedpb.Position{Term: term, Index: index}}
	}
	request := func() *feedpb.SubscribeRequest {
		return &feedpb.SubscribeRequest{Namespace: "default", Partition: 3, Follow: true}
	}

	req := request()
	req.From = &feedpb.SubscribeRequest_Latest{Latest: true}
	p, code := problem(req, func() {
		c.Nodes[0].Replica.Hold(20)
		h.Fill(2, 40)
		c.Nodes[0].Replica.TruncateBare(50)
		c.Nodes[0].Replica.Hold(0)
	})
	if p.Kind != feedpb.Problem_COMPACTED || code != codes.OutOfRange || p.Oldest.GetIndex() != 50 {
		t.Errorf("truncated under the stream: %v %v", p, code)
	}
	req = request()
	req.From = at(2, 9999)
	if p, code := problem(req, nil); p.Kind != feedpb.Problem_AHEAD || code != codes.OutOfRange || p.Applied != 60 {
		t.Errorf("ahead: %v %v", p, code)
	}
	req.From = at(9, 55)
	if p, code := problem(req, nil); p.Kind != feedpb.Problem_MISMATCH || code != codes.FailedPrecondition {
		t.Errorf("mismatch: %v %v", p, code)
	}
	req.Partition = 4
	if p, code := problem(req, nil); p.Kind != feedpb.Problem_UNKNOWN || code != codes.NotFound {
		t.Errorf("unknown: %v %v", p, code)
	}
	stream, err := client.Subscribe(t.Context(), request())
	if err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("no starting point: %v", err)
	}
}

func TestTooManyStreams(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 3)
		c := feedtest.NewCellInMemory(t, h, 1)
		c.Nodes[0].Stop()
		c.Nodes[0].Options.MaxStreams = 1
		c.Nodes[0].Start(c.Nodes[0].Address)
		first := open(t, c, feed.Earliest(), true)
		collect(t, first, 2)
		_, err := openConfig(t, c, feed.Config{GiveUp: 50 * time.Millisecond}).Next()
		if err == nil || !strings.Contains(err.Error(), "1 streams are served already") {
			t.Fatalf("got %v", err)
		}
		h.Set(2, "k", "v")
		collect(t, first, 1)
	})
}

// If entries that are no events are truncated, the positions before them stay readable.
func TestNothingWasMissedBeforeTheOldestEntry(t *testing.T) {
	h := feedtest.NewHistory()
	at := h.Set(2, "a", "1")
	for range 20 {
		h.Append(2, nil)
	}
	h.Set(2, "b", "2")
	c := feedtest.NewCell(t, h, 1)
	c.Nodes[0].Replica.TruncateBare(15)
	all := h.Stamps()
	same(t, collect(t, open(t, c, feed.After(at, all[0].Chain), false), -1), all[1:])
	same(t, collect(t, open(t, c, feed.AfterPosition(event.Position{Term: 2, Index: 9}), false), -1), all[1:])
	same(t, collect(t, open(t, c, feed.At(event.Position{Term: 2, Index: 2}), false), -1), all[1:])
	fails(t, open(t, c, feed.AfterPosition(event.Position{Term: 1, Index: 1}), false), feed.Mismatch)
	fails(t, open(t, c, feed.At(at), false), feed.Compacted)
}

func TestContextEndsTheReader(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 3)
	c := feedtest.NewCell(t, h, 1)
	ctx, cancel := context.WithCancel(t.Context())
	r, err := feed.Open(ctx, feed.Config{Nodes: c.Addresses(), Namespace: "default", Partition: 3, Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	collect(t, r, 2)
	cancel()
	for {
		if _, err := r.Next(); err != nil {
			if !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
			return
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	for _, cfg := range []feed.Config{{Namespace: "default"}, {Nodes: []string{"127.0.0.1:1"}}} {
		if _, err := feed.Open(t.Context(), cfg); err == nil {
			t.Errorf("%+v was taken", cfg)
		}
	}
}

func TestParseFrom(t *testing.T) {
	for text, want := range map[string]feed.From{
		"earliest": feed.Earliest(), "latest": feed.Latest(), "2-1041": feed.At(event.Position{Term: 2, Index: 1041}),
		"2026-11-21T10:00:00.5Z": feed.AtTime(time.Date(2026, 11, 21, 10, 0, 0, 5e8, time.UTC)),
	} {
		if got, err := feed.ParseFrom(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	if _, err := feed.ParseFrom("yesterday"); err == nil || !strings.Contains(err.Error(), "want earliest, latest") {
		t.Errorf("got %v", err)
	}
}
