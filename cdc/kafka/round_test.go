package kafka

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/message"
)

const roundTrip = 100 * time.Millisecond

// far returns a stream whose script is a round trip away.
func (sc *script) far(t *testing.T) *stream {
	network := memnet.New()
	here, there := network.Host(), network.Host()
	network.Delay(here, there, roundTrip/2)
	l, err := there.Listen("127.0.0.1:0")
	succeeds(t, err)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go sc.serve(c)
		}
	}()
	s := sc.stream()
	s.sink.cluster.dialer.network = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return here.Dial(ctx, l.Addr().String())
	}
	t.Cleanup(func() {
		s.sink.Close()
		l.Close()
		time.Sleep(roundTrip) // until the script sees the connections end
	})
	return s
}

// filling returns messages with values of this size.
func filling(from, to uint64, size int) (all []message.Message) {
	for i := from; i < to; i++ {
		all = append(all, change(i, fmt.Sprintf(`{"position":"2-%d","v":"%s"}`, i, strings.Repeat("precious", size/8))))
	}
	return all
}

func TestRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&script{codes: []kafkago.Error{0}}).far(t)
		appendTo(t, s, changes(1, 2)...)
		for _, c := range []struct {
			pause time.Duration
			trips int
		}{{0, 2}, {rememberedFor, 3}} { // after a pause, the first batch goes alone
			time.Sleep(c.pause)
			began := time.Now()
			appendTo(t, s, filling(2, 2+roundBatches, 6000)...)
			if took := time.Since(began); took != time.Duration(c.trips)*roundTrip {
				t.Errorf("after %v, a full round took %v", c.pause, took)
			}
		}
	})
}

// A round continues at the batch that the broker has refused, with the same sequence numbers.
func TestRefusalWithinARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const late = kafkago.OutOfOrderSequenceNumber
		sc := &script{codes: []kafkago.Error{0, 0, kafkago.NotEnoughReplicas, late, late, 0}}
		s := sc.far(t)
		appendTo(t, s, filling(1, 6, 6000)...)
		var got []uint32
		for _, request := range sc.produced {
			at := strings.Index(string(request), "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x02") // producer and epoch
			got = append(got, be.Uint32(request[at+10:]))
		}
		if want := []uint32{3, 4, 5, 6, 7, 5, 6, 7}; !slices.Equal(got, want) || s.producer.sequence != 8 {
			t.Errorf("sequence numbers %v and then %d, want %v", got, s.producer.sequence, want)
		}
	})
}

// loseAnswers makes a cluster lose the answers to whole rounds. It returns the number of batches still to lose.
func loseAnswers(cl *cluster) *atomic.Int64 {
	lose := new(atomic.Int64)
	cl.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return &lossy{Conn: conn, lose: lose, lost: make(chan struct{}, maxUnanswered)}, err
	}
	return lose
}

// A real broker recognizes the repeats of all batches of a round.
func TestLostAnswersOfARound(t *testing.T) {
	const size = batchTarget * 3 / 2
	b, topic, ctx := shared(t), topicOf(t), within(t, testkit.Patience)
	sink := newSink(t, b, topic, "compression=none")
	lose := loseAnswers(sink.cluster)
	s, _ := open(t, sink, 1)
	want := filling(1, 1+maxUnanswered, size)
	s.depth.deepUntil = time.Now().Add(time.Hour)
	lose.Store(2 * maxUnanswered)
	appendTo(t, s, want...)
	same(t, contents(t, b, topic, ""), want)

	c := rawClient(t, b, topic+"-raw", "compression=none")
	loseRaw, padding := loseAnswers(c.cluster), strings.Repeat("precious", size/8)
	raw := rawTopic(t, c, allOf(c, 1))
	w, err := raw.Writer(ctx, 0)
	succeeds(t, err)
	w.depth.deepUntil = time.Now().Add(time.Hour)
	loseRaw.Store(2 * maxUnanswered)
	_, err = w.Append(ctx, numbered(0, maxUnanswered, padding)...)
	succeeds(t, err)
	if has, err := raw.Range(ctx, 0); err != nil || has.End != maxUnanswered || lose.Load() >= 0 || loseRaw.Load() >= 0 {
		t.Errorf("the partition has %v, %v; %d and %d batches are left to lose", has, err, lose.Load(), loseRaw.Load())
	}
}
