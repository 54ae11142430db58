package partition

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

func TestWriteThenReadOnThreeReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		if got := c.do("set", "greeting", "hello"); got != "+OK\r\n" {
			t.Fatalf("set: %q", got)
		}
		if got := c.do("get", "greeting"); got != "$5\r\nhello\r\n" {
			t.Fatalf("get: %q", got)
		}
		read := request("get", "greeting")
		leader := c.leader()
		testkit.Eventually(t, "the leader reads under its lease", func() bool { return leader.replica.Read(read) })
		if got := string(read.Reply.Buf); got != "$5\r\nhello\r\n" {
			t.Fatalf("read: %q", got)
		}
		c.equal()
	})
}

// Later commands of a pipeline see the earlier ones, and one event answers them.
func TestLaneSeesItsOwnWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		var reqs []*command.Request
		for range 10 {
			reqs = append(reqs, request("incr", "n"), request("get", "n"))
		}
		m.submit(reqs...)
		for i := range 10 {
			if got, want := string(reqs[2*i].Reply.Buf), fmt.Sprintf(":%d\r\n", i+1); got != want {
				t.Errorf("incr %d: %q", i, got)
			}
			text := fmt.Sprint(i + 1)
			if got, want := string(reqs[2*i+1].Reply.Buf), fmt.Sprintf("$%d\r\n%s\r\n", len(text), text); got != want {
				t.Errorf("get %d: %q", i, got)
			}
		}
	})
}

// Partitions share the moments of their housekeeping, whenever they ask for the next one.
func TestHousekeepingTurns(t *testing.T) {
	const ms = time.Millisecond
	start := time.Unix(1795255200, 0)
	for _, test := range []struct {
		partition uint32
		now, next time.Duration
	}{
		{0, 0, 500 * ms}, {0, 1, 500 * ms}, {10, 499 * ms, 500 * ms},
		{3, 0, 150 * ms}, {13, 149 * ms, 150 * ms}, {3, 150 * ms, 650 * ms}, {9, 460 * ms, 950 * ms},
	} {
		if got := test.now + untilTick(test.partition, start.Add(test.now)); got != test.next {
			t.Errorf("partition %d at %v: next at %v, want %v", test.partition, test.now, got, test.next)
		}
	}
}

// equal compares the checksums of all members at one position. If another entry is applied
// meanwhile, it tries again at a later position.
func (c *cluster) equal() {
	c.t.Helper()
	var err error
	testkit.Eventually(c.t, "checksums of one position", func() bool {
		err = c.equalNow()
		return !errors.Is(err, ErrPast)
	})
	must(c.t, err)
}

func (c *cluster) equalNow() error {
	c.t.Helper()
	at := event.Position{}
	for _, m := range c.running() {
		if s, ok := m.replica.State(); ok && s.Applied.Compare(at) > 0 {
			at = s.Applied
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var sums []*sumAt
	for _, m := range c.running() { // all at once, before further entries reach them
		sums = append(sums, m.sum(ctx, at))
	}
	for _, s := range sums {
		<-s.done
	}
	want := ""
	for i, m := range c.running() {
		sum, err := sums[i].sum, sums[i].err
		if err != nil {
			return err
		}
		got := fmt.Sprintf("%d keys, %v", sum.Keys, sum.Total)
		if want == "" {
			want = got
		}
		if got != want {
			c.t.Errorf("node %d at %s: %s; others: %s", m.id, at, got, want)
		}
	}
	return nil
}
