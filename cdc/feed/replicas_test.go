package feed_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/feed/feedtest"
)

func TestCompactedIsFinalOnlyWhenNoReplicaHasIt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 60)
		c := feedtest.NewCellInMemory(t, h, 3)
		all := h.Stamps()
		first := c.Nodes[1].Replica.Truncate(20)
		second := c.Nodes[2].Replica.Truncate(40)
		for range 6 { // whichever replica is asked first
			same(t, collect(t, open(t, c, feed.AfterPosition(event.Position{Term: 2, Index: 5}), false), -1), after(all, 5))
			same(t, collect(t, open(t, c, feed.Earliest(), false), -1), all)
			same(t, collect(t, open(t, c, feed.Earliest(), true), len(all)), all)
		}
		c.Nodes[0].Replica.TruncateBare(55)
		for range 4 {
			if p := fails(t, open(t, c, feed.AfterPosition(event.Position{Term: 2, Index: 5}), false), feed.Compacted); p.Oldest != first.LastEvent {
				t.Fatalf("the oldest left is %s, want %s", p.Oldest, first.LastEvent)
			}
			same(t, collect(t, open(t, c, feed.After(first.LastEvent, first.Chain), false), -1), after(all, first.Index))
			same(t, collect(t, open(t, c, feed.AfterPosition(second.LastEvent), false), -1), after(all, second.Index))
		}
		// A replica that doesn't answer may have the position, so the refusal isn't final.
		c.Nodes[1].Stop()
		r := openConfig(t, c, feed.Config{From: feed.AfterPosition(event.Position{Term: 2, Index: 5}), GiveUp: 300 * time.Millisecond})
		_, err := r.Next()
		if problem, ok := errors.AsType[*feed.Error](err); err == nil || ok && problem.Kind == feed.Compacted {
			t.Fatalf("got %v while a replica that may have the position is down", err)
		}
	})
}

// A reader that stops at the end of the log gets everything that the leader has applied, even if a
// follower is behind. A reader that follows spares the leader.
func TestWhichReplica(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 60)
		c := feedtest.NewCellInMemory(t, h, 3)
		c.Nodes[1].Replica.Hold(30)
		c.Nodes[2].Replica.Hold(30)
		for range 8 {
			same(t, collect(t, open(t, c, feed.Earliest(), false), -1), h.Stamps())
			same(t, collect(t, open(t, c, feed.At(event.Position{Term: 2, Index: 1}), false), -1), h.Stamps())
		}
		before := c.Nodes[0].Streams()
		for range 8 {
			collect(t, open(t, c, feed.Earliest(), true), 1)
		}
		if n := c.Nodes[0].Streams(); n != before {
			t.Fatalf("%d streams that follow went to the leader", n-before)
		}
	})
}

// A follower has the oldest events, and lacks the newest.
func TestTheLogEndsAtTheLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 60)
		c := feedtest.NewCellInMemory(t, h, 2)
		c.Nodes[0].Replica.Truncate(20)
		c.Nodes[1].Replica.Hold(50)
		same(t, collect(t, open(t, c, feed.Earliest(), false), -1), h.Stamps())
		c.Nodes[0].Stop()
		r := openConfig(t, c, feed.Config{From: feed.Latest(), GiveUp: time.Second})
		if _, err := r.Next(); !errors.Is(err, feed.ErrUnconfirmed) {
			t.Fatalf("without a leader: got %v, want %v", err, feed.ErrUnconfirmed)
		}
	})
}

func TestReplicaThatIsNotHere(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 20)
	c := feedtest.NewCell(t, h, 3)
	c.Nodes[0].Replica = nil
	cfg := feed.Config{Nodes: []string{c.Nodes[0].Address}, Namespace: "default", Partition: 3, Stale: true}
	r, err := feed.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	same(t, collect(t, r, -1), h.Stamps())
}

// Replicas die and come back, one at a time, in the middle of a stream, while writes go on. No
// event is lost or repeated.
func TestResumeOnAnotherReplica(t *testing.T) {
	seed := testkit.Seed(t)
	random := rand.New(rand.NewPCG(seed, seed))
	h := feedtest.NewHistory()
	h.Fill(2, 3000)
	c := feedtest.NewCell(t, h, 3)
	r := open(t, c, feed.Earliest(), true)
	var v event.Validator
	v.From(event.Position{}, event.Chain{})
	down, seen, next := -1, 0, 50
	for total := 30; total > 0; {
		item, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if item.Event != nil {
			seen++
			if replay, err := v.Event(item.Stamp, item.Event, item.Names); err != nil || replay {
				t.Fatalf("seed %d: replay %v, %v", seed, replay, err)
			}
		}
		if seen < next {
			continue
		}
		total--
		next = seen + 1 + random.IntN(60)
		h.Fill(2, 60)
		if down >= 0 {
			c.Nodes[down].Start(c.Nodes[down].Address)
		}
		// Stop the node that serves, so that the stream breaks.
		for i, n := range c.Nodes {
			if n.Feed.Metrics().Streams.Load() > 0 {
				down = i
			}
		}
		c.Nodes[down].Stop()
	}
	want := h.Stamps()
	for seen < len(want) {
		item, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		if item.Event != nil {
			seen++
			if replay, err := v.Event(item.Stamp, item.Event, item.Names); err != nil || replay {
				t.Fatalf("seed %d: replay %v, %v", seed, replay, err)
			}
		}
	}
	if p, chain := v.Last(); p != want[len(want)-1].Position || chain != want[len(want)-1].Chain {
		t.Fatalf("seed %d: ended at %s, want %s", seed, p, want[len(want)-1].Position)
	}
}

// If a replica is behind the reader, the reader doesn't take that for the end of the log. It waits
// for a replica that has more.
func TestResumeOnAReplicaThatIsBehind(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 60)
	c := feedtest.NewCell(t, h, 2)
	c.Nodes[1].Replica.Hold(30)
	last := h.Stamps()[len(h.Stamps())-1]
	for range 5 {
		r := open(t, c, feed.After(last.Position, last.Chain), true)
		item, err := r.Next()
		if err != nil || item.Event != nil || item.Bookmark.Index != 60 {
			t.Fatal(item, err)
		}
		r.Close()
	}
}

// The reader detects a replica whose log was altered under the same positions, and uses another
// one.
func TestAlteredReplica(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 60)
	c := feedtest.NewCell(t, h, 2)
	all := h.Stamps()
	c.Nodes[1].Replica.Tamper = func(e raftpb.Entry) raftpb.Entry {
		if e.Index == 31 {
			e.Data = append([]byte(nil), e.Data...)
			e.Data[len(e.Data)-6] ^= 1
		}
		return e
	}
	last := all[len(all)-3]
	found := false
	for range 20 {
		r := open(t, c, feed.After(last.Position, last.Chain), true)
		_, err := r.Next()
		problem, ok := errors.AsType[*feed.Error](err)
		found = found || ok && problem.Kind == feed.Mismatch
		r.Close()
	}
	if found {
		t.Fatal("marks are after the alteration: it can't show here")
	}
	c.Nodes[0].Stop()
	h.ForgetMarks()
	fails(t, open(t, c, feed.After(last.Position, last.Chain), false), feed.Mismatch)
}

func TestLogEndsEarly(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		h := feedtest.NewHistory()
		h.Fill(2, 6)
		c := feedtest.NewCellInMemory(t, h, 1)
		c.Nodes[0].Replica.Tamper = func(e raftpb.Entry) raftpb.Entry {
			if e.Index == 5 {
				e.Index = 6
			}
			return e
		}
		r := openConfig(t, c, feed.Config{From: feed.Earliest(), GiveUp: 100 * time.Millisecond})
		_, err := r.Next()
		for err == nil {
			_, err = r.Next()
		}
		if !strings.Contains(err.Error(), "the log gave entry 6 after 4") {
			t.Fatalf("got %v", err)
		}
	})
}
