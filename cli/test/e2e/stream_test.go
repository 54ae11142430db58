package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// streamLines returns the entries of an event stream as zankv-cdc tail would print them. It also
// checks the entries' ids.
func streamLines(t *testing.T, entries []redis.XMessage) (lines []string) {
	t.Helper()
	for _, e := range entries {
		for i := range len(e.Values) {
			line, ok := e.Values[fmt.Sprint(i)].(string)
			if !ok || !strings.Contains(line, fmt.Sprintf(`"position":"%s","seq":%d,"of":%d,`, e.ID, i, len(e.Values))) {
				t.Fatalf("entry %s, mutation %d of %d: %q", e.ID, i, len(e.Values), line)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// consumer reads an event stream as an application does: it remembers the last id and asks any node
// that answers.
type consumer struct {
	clients []*redis.Client
	at      int
	key     string
	last    string
	entries []redis.XMessage
}

// until reads until an entry contains a text.
func (r *consumer) until(ctx context.Context, text string) error {
	for ctx.Err() == nil {
		streams, err := r.clients[r.at%len(r.clients)].XRead(ctx, &redis.XReadArgs{Streams: []string{r.key, r.last}, Count: 7, Block: 300 * time.Millisecond}).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil { // the node is down; the other nodes have the same ids
			if strings.HasPrefix(err.Error(), "ERR") || strings.HasPrefix(err.Error(), "COMPACTED") {
				return err
			}
			r.at++
			continue
		}
		for _, e := range streams[0].Messages {
			r.entries, r.last = append(r.entries, e), e.ID
			if strings.Contains(fmt.Sprint(e.Values), text) {
				return nil
			}
		}
	}
	return fmt.Errorf("no entry mentions %s after %d, the last one %s: %w", text, len(r.entries), r.last, ctx.Err())
}

// TestXReadAcrossLeaderChanges checks that any Redis client can read the feed with XREAD, while
// nodes are killed and leaders change. Each transaction is one entry, and the lines are byte for
// byte those of zankv-cdc tail.
func TestXReadAcrossLeaderChanges(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3})
	reading := &consumer{key: "__cdc__:default:0", last: "0"}
	for _, n := range c.Nodes {
		reading.clients = append(reading.clients, plain(t, n.Bound("default")))
	}
	for round := range 3 {
		leader, err := c.Leader(bounded(t), 0)
		must(t, "leader", err)
		down := c.Nodes[leader]
		down.Kill()
		client := plain(t, c.Nodes[(leader+1)%3].Bound("default"))
		for i := range 20 {
			testkit.Await(t, "a write with node "+down.Name+" down", func() error {
				pipe := client.TxPipeline()
				pipe.Set(t.Context(), fmt.Sprintf("k:%d:%d", round, i), "v\xff\r\n", 0)
				pipe.HSet(t.Context(), "h", fmt.Sprint(i), round, "twice", i)
				_, err := pipe.Exec(t.Context())
				return err
			})
		}
		marker := fmt.Sprintf("marker:%d", round)
		testkit.Await(t, "SET", func() error { return client.Set(t.Context(), marker, "v", 0).Err() })
		must(t, "XREAD", reading.until(bounded(t), marker))
		must(t, "start", down.Start())
		must(t, "ready", c.Ready(bounded(t), down))
	}
	tail := succeeds(t, built.CDC, tailArgs(c, "default", 0, "--from", "earliest")...)
	if got := strings.Join(streamLines(t, reading.entries), "\n") + "\n"; got != tail {
		t.Errorf("XREAD gave %d lines, zankv-cdc tail %d:\n%s\n%s", strings.Count(got, "\n"), strings.Count(tail, "\n"), got, tail)
	}
	for i, n := range c.Nodes {
		// A node that was just started may still be behind.
		testkit.Await(t, fmt.Sprintf("XRANGE on node %d gives every line", i), func() error {
			entries, err := plain(t, n.Bound("default")).XRange(t.Context(), reading.key, "-", "+").Result()
			if err != nil {
				return err
			}
			got := strings.Join(streamLines(t, entries), "\n") + "\n"
			if len(entries) > 0 && !strings.HasPrefix(tail, got) {
				t.Fatalf("XRANGE on node %d gave other lines than zankv-cdc tail:\n%s\n%s", i, got, tail)
			}
			if got != tail {
				return fmt.Errorf("%d lines of %d", strings.Count(got, "\n"), strings.Count(tail, "\n"))
			}
			return nil
		})
	}
}

// TestStreamsOfOtherNodes checks that a node without a replica of a partition also serves its
// events, and that new events wake a blocked XREAD there.
func TestStreamsOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	const ns = nsStream
	namespace(t, c, ns, "--partitions", "3", "--replicas", "1")
	writer := plain(t, c.Nodes[0].Bound(ns))
	for i := range 60 {
		must(t, "SET", writer.Set(t.Context(), fmt.Sprint("k", i), i, 0).Err())
	}
	ctx := bounded(t)
	for p := range 3 {
		key := fmt.Sprintf("__cdc__:%s:%d", ns, p)
		want := strings.Split(strings.TrimSpace(succeeds(t, built.CDC, tailArgs(c, ns, p, "--from", "earliest")...)), "\n")
		for i, n := range c.Nodes {
			client := plain(t, n.Bound(ns))
			all, err := client.XRange(ctx, key, "-", "+").Result()
			must(t, "XRANGE", err)
			if got := streamLines(t, all); strings.Join(got, "\n") != strings.Join(want, "\n") {
				t.Fatalf("partition %d on node %d: %d lines, want %d", p, i, len(got), len(want))
			}
			middle := len(all) / 2
			for _, ask := range []struct{ from, to string }{{all[middle].ID, "+"}, {"(" + all[middle-1].ID, "+"}, {"-", all[middle].ID}, {"-", "(" + all[middle].ID}} {
				part, err := client.XRange(ctx, key, ask.from, ask.to).Result()
				must(t, "XRANGE", err)
				wanted := all[middle:]
				if ask.from == "-" {
					wanted = all[:middle+1]
					if ask.to[0] == '(' {
						wanted = all[:middle]
					}
				}
				if fmt.Sprint(part) != fmt.Sprint(wanted) {
					t.Errorf("partition %d on node %d, %v: %d entries, want %d", p, i, ask, len(part), len(wanted))
				}
			}
			after, err := client.XRead(ctx, &redis.XReadArgs{Streams: []string{key, all[middle].ID}, Count: 3, Block: -1}).Result()
			if err != nil || fmt.Sprint(after[0].Messages) != fmt.Sprint(all[middle+1:min(middle+4, len(all))]) {
				t.Errorf("partition %d on node %d: XREAD after %s: %v, %v", p, i, all[middle].ID, after, err)
			}
			last := all[len(all)-1].ID
			if r, err := client.XRead(ctx, &redis.XReadArgs{Streams: []string{key, last}, Block: 10 * time.Millisecond}).Result(); !errors.Is(err, redis.Nil) {
				t.Errorf("partition %d on node %d: at the end: %v, %v", p, i, r, err)
			}
		}
	}
	for i, n := range c.Nodes {
		client := plain(t, n.Bound(ns))
		woken := make(chan error, 1)
		go func() {
			// Use ids instead of $, so that writes made before XREAD blocks count too.
			var args []string
			for p := range 3 {
				args = append(args, fmt.Sprintf("__cdc__:%s:%d", ns, p))
			}
			for p := range 3 {
				tail, err := client.XRange(ctx, args[p], "-", "+").Result()
				if err != nil || len(tail) == 0 {
					woken <- fmt.Errorf("XRANGE: %d entries, %w", len(tail), err)
					return
				}
				args = append(args, tail[len(tail)-1].ID)
			}
			woken <- nil
			streams, err := client.XRead(ctx, &redis.XReadArgs{Streams: args, Block: 0}).Result()
			if err == nil && !strings.Contains(fmt.Sprint(streams), fmt.Sprintf("wake%d", i)) {
				err = fmt.Errorf("woken by %v", streams)
			}
			woken <- err
		}()
		must(t, "XRANGE", <-woken)
		must(t, "SET", writer.Set(t.Context(), fmt.Sprintf("wake%d", i), "v", 0).Err())
		must(t, fmt.Sprintf("XREAD BLOCK 0 on node %d", i), <-woken)
	}
}

// xreadCompacted checks that reading from the compacted position first returns an error that names
// the oldest remaining one, and never leaves a gap.
func xreadCompacted(t *testing.T, client *redis.Client, first string) {
	const key = "__cdc__:default:0"
	oldest, err := client.XRangeN(bounded(t), key, "-", "+", 1).Result()
	must(t, "XRANGE", err)
	before := changes(t, fmt.Sprint(oldest[0].Values["0"]))[0].Previous
	for what, err := range map[string]error{
		"XREAD":  client.XRead(bounded(t), &redis.XReadArgs{Streams: []string{key, first}, Block: -1}).Err(),
		"XRANGE": client.XRange(bounded(t), key, first, "+").Err(),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), "COMPACTED ") || !strings.Contains(err.Error(), first) || !strings.Contains(err.Error(), before) {
			t.Errorf("%s from %s: %v; want an error that names %s", what, first, err, before)
		}
	}
	if after, err := client.XReadStreams(bounded(t), key, before).Result(); err != nil || after[0].Messages[0].ID != oldest[0].ID {
		t.Errorf("XREAD after %s, which the error names: %v", before, err)
	}
}
