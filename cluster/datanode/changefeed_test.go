package datanode

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cdc/sink/redisstream"
	"github.com/zankv/zankv/cdc/sink/sinktest"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

func caughtUp(at event.Position) func(*recorded) bool {
	return func(s *recorded) bool { return s.reached.Position.Compare(at) >= 0 }
}

// TestChangefeedRuns checks that a changefeed created on one node runs on all of them. When a node
// stops, the others continue from its positions. A paused changefeed has no owners, and a removed
// one doesn't hold the log.
func TestChangefeedRuns(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = 3
		c := startCluster(t, 3, partitions, 3, 0)
		client := c.admin(c.nodes[1])
		c.fill(c.nodes[0], 0, 60)
		if _, err := client.Create(t.Context(), spec("f")); err != nil {
			t.Fatal(err)
		}
		for n := range uint32(partitions) {
			gapless(t, c.sink.until(t, "at the end", n, caughtUp(c.applied(n))))
		}
		registry := c.store.Changefeeds()
		v := metatest.UntilFeeds(t, registry, "all owned", func(v *changefeed.View) bool { return len(v.Feeds["f"].Owners) == partitions })
		owner := v.Feeds["f"].Owners[0].Process
		for i, n := range c.nodes {
			if n.grpc == owner {
				n.end(t)
				for p, o := range registry.View().Feeds["f"].Owners {
					if o.Process == owner {
						t.Fatalf("node %d ended, and still owns partition %d", i, p)
					}
				}
				c.nodes = append(c.nodes[:i:i], c.nodes[i+1:]...)
				break
			}
		}
		client = c.admin(c.nodes[0])
		c.fill(c.nodes[0], 60, 120)
		for n := range uint32(partitions) {
			gapless(t, c.sink.until(t, "at the end again", n, caughtUp(c.applied(n))))
		}
		s, err := client.Pause(t.Context(), "f")
		if err != nil || len(s.Owners) != 0 || s.State != changefeed.Paused {
			t.Fatalf("paused: %+v, %v", s, err)
		}
		for n := range uint32(partitions) {
			if got, want := s.Progress[n].Position, c.applied(n); got.Compare(want) < 0 {
				t.Errorf("partition %d was saved at %s, before %s", n, got, want)
			}
		}
		if err := client.Remove(t.Context(), "f"); err != nil {
			t.Fatal(err)
		}
		for n := range uint32(partitions) {
			leader, _ := c.leads(n)
			if h, err := leader.replica("default", n).Holding(); err != nil || len(h.Consumers) != 0 {
				t.Errorf("the log of partition %d is still held: %+v, %v", n, h.Consumers, err)
			}
		}
	})
}

// archived returns the events of a partition in an archive.
func archived(t *testing.T, uri string, partition uint32) recorded {
	t.Helper()
	r, err := archive.Open(uri, "default", partition, archive.ReadOptions{Cluster: "dc-a"})
	if err != nil {
		t.Fatal(err)
	}
	stream, err := r.Events(t.Context(), changefeed.Place{From: "earliest"})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	var all recorded
	for {
		item, err := stream.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if item.Event != nil {
			all.events = append(all.events, *item.Stamp)
		}
	}
}

// TestChangefeedArchives checks that an archive in files has no gaps after its owners change.
func TestChangefeedArchives(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = 2
		c := startCluster(t, 3, partitions, 3, 0)
		uri := "file://" + t.TempDir()
		client := c.admin(c.nodes[0])
		s := spec("archive")
		s.SinkURI = uri
		if _, err := client.Create(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		for round := range 3 {
			c.fill(c.nodes[0], 40*round, 40*round+40)
			status, err := client.Pause(t.Context(), "archive")
			if err != nil {
				t.Fatal(err)
			}
			if round == 2 { // the events of this round are flushed after the last Resume
				break
			}
			for n := range uint32(partitions) {
				if p := status.Progress[n]; p.State == changefeed.Failed {
					t.Fatalf("partition %d: %+v", n, p.Trouble)
				}
			}
			if round == 1 {
				c.nodes[2].end(t)
				c.nodes = c.nodes[:2]
			}
			if _, err := client.Resume(t.Context(), "archive"); err != nil {
				t.Fatal(err)
			}
			metatest.UntilFeeds(t, c.store.Changefeeds(), "all owned again", func(v *changefeed.View) bool { return len(v.Feeds["archive"].Owners) == partitions })
		}
		if _, err := client.Resume(t.Context(), "archive"); err != nil {
			t.Fatal(err)
		}
		for n := range uint32(partitions) {
			last := c.applied(n)
			metatest.UntilFeeds(t, c.store.Changefeeds(), "at the end", func(v *changefeed.View) bool {
				return v.Feeds["archive"].Progress[n].Position.Compare(last) >= 0
			})
			all := archived(t, uri, n)
			gapless(t, all)
			if end := all.events[len(all.events)-1].Position; end != last {
				t.Errorf("partition %d ends at %s in the archive, at %s in the store", n, end, last)
			}
		}
	})
}

// TestRedisStreamsOfZankv checks that ZanKV can be the Redis into which a changefeed writes streams.
func TestRedisStreamsOfZankv(t *testing.T) {
	t.Parallel()
	c := onSockets(t).startCluster(1, 2, 1, 1, nil)
	client := c.client()
	sinktest.Run(t, sinktest.Kind{
		Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return redisstream.New(s) },
		New: func(t *testing.T) (string, func() [][]byte) {
			stream := strings.ReplaceAll(t.Name(), "/", "-")
			return "redis://" + c.nodes[0].bound + "/" + stream, func() (lines [][]byte) {
				for _, entry := range client.XRange(t.Context(), stream+":3", "-", "+").Val() {
					lines = append(lines, []byte(entry.Values["value"].(string)))
				}
				return lines
			}
		},
	})
}

// TestChangefeedsOff checks that a node with changefeeds switched off runs none, but still serves
// their definitions.
func TestChangefeedsOff(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 1)
		client := c.admin(c.nodes[0])
		s, err := client.Create(t.Context(), spec("f"))
		if err != nil || s.Partitions != 1 {
			t.Fatalf("got %+v, %v", s, err)
		}
		if c.nodes[0].feeds.Manager != nil {
			t.Fatal("it has a manager")
		}
		_, err = client.Create(t.Context(), changefeed.Spec{ID: "g", Namespace: "default", SinkURI: "ftp://h"})
		var e *admin.Error
		if !errors.As(err, &e) || e.Code != admin.Invalid || !strings.Contains(e.What, "there are file, http, https, kafka, nats, record, redis") {
			t.Fatalf("a sink that isn't there: %v", err)
		}
		if text := get(t, c.nodes[0], "/metrics"); !strings.Contains(text, `zankv_changefeed_partitions{changefeed="f",state="normal"} 1`) {
			t.Fatalf("metrics say\n%s", lines(text, "changefeed"))
		}
	})
}

func lines(text, with string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, with) {
			b.WriteString(line)
		}
	}
	return b.String()
}

// next reads items until an event comes.
func next(t *testing.T, s changefeed.Stream) event.Stamp {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for {
		item, err := s.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if item.Event != nil {
			if item.Stamp.Position != item.Position {
				t.Fatalf("event %s says that everything up to %s came", item.Stamp.Position, item.Position)
			}
			return *item.Stamp
		}
	}
}

// localStream is a changefeed's stream that can read the node's own replica.
type localStream interface{ Local() bool }

// TestNearStreamFallsBack checks that a stream on this node's replica continues on another node,
// with the next event, when the replica is gone.
func TestNearStreamFallsBack(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		c.fill(c.nodes[0], 0, 20)
		leader, follower := c.leads(0)
		last := c.applied(0)
		if err := follower.replica("default", 0).WaitApplied(t.Context(), last.Index-1); err != nil {
			t.Fatal(err)
		}
		s, err := follower.feeds.Source.Open(t.Context(), "default", 0, changefeed.Place{From: "earliest"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		near, ok := s.(localStream)
		if !ok || !near.Local() {
			t.Fatalf("the stream is a %T: want one of this node's replica", s)
		}
		var got []event.Stamp
		for range 10 {
			got = append(got, next(t, s))
		}
		if err := follower.replica("default", 0).Close(); err != nil {
			t.Fatal(err)
		}
		follower.table.Lookup("default").Replicas[0].Store(nil)
		c.fill(leader, 20, 30)
		for last = c.applied(0); got[len(got)-1].Position != last; {
			got = append(got, next(t, s))
		}
		gapless(t, recorded{events: got})
		if near.Local() {
			t.Fatal("it still reads the replica that is closed")
		}
	})
}

// TestNearStreamAhead checks a start position that this node's replica doesn't reach. The stream
// asks another node instead of waiting silently.
func TestNearStreamAhead(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 1)
		n := c.nodes[0]
		c.fill(n, 0, 3)
		s, err := n.feeds.Source.Open(t.Context(), "default", 0, changefeed.Place{After: event.Position{Term: 2, Index: 999}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err = s.Next(ctx)
		var problem *feed.Error
		if !errors.As(err, &problem) || problem.Kind != feed.Ahead {
			t.Fatalf("got %v", err)
		}
	})
}

// TestNearStreamLeaderless checks that a replica without a leader returns no bookmarks, and that
// the stream leaves it.
func TestNearStreamLeaderless(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 3)
		c.fill(c.nodes[0], 0, 3)
		_, follower := c.leads(0)
		if err := follower.replica("default", 0).WaitApplied(t.Context(), c.applied(0).Index-1); err != nil {
			t.Fatal(err)
		}
		s, err := follower.feeds.Source.Open(t.Context(), "default", 0, changefeed.Place{From: "latest"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if item, err := s.Next(t.Context()); err != nil || item.Event != nil {
			t.Fatalf("got %+v, %v", item, err)
		}
		for _, n := range c.nodes {
			if n != follower {
				n.end(t)
			}
		}
		near := s.(localStream)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for near.Local() {
			if item, err := s.Next(ctx); err != nil {
				break // there is no other node
			} else if item.Event != nil {
				t.Fatalf("got %+v", item)
			}
		}
		if near.Local() {
			t.Fatal("a replica without a leader is still read")
		}
	})
}

// TestNearStreamBookmarks checks that an idle partition returns a bookmark about every second, and
// one immediately after an entry that is no event. A stream can continue after a bookmark.
func TestNearStreamBookmarks(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 1)
		n := c.nodes[0]
		c.fill(n, 0, 5)
		last := c.applied(0)
		open := func(at changefeed.Place) changefeed.Stream {
			t.Helper()
			s, err := n.feeds.Source.Open(t.Context(), "default", 0, at)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })
			return s
		}
		s := open(changefeed.Place{From: "latest"})
		item, err := s.Next(t.Context())
		if err != nil || item.Event != nil || item.Position.Compare(last) < 0 || item.Stamp.Position != last || time.Since(time.Unix(0, item.Time)) > time.Minute {
			t.Fatalf("at the end: %+v, %v", item, err)
		}
		at, chain := item.Position, item.Stamp.Chain
		if item, err = s.Next(t.Context()); err != nil || item.Event != nil || item.Position != at {
			t.Fatalf("still at the end: %+v, %v", item, err)
		}
		if err := n.feeds.Source.Hold(t.Context(), "default", 0, "somebody", last); err != nil {
			t.Fatal(err)
		}
		if item, err = s.Next(t.Context()); err != nil || item.Event != nil || item.Position.Compare(at) <= 0 || item.Position.Term == 0 {
			t.Fatalf("after an entry that is no event: %+v, %v", item, err)
		}
		c.fill(n, 5, 7)
		if st := next(t, s); st.Prev != last {
			t.Fatalf("%s follows %s, not %s", st.Position, st.Prev, last)
		}
		if st := next(t, open(changefeed.Place{After: at, Chain: chain, ChainKnown: true})); st.Prev != last {
			t.Fatalf("after a bookmark comes %s, after %s, not %s", st.Position, st.Prev, last)
		}
		_, err = open(changefeed.Place{After: last, Chain: event.Chain{1}, ChainKnown: true}).Next(t.Context())
		var problem *feed.Error
		if !errors.As(err, &problem) || problem.Kind != feed.Mismatch {
			t.Fatalf("another history: %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		s = open(changefeed.Place{From: "latest"})
		if _, err := s.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Next(ctx); !errors.Is(err, context.Canceled) {
			t.Fatalf("a stream that is to end: %v", err)
		}
	})
}

// TestHeadAndHold checks that every node can make the log keep events for a consumer, and can tell
// the log's extent.
func TestHeadAndHold(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 2, 0)
		c.fill(c.nodes[0], 0, 20)
		last := c.applied(0)
		leader, follower := c.leads(0)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		for _, n := range c.nodes {
			if err := n.feeds.Source.Hold(ctx, "default", 0, "f/"+n.grpc, event.Position{Term: last.Term, Index: last.Index - 3}); err != nil {
				t.Fatal(err)
			}
		}
		at := leader.replica("default", 0).Applied()
		if err := follower.replica("default", 0).WaitApplied(ctx, at-1); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.nodes {
			h, err := n.feeds.Source.Head(ctx, "default", 0)
			if err != nil || h.Applied.Index < last.Index || h.BytesPerEntry <= 0 || len(h.Headroom) != 3 {
				t.Fatalf("got %+v, %v", h, err)
			}
			for id, left := range h.Headroom {
				if left <= 0 {
					t.Errorf("%s has %d bytes left", id, left)
				}
			}
		}
		for _, n := range c.nodes {
			if err := n.feeds.Source.Hold(ctx, "default", 0, "f/"+n.grpc, event.Position{}); err != nil {
				t.Fatal(err)
			}
		}
		if h, err := leader.feeds.Source.Head(ctx, "default", 0); err != nil || len(h.Headroom) != 0 {
			t.Fatalf("still held: %+v, %v", h, err)
		}
		delays := map[*testNode]time.Duration{}
		for _, n := range c.nodes {
			delays[n] = n.feeds.Source.Preference("default", 0)
		}
		if delays[follower] != 0 || delays[leader] != feeds.LeaderDelay {
			t.Fatalf("delays %v", delays)
		}
		for n, d := range delays {
			if n != leader && n != follower && d != feeds.NoReplicaDelay {
				t.Fatalf("a node without a replica waits %s", d)
			}
		}
		if n, err := leader.feeds.Source.Partitions(ctx, "default"); n != 1 || err != nil {
			t.Fatalf("%d partitions, %v", n, err)
		}
		if _, err := leader.feeds.Source.Partitions(ctx, "none"); !errors.Is(err, feed.ErrUnknown) {
			t.Fatalf("got %v, want %v", err, feed.ErrUnknown)
		}
	})
}

// TestChangefeedShown checks that the partitions that a node runs are in its metrics, in INFO and
// in /stats.
func TestChangefeedShown(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 2, 1, 0)
		n := c.nodes[0]
		if _, err := c.admin(n).Create(t.Context(), spec("f")); err != nil {
			t.Fatal(err)
		}
		c.fill(n, 0, 20)
		for p := range uint32(2) {
			c.sink.until(t, "at the end", p, caughtUp(c.applied(p)))
		}
		metrics := get(t, n, "/metrics")
		for _, want := range []string{
			`zankv_changefeed_checkpoint_index{changefeed="f",partition="default-1"}`, `zankv_changefeed_state{changefeed="f",partition="default-0",state="normal"} 1`,
			`zankv_changefeed_events_total{changefeed="f",partition="default-0"}`, `zankv_changefeed_time_seconds_total{changefeed="f",in="sink",partition="default-0"}`,
			`zankv_changefeed_sink_seconds_count{changefeed="f",partition="default-0"}`, `zankv_changefeed_memory_bytes 8.388608e+06`,
			`zankv_changefeed_partitions{changefeed="f",state="normal"} 2`, `zankv_changefeed_partitions_unowned{changefeed="f"} 0`,
		} {
			if !strings.Contains(metrics, want) {
				t.Errorf("metrics lack %s:\n%s", want, lines(metrics, "zankv_changefeed_"))
			}
		}
		info := ask(t, n, "INFO", "cdc")
		if !strings.HasPrefix(info, "# CDC\r\n") || !strings.Contains(info, "changefeed_f_default-1:state=normal,position=") || !strings.Contains(info, "changefeed_partitions_run:2") {
			t.Errorf("INFO says\n%s", info)
		}
		if stats := get(t, n, "/stats"); !strings.Contains(stats, `"changefeed": "f"`) || !strings.Contains(stats, `"time_shares"`) {
			t.Errorf("stats say\n%s", stats)
		}
	})
}
