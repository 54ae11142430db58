package kafka

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/metadata"
)

const (
	firstLeader = "scripted:1"
	nextLeader  = "scripted:2"
	bystander   = "scripted:3"
)

// threeBrokers is a scripted cluster. After an election, firstLeader goes on calling itself the leader.
type threeBrokers struct{ silent, elected atomic.Bool }

// mutedConn drops what is written to it while muted is set.
type mutedConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c mutedConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return io.Discard.Write(b)
	}
	return c.Conn.Write(b)
}

// stream returns a stream of the cluster. Its first leader answers writes with the codes.
func (b *threeBrokers) stream(codes ...kafkago.Error) *stream {
	scripts := map[string]*script{}
	for _, addr := range []string{firstLeader, nextLeader, bystander} {
		scripts[addr] = &script{codes: codes, describe: func(m *metadata.Response) {
			m.Brokers = append(m.Brokers, metadata.ResponseBroker{NodeID: 2, Host: "scripted", Port: 2},
				metadata.ResponseBroker{NodeID: 3, Host: "scripted", Port: 3})
			if b.elected.Load() && addr != firstLeader {
				m.Topics[0].Partitions[0] = metadata.ResponsePartition{LeaderID: 2, LeaderEpoch: 1}
			}
		}}
	}
	s := scripts[firstLeader].stream()
	s.sink.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := scripts[addr].dial(ctx, network, addr)
		if addr == bystander {
			c = mutedConn{c, &b.silent}
		}
		return c, err
	}
	return s
}

func TestSilentBystander(t *testing.T) {
	for name, c := range map[string]struct {
		codes       []kafkago.Error
		pause, most time.Duration
	}{
		"busy":     {[]kafkago.Error{0}, 100 * time.Millisecond, 0},
		"idle":     {[]kafkago.Error{0}, 5 * time.Minute, lookUpWait},
		"repeated": {repeatedWrites(300), time.Second, lookUpWait + 2*firstPause},
	} {
		synctest.Test(t, func(t *testing.T) {
			var brokers threeBrokers
			s := brokers.stream(c.codes...)
			defer s.sink.Close()
			reader := batchReader{cluster: s.sink.cluster, topic: s.topic, vet: refuseMissing}
			write := func() error { return s.Append(t.Context(), batch(changes(1, 2)...)) }
			read := func() error { _, err := reader.batch(t.Context()); return err }
			succeeds(t, write())
			brokers.silent.Store(true)
			for range 300 {
				for who, do := range map[string]func() error{"write": write, "read": read} {
					s.renewed = time.Now().Add(c.pause)
					time.Sleep(c.pause)
					began := time.Now()
					if err := do(); err != nil || time.Since(began) > c.most {
						t.Fatalf("%s: a %s took %v: %v", name, who, time.Since(began), err)
					}
				}
			}
		})
	}
}

// repeatedWrites returns the codes of a broker that refuses each of n+1 writes once.
func repeatedWrites(n int) (codes []kafkago.Error) {
	for range n + 1 {
		codes = append(codes, kafkago.NotEnoughReplicas, 0)
	}
	return codes
}

// A reader's requests succeed at the old leader, and a writer's get no answer there.
func TestCutOffLeaderIsLeft(t *testing.T) {
	for round := range 200 { // a lookup goes to a random broker
		writer, silent := round%2 == 0, round%4 < 2
		synctest.Test(t, func(t *testing.T) {
			var brokers threeBrokers
			s := brokers.stream(0)
			defer s.sink.Close()
			call := leaderCall{cluster: s.sink.cluster, place: place{topic: s.topic}, trust: readersTrust}
			if writer {
				call.trust = writersTrust
			}
			var at string
			request := func() {
				time.Sleep(100 * time.Millisecond)
				succeeds(t, call.run(t.Context(), func(ctx context.Context, to leader) error {
					if at = to.addr; writer && at == firstLeader && brokers.elected.Load() {
						<-ctx.Done()
					}
					return ctx.Err()
				}))
			}
			for range 50 + round/4 {
				request()
			}
			brokers.silent.Store(silent)
			brokers.elected.Store(true)
			most := 4 * time.Second
			if silent {
				most = 10 * time.Second
			}
			for began := time.Now(); at != nextLeader; {
				if request(); time.Since(began) > most {
					t.Fatalf("writer %t, silent bystander %t: at %s after %v", writer, silent, at, time.Since(began))
				}
			}
		})
	}
}
