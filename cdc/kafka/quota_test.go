package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// countedConn adds the bytes that it reads to a counter.
type countedConn struct {
	net.Conn
	read *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

// The broker's window is 2 s, so it serves 600 kB at a time. Each kind of reader has to read 1.6 MB.
//
//zankv:test system
func TestReadQuota(t *testing.T) {
	const records, size, rate = 8, 200_000, 300_000
	b := startBroker(t, "", "quota.window.num=3\n")
	ctx, padding := within(t, 3*testkit.Patience), strings.Repeat("x", size)
	raw := rawClient(t, b, "raw", "compression=none")
	topic := rawTopic(t, raw, allOf(raw, 2))
	states := spreadOwner(t, b.uri("states.{table}", "compression=none"), 0, 1, nil)
	var want []message.Message
	feed, _ := open(t, newSink(t, b, "feed", "compression=none"), 1)
	for n := range int64(records) {
		succeeds(t, writeNumbered(ctx, topic, 0, n, n+1, padding))
		key := fmt.Sprint("a:", n)
		succeeds(t, states.Append(ctx, batch(state(key, fmt.Sprintf(`{"key":%q,"value":%q}`, key, padding)))))
		want = append(want, change(uint64(n)+1, padding))
		appendTo(t, feed, want[n])
	}
	succeeds(t, writeNumbered(ctx, topic, 1, 0, 1, randomValue(5*size)))
	b.setQuota(t, "consumer_byte_rate", rate)

	t.Run("a batch beyond the quota", func(t *testing.T) {
		testkit.Eventually(t, "the quota to be named", func() bool {
			r := topic.Reader(1, 0, 0)
			defer r.Close()
			_, err := r.Next(within(t, time.Second), testkit.Patience)
			return err != nil && trouble(t, err).Code == changefeed.CodeBrokerThrottled
		})
	})
	t.Run("raw", func(t *testing.T) {
		var read atomic.Int64
		c := rawClient(t, b, "raw", "")
		c.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return countedConn{conn, &read}, err
		}
		r, began := rawTopic(t, c, allOf(c, 2)).Reader(0, 0, 2*size-1000), time.Now()
		defer r.Close()
		succeeds(t, readNumbered(ctx, r, 0, records, padding))
		t.Logf("it has used %.2f of the quota", records*size/time.Since(began).Seconds()/rate)
		// Until the first delay, each fetch ends with most of a batch.
		if n := read.Load(); n > (records+3)*size {
			t.Errorf("%d bytes were fetched for %d", n, records*size)
		}
	})
	t.Run("topic", func(t *testing.T) { same(t, contents(t, b, "feed", ""), want) })
	t.Run("sweep", func(t *testing.T) {
		list, err := states.List(ctx)
		succeeds(t, err)
		n := 0
		_, err = list(ctx, func(*message.Message) error { n++; return nil })
		succeeds(t, err)
		if m := states.target.Meter; n != records || m.Throttled.Load() == 0 || m.Trying.Load() != nil {
			t.Errorf("%d records after delays of %d ns, and the meter shows %v", n, m.Throttled.Load(), m.Trying.Load())
		}
	})
	// Any answer may name a delay, for which the broker reads nothing from that connection.
	t.Run("other requests", func(t *testing.T) {
		b.setQuota(t, "request_percentage", 0.01)
		cl := newSink(t, b, "feed", "").cluster
		testkit.Eventually(t, "a delay in an answer", func() bool {
			_, err := cl.settings(ctx, "feed")
			succeeds(t, err)
			return time.Now().Before(cl.mu.idle[b.addr][0].mutedUntil)
		})
		_, err := cl.lookUp(ctx, "feed")
		succeeds(t, err)
	})
}

// A quota that lasts far beyond the patience ends no sweep, and shows in the meter. A tool gives up.
func TestLastingReadQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := &script{codes: []kafkago.Error{0}, fetchDelay: 20 * time.Second}
		s := sc.stream()
		defer s.sink.Close()
		done := make(chan error)
		go func() {
			_, err := s.scan(within(t, 10*time.Minute+time.Second), newTail(s.id), 0, 5)
			done <- err
		}()
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if e := s.meter.Trying.Load(); e == nil || !strings.Contains(e.Action, "consumer_byte_rate") ||
			sc.fetches != 31 {
			t.Errorf("after %d fetches, the meter shows %v", sc.fetches, e)
		}
		if (&RawClient{config: s.sink.config, cluster: s.sink.cluster}).Throttled() == nil {
			t.Error("a link wouldn't name the quota")
		}
		if err := <-done; !errors.Is(err, errReadQuota) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at its deadline, the scan gives %v", err)
		}
		_, err := (&Topic{name: "t", cluster: s.sink.cluster}).Reader(0, 0, 5).Next(t.Context())
		if e := trouble(t, err); e.Code != changefeed.CodeBrokerThrottled {
			t.Errorf("a tool gets %+v", e)
		}
	})
}
