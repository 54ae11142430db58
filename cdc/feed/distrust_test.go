package feed_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// scripted is a server that runs a test's scripts. The n-th stream gets the n-th script, and later
// streams get the last one.
type scripted struct {
	feedpb.UnimplementedFeedServer
	address string
	dial    []grpc.DialOption
	streams atomic.Int64
	unknown bool
	scripts []func(req *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse))
}

func serve(t *testing.T, scripts ...func(*feedpb.SubscribeRequest, func(*feedpb.SubscribeResponse))) *scripted {
	s := &scripted{scripts: scripts}
	s.start(t, s)
	return s
}

// start serves a service on a network of its own in memory.
func (s *scripted) start(t *testing.T, service feedpb.FeedServer) {
	host := memnet.New().Host()
	l, err := host.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.address, s.dial = l.Addr().String(), []grpc.DialOption{direct.Dial(host.Dial).Option()}
	g := grpc.NewServer(feed.ServerOptions()...)
	feedpb.RegisterFeedServer(g, service)
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.Serve(l)
	}()
	t.Cleanup(func() { g.Stop(); <-done })
}

func (s *scripted) Partitions(context.Context, *feedpb.PartitionsRequest) (*feedpb.PartitionsResponse, error) {
	if s.unknown {
		return nil, (&feed.Error{Kind: feed.Unknown, What: "no such namespace"}).GRPCStatus().Err()
	}
	return &feedpb.PartitionsResponse{Partitions: []*feedpb.Partition{{Number: 3, Leader: s.address, Replicas: []string{s.address}}}}, nil
}

func (s *scripted) Subscribe(req *feedpb.SubscribeRequest, stream grpc.ServerStreamingServer[feedpb.SubscribeResponse]) error {
	n := min(int(s.streams.Add(1)), len(s.scripts))
	s.scripts[n-1](req, func(m *feedpb.SubscribeResponse) { stream.Send(m) })
	return nil
}

func (s *scripted) read(t *testing.T) *feed.Reader {
	return s.readConfig(t, feed.Config{GiveUp: 50 * time.Millisecond})
}

func (s *scripted) readConfig(t *testing.T, cfg feed.Config) *feed.Reader {
	cfg.Nodes, cfg.Namespace, cfg.Partition, cfg.From = []string{s.address}, "default", 3, feed.AfterPosition(event.Position{})
	cfg.Dial = s.dial
	r, err := feed.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

// truth is a run of events with one mutation each.
type truth struct {
	stamps []event.Stamp
	data   [][]byte
}

func newTruth(n int, value string) *truth {
	tr := &truth{}
	st := event.Stamp{Cluster: "dc-a", Namespace: "default", Partition: 3}
	var scratch event.Scratch
	for i := range n {
		v := event.Version{Time: int64(i + 1), Cluster: 1}
		ev := &event.Event{Time: v.Time, Term: 2, Mutations: []event.Mutation{{Op: event.OpSet, Key: []byte("k"), Value: []byte(value), Version: v}}}
		if i == 0 {
			ev.Clusters = []event.ClusterName{{Number: 1, ID: "dc-a"}}
		}
		st.Prev, st.PrevChain, st.Position = st.Position, st.Chain, event.Position{Term: 2, Index: uint64(i + 1)}
		st.Chain = event.NextChain(st.PrevChain, &st, ev, event.Names{"", "dc-a"}, &scratch)
		tr.stamps, tr.data = append(tr.stamps, st), append(tr.data, event.Append(nil, ev))
	}
	return tr
}

func position(p event.Position) *feedpb.Position {
	return &feedpb.Position{Term: p.Term, Index: p.Index}
}

// base returns the Base of a stream that begins before event i. Event 0 assigns cluster number 1.
func (tr *truth) base(i int) *feedpb.SubscribeResponse {
	names := []string{"", "dc-a"}[:min(i+1, 2)]
	return &feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Base{Base: &feedpb.Base{Cluster: "dc-a", Namespace: "default", Partition: 3,
		Prev: position(tr.stamps[i].Prev), PrevChain: tr.stamps[i].PrevChain[:], Names: names}}}
}

// batch returns a batch of the events with the given numbers, encoded by generated code. change may
// alter it.
func (tr *truth) batch(change func(*feedpb.Batch, []*feedpb.Record), numbers ...int) *feedpb.SubscribeResponse {
	var records []*feedpb.Record
	b := &feedpb.Batch{Count: uint32(len(numbers))}
	for _, i := range numbers {
		st := &tr.stamps[i]
		records = append(records, &feedpb.Record{Term: st.Position.Term, Index: st.Position.Index, PrevTerm: st.Prev.Term, PrevIndex: st.Prev.Index,
			Event: bytes.Clone(tr.data[i])})
		b.Chain = bytes.Clone(st.Chain[:])
	}
	if change != nil {
		change(b, records)
	}
	var buf bytes.Buffer
	for _, r := range records {
		if _, err := protodelim.MarshalTo(&buf, r); err != nil {
			panic(err)
		}
	}
	b.Records = append(b.Records, buf.Bytes()...)
	return &feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Batch{Batch: b}}
}

func end() *feedpb.SubscribeResponse {
	return &feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_End{End: &feedpb.End{}}}
}

// outcome reads to the end of the log or to the first error.
func outcome(r *feed.Reader) (positions []uint64, err error) {
	for {
		item, err := r.Next()
		if errors.Is(err, io.EOF) {
			return positions, nil
		}
		if err != nil {
			return positions, err
		}
		if item.Event != nil {
			positions = append(positions, item.Stamp.Position.Index)
		}
	}
}

func TestReaderRefusesWhatIsNotRight(t *testing.T) {
	tr := newTruth(4, "v")
	for _, c := range []struct {
		name  string
		batch *feedpb.SubscribeResponse
		says  string
	}{
		{"gap", tr.batch(nil, 0, 1, 3), "a gap: event 2-4 names 2-3"},
		{"first one missing", tr.batch(nil, 1, 2), "a gap"},
		{"twice", tr.batch(nil, 0, 1, 1), "a gap"},
		{"out of order", tr.batch(func(_ *feedpb.Batch, r []*feedpb.Record) { r[1].Index = 1 }, 0, 1), "out of order"},
		{"gap hidden by its name", tr.batch(func(_ *feedpb.Batch, r []*feedpb.Record) { r[1].PrevIndex = 1 }, 0, 2), "content was altered"},
		{"altered content", tr.batch(func(_ *feedpb.Batch, r []*feedpb.Record) {
			r[1].Event = bytes.Replace(r[1].Event, []byte("v"), []byte("w"), 1)
		}, 0, 1), "content was altered"},
		{"altered chain", tr.batch(func(b *feedpb.Batch, _ []*feedpb.Record) { b.Chain[0]++ }, 0, 1), "content was altered"},
		{"short chain", tr.batch(func(b *feedpb.Batch, _ []*feedpb.Record) { b.Chain = b.Chain[1:] }, 0, 1), "content was altered"},
		{"wrong count", tr.batch(func(b *feedpb.Batch, _ []*feedpb.Record) { b.Count = 3 }, 0, 1), "content was altered"},
		{"an entry that was rejected", tr.batch(func(_ *feedpb.Batch, r []*feedpb.Record) { r[1].Term = 3 }, 0, 1), "is no event"},
		{"unknown format", tr.batch(func(_ *feedpb.Batch, r []*feedpb.Record) { r[0].Event[0] = 99 }, 0), "unknown event format 99"},
		{"not records", tr.batch(func(b *feedpb.Batch, _ []*feedpb.Record) { b.Records = []byte{0xFF} }, 0), "a record"},
	} {
		t.Run(c.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
					send(tr.base(0))
					send(c.batch)
					send(end())
				})
				got, err := outcome(s.read(t))
				if len(got) > 0 || err == nil || !strings.Contains(err.Error(), c.says) {
					t.Fatalf("handed out %v, then %v; want nothing and %q", got, err, c.says)
				}
			})
		})
	}
}

// After a reconnect, repeated events are dropped if they equal the earlier ones, and refused if
// they differ.
func TestReaderAfterReconnect(t *testing.T) {
	tr, other := newTruth(8, "v"), newTruth(8, "w")
	first := func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
		send(tr.base(0))
		send(tr.batch(nil, 0, 1, 2, 3))
	}
	for _, c := range []struct {
		name   string
		second []*feedpb.SubscribeResponse
		want   int
		says   string
	}{
		{"goes on", []*feedpb.SubscribeResponse{tr.base(4), tr.batch(nil, 4, 5), end()}, 6, ""},
		{"repeats", []*feedpb.SubscribeResponse{tr.base(1), tr.batch(nil, 1, 2), tr.batch(nil, 3, 4, 5), end()}, 6, ""},
		{"repeats other content", []*feedpb.SubscribeResponse{tr.base(0), other.batch(nil, 0, 1, 2, 3, 4), end()}, 4, "doesn't belong to this partition's history"},
		{"begins too late", []*feedpb.SubscribeResponse{tr.base(6), tr.batch(nil, 6, 7), end()}, 4, "doesn't belong to this partition's history"},
		{"another history", []*feedpb.SubscribeResponse{other.base(4), other.batch(nil, 4, 5), end()}, 4, "doesn't belong to this partition's history"},
	} {
		t.Run(c.name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				var asked atomic.Pointer[feedpb.SubscribeRequest]
				s := serve(t, first, func(req *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
					asked.Store(req)
					for _, m := range c.second {
						send(m)
					}
				})
				got, err := outcome(s.read(t))
				if len(got) != c.want || (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
					t.Fatalf("handed out %v, then %v; want %d and %q", got, err, c.want, c.says)
				}
				for i, index := range got {
					if index != uint64(i+1) {
						t.Fatalf("handed out %v", got)
					}
				}
				if after := asked.Load().GetAfter(); after.GetPosition().GetIndex() != 4 || !bytes.Equal(after.GetChain(), tr.stamps[3].Chain[:]) {
					t.Fatalf("it asked for %v, want what follows 2-4 with its chain", asked.Load())
				}
			})
		})
	}
}

func TestReaderRefusesAnotherPartitionsStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		tr := newTruth(2, "v")
		base := tr.base(0)
		base.GetBase().Partition = 2
		s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) { send(base); send(end()) })
		if _, err := outcome(s.read(t)); err == nil || !strings.Contains(err.Error(), "asked for default-3, got default-2") {
			t.Fatalf("got %v", err)
		}
	})
}

// A bookmark advances the position to resume from. A bookmark with an earlier position doesn't move
// it back.
func TestReaderResumesAfterBookmarks(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		tr := newTruth(3, "v")
		mark := func(index uint64) *feedpb.SubscribeResponse {
			return &feedpb.SubscribeResponse{Body: &feedpb.SubscribeResponse_Bookmark{Bookmark: &feedpb.Bookmark{Position: &feedpb.Position{Term: 2, Index: index}}}}
		}
		var asked atomic.Pointer[feedpb.SubscribeRequest]
		s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			send(tr.base(0))
			send(tr.batch(nil, 0, 1))
			send(mark(9))
			send(mark(8))
		}, func(req *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			asked.Store(req)
			send(tr.base(2))
			send(end())
		})
		if got, err := outcome(s.read(t)); err != nil || len(got) != 2 {
			t.Fatal(got, err)
		}
		if after := asked.Load().GetAfter(); after.GetPosition().GetIndex() != 9 || !bytes.Equal(after.GetChain(), tr.stamps[1].Chain[:]) {
			t.Fatalf("it asked for %v, want what follows 2-9 with the chain of 2-2", asked.Load())
		}
	})
}

// The time that a consumer spends on an event doesn't count towards the time for finding another
// replica.
func TestGiveUpCountsFromTheFailure(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		tr := newTruth(2, "v")
		gone := make(chan struct{})
		s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			send(tr.base(0))
			send(tr.batch(nil, 0))
			close(gone)
		}, func(*feedpb.SubscribeRequest, func(*feedpb.SubscribeResponse)) {
			// The second failure ends a round.
		}, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			send(tr.base(1))
			send(tr.batch(nil, 1))
			send(end())
		})
		const giveUp = 500 * time.Millisecond
		r := s.readConfig(t, feed.Config{GiveUp: giveUp})
		if item, err := r.Next(); err != nil || item.Event == nil {
			t.Fatal(item, err)
		}
		<-gone
		time.Sleep(giveUp) // time that the consumer spends
		if got, err := outcome(r); err != nil || len(got) != 1 {
			t.Fatal(got, err)
		}
	})
}

// If one node says that the namespace doesn't exist, that isn't final while another node can't be
// asked.
func TestUnknownToOneNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := serve(t)
		s.unknown = true
		r, err := feed.Open(t.Context(), feed.Config{
			Nodes: []string{"127.0.0.1:1", s.address}, Dial: s.dial, Namespace: "default", Partition: 3, GiveUp: time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := r.Next(); err == nil || !strings.Contains(err.Error(), "no replica served") {
			t.Fatalf("got %v", err)
		}
	})
}

// The reader leaves a replica that hangs without closing the stream.
func TestReaderLeavesASilentReplica(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		tr := newTruth(2, "v")
		release := make(chan struct{})
		s := serve(t, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			send(tr.base(0))
			send(tr.batch(nil, 0))
			<-release
		}, func(_ *feedpb.SubscribeRequest, send func(*feedpb.SubscribeResponse)) {
			send(tr.base(1))
			send(tr.batch(nil, 1))
			send(end())
		})
		defer close(release)
		if got, err := outcome(s.readConfig(t, feed.Config{Silence: 100 * time.Millisecond})); err != nil || len(got) != 2 {
			t.Fatal(got, err)
		}
	})
}
