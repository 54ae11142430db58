package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// feeder appends all messages batch by batch. After each failure it opens the stream again, as a
// worker does.
func feeder(ctx context.Context, s *Sink, all []message.Message, size int) error {
	for epoch := uint64(1); ; epoch++ {
		a, end, err := s.open(ctx, target(epoch))
		if err == nil {
			rest := all[end.last.Position.Index:]
			for len(rest) > 0 && err == nil {
				n := min(size, len(rest))
				err = a.Append(ctx, batch(rest[:n]...))
				rest = rest[n:]
			}
			if err == nil {
				return nil
			}
		}
		var e *changefeed.Error
		if !errors.As(err, &e) || e.Final || ctx.Err() != nil {
			return err
		}
	}
}

// TestBrokerKilled kills the broker with kill -9 during writes, several times.
//
//zankv:test release
func TestBrokerKilled(t *testing.T) {
	b := startBroker(t, "", "")
	topic := topicOf(t)
	s := newSink(t, b, topic, "compression=none")
	want := changes(1, 30_000)
	done := make(chan error, 1)
	ctx := within(t, 20*time.Minute) // Java starts twice in this time, and slowly on a busy machine
	rawGoesOn := rawAcross(t, b)
	go func() { done <- feeder(ctx, s, want, 10) }()
	for range 2 {
		reaches(t, b, topic, done)
		b.kill()
		if err := b.start(); err != nil {
			t.Fatal(err)
		}
		rawGoesOn()
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	same(t, contents(t, b, topic, ""), want)
}

// reaches waits until the topic has grown by some hundred records, or everything is written.
func reaches(t *testing.T, b *broker, topic string, done chan error) {
	t.Helper()
	ctx := within(t, testkit.Patience)
	c := batchReader{cluster: newSink(t, b, topic, "").cluster, topic: topic}
	var begin int64 = -1
	testkit.Eventually(t, "the topic to grow", func() bool {
		end, err := c.end(ctx)
		if begin < 0 && err == nil {
			begin = end
		}
		return err == nil && end > begin+500 || len(done) > 0
	})
}

// stopped stops the broker's process and waits until all its threads stand still. A running thread
// may still answer for a moment.
func stopped(t *testing.T, b *broker) {
	t.Helper()
	b.cmd.Process.Signal(syscall.SIGSTOP)
	tasks := fmt.Sprintf("/proc/%d/task", b.cmd.Process.Pid)
	testkit.Eventually(t, "the broker to stop", func() bool {
		threads, err := os.ReadDir(tasks)
		if err != nil {
			t.Fatal(err)
		}
		running := slices.ContainsFunc(threads, func(thread os.DirEntry) bool {
			stat, err := os.ReadFile(filepath.Join(tasks, thread.Name(), "stat"))
			// an unreadable one has ended
			return err == nil && !strings.Contains(string(stat), ") T ")
		})
		return !running
	})
}

// TestBrokerStopped checks that a broker that keeps its connections but doesn't answer counts as
// slow, and that writing continues afterwards.
func TestBrokerStopped(t *testing.T) {
	b := shared(t)
	defer b.cmd.Process.Signal(syscall.SIGCONT)
	topic := topicOf(t)
	s := newSink(t, b, topic, "")
	a, _ := open(t, s, 1)
	want := changes(1, 30)
	appendTo(t, a, want[:10]...)
	stopped(t, b)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := a.Append(ctx, batch(want[10:20]...))
	if e := trouble(t, err); e.Code != changefeed.CodeBrokerSlow || e.Final {
		t.Errorf("a broker that was stopped gives %+v", *e)
	}
	b.cmd.Process.Signal(syscall.SIGCONT)
	if err := feeder(within(t, testkit.Patience), s, want, 7); err != nil {
		t.Fatal(err)
	}
	same(t, contents(t, b, topic, ""), want)
}

func TestBrokerDown(t *testing.T) {
	s := newSink(t, &broker{addr: "127.0.0.1:1"}, "x", "")
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, _, err := s.open(ctx, target(1))
	if e := trouble(t, err); e.Code != changefeed.CodeBrokerDown || e.Final || !strings.Contains(e.Error(), "connection refused") {
		t.Errorf("no broker gives %+v", *e)
	}
}

// TestRepeatIsShown checks that the meter shows the error of a request for exactly as long as the
// request is repeated. The way to the broker fails, because a restart may take longer than patience.
func TestRepeatIsShown(t *testing.T) {
	s := newSink(t, shared(t), topicOf(t), "")
	var down atomic.Bool
	var conns []net.Conn
	s.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if down.Load() {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err == nil {
			conns = append(conns, c)
		}
		return c, err
	}
	a, _ := open(t, s, 1)
	want := changes(1, 3)
	appendTo(t, a, want[0])
	if e := a.meter.Trying.Load(); e != nil {
		t.Errorf("all is well, and the meter shows %v", e)
	}
	down.Store(true)
	for _, c := range conns {
		_ = c.(*net.TCPConn).CloseWrite() // the broker then closes its end
	}
	done := make(chan error, 1)
	ctx := within(t, testkit.Patience)
	go func() { done <- a.Append(ctx, batch(want[1])) }()
	var e *changefeed.Error
	testkit.Eventually(t, "an error in the meter", func() bool { e = a.meter.Trying.Load(); return e != nil })
	if e.Code != changefeed.CodeBrokerDown || e.Stage != changefeed.StageBroker {
		t.Errorf("the broker is down, and the meter shows %+v", *e)
	}
	down.Store(false)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if e := a.meter.Trying.Load(); e != nil {
		t.Errorf("all is well again, and the meter shows %v", e)
	}
}

func TestWrongPartitionCount(t *testing.T) {
	topic := topicOf(t)
	s := newSink(t, shared(t), topic, "")
	open(t, s, 1)
	other := target(1)
	other.Partitions = 3
	_, _, err := s.open(within(t, testkit.Patience), other)
	if e := trouble(t, err); e.Code != changefeed.CodeTopic || !e.Final || !strings.Contains(e.What, "1 partitions") {
		t.Errorf("a topic of another shape gives %+v", *e)
	}
}

func TestMissingTopic(t *testing.T) {
	s := newSink(t, shared(t), topicOf(t), "create=false")
	_, _, err := s.open(within(t, testkit.Patience), target(1))
	if e := trouble(t, err); e.Code != changefeed.CodeTopic || e.Final {
		t.Errorf("a missing topic gives %+v", *e)
	}
	s = newSink(t, shared(t), topicOf(t), "topic-config.cleanup.policy=nonsense")
	_, _, err = s.open(within(t, testkit.Patience), target(1))
	if e := trouble(t, err); e.Code != changefeed.CodeSinkConfig || !e.Final {
		t.Errorf("a wrong setting gives %+v", *e)
	}
}

// parts splits a value as a writer does.
func parts(m message.Message, size int) []message.Message {
	var all []message.Message
	whole := m.Value
	for at := 0; at < len(whole); at += size {
		p := m
		p.Value, p.Offset, p.Total = whole[at:min(at+size, len(whole))], uint64(at), uint64(len(whole))
		all = append(all, p)
	}
	return all
}

// randomValue returns a value that can't be compressed.
func randomValue(n int) string {
	r := rand.New(rand.NewPCG(7, 7))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return string(b)
}

// TestLargest writes messages that fill a record batch to its last byte, with every limit and
// compression.
//
//zankv:test system
func TestLargest(t *testing.T) {
	for _, limit := range []int{2000, 5000, 1048588, 3_000_000} {
		for c := CompressNone; c <= CompressZstd; c++ {
			t.Run(fmt.Sprintf("%d/%s", limit, c), func(t *testing.T) {
				topic := topicOf(t)
				s := newSink(t, shared(t), topic, fmt.Sprintf("compression=%s&topic-config.max.message.bytes=%d", c, limit))
				a, _ := open(t, s, 1)
				if a.limit != limit {
					t.Fatalf("the limit is %d, the topic's %d", a.limit, limit)
				}
				m := change(1, randomValue(2*limit))
				m.Chain[0], m.Prev = 9, change(7, "").Position
				want := parts(m, a.MaxBytes()-len(m.Key))
				appendTo(t, a, want...)
				got := contents(t, shared(t), topic, "")
				same(t, got, want)
				var whole bytes.Buffer
				for i := range got {
					whole.Write(got[i].Value)
					if got[i].Chain != m.Chain || got[i].Prev != m.Prev {
						t.Fatalf("part %d has chain %s after %s", i, got[i].Chain, got[i].Prev)
					}
				}
				if whole.String() != string(m.Value) {
					t.Fatal("the value was altered")
				}
				if _, last := open(t, s, 2); last.Offset != want[len(want)-1].Offset {
					t.Fatalf("the topic ends with the part at %d", last.Offset)
				}
			})
		}
	}
}

// TestLimitLowered lowers the topic's limit after a stream was opened. The next stream must ask for
// the limit again.
func TestLimitLowered(t *testing.T) {
	topic := topicOf(t)
	s := newSink(t, shared(t), topic, "compression=none")
	a, _ := open(t, s, 1)
	setTopic(t, topic, "max.message.bytes", "3000")
	err := a.Append(within(t, testkit.Patience), batch(change(1, strings.Repeat("x", 10_000))))
	if e := trouble(t, err); e.Code != changefeed.CodeMessageTooLarge || e.Final {
		t.Fatalf("a batch that is too large gives %+v", *e)
	}
	a, _ = open(t, s, 2)
	if a.limit != 3000 {
		t.Fatalf("the limit is %d then", a.limit)
	}
	want := parts(change(1, strings.Repeat("x", 10_000)), a.MaxBytes()-10)
	appendTo(t, a, want...)
	same(t, contents(t, shared(t), topic, ""), want)
	setTopic(t, topic, "max.message.bytes", "900000")
	if a, _ = open(t, s, 3); a.limit != 900_000 {
		t.Fatalf("the limit is %d after it was raised again", a.limit)
	}
}

func TestRawLimitLowered(t *testing.T) {
	c, ctx := rawClient(t, shared(t), topicOf(t), "compression=none"), within(t, testkit.Patience)
	topic := rawTopic(t, c, allOf(c, 1))
	setTopic(t, c.Topic(), "max.message.bytes", "5000")
	largest := func() error { return writeNumbered(ctx, topic, 0, 0, 1, strings.Repeat("x", topic.MaxBytes()-2)) }
	if err := largest(); err == nil || topic.MaxBytes() != 5000-batchHeader-varRecord {
		t.Fatalf("a record may have %d bytes after %v", topic.MaxBytes(), err)
	}
	if err := largest(); err != nil {
		t.Fatal(err)
	}
}

// setTopic changes a setting, and waits until it is in effect. A broker shows a change a moment before it
// obeys it, so a second change marks the end of the first.
func setTopic(t *testing.T, topic, name, value string) {
	t.Helper()
	alterTopic(t, topic, name, value)
	const marker = "flush.ms"
	unique, admin := fmt.Sprint(time.Now().UnixNano()), shared(t).admin()
	alterTopic(t, topic, marker, unique)
	request := &kafkago.DescribeConfigsRequest{Resources: []kafkago.DescribeConfigRequestResource{
		{ResourceType: kafkago.ResourceTypeTopic, ResourceName: topic, ConfigNames: []string{marker}}}}
	testkit.Eventually(t, "the new "+name, func() bool {
		r, err := admin.DescribeConfigs(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		return r.Resources[0].ConfigEntries[0].ConfigValue == unique
	})
}

func alterTopic(t *testing.T, topic, name, value string) {
	t.Helper()
	r, err := shared(t).admin().IncrementalAlterConfigs(within(t, testkit.Patience), &kafkago.IncrementalAlterConfigsRequest{
		Resources: []kafkago.IncrementalAlterConfigsRequestResource{{ResourceType: kafkago.ResourceTypeTopic, ResourceName: topic,
			Configs: []kafkago.IncrementalAlterConfigsRequestConfig{{Name: name, Value: value, ConfigOperation: kafkago.ConfigOperationSet}}}}})
	if err == nil {
		err = r.Resources[0].Error
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestForeign checks records of other writers in the topic.
func TestForeign(t *testing.T) {
	topic := topicOf(t)
	s := newSink(t, shared(t), topic, "")
	a, _ := open(t, s, 1)
	want := changes(1, 4)
	appendTo(t, a, want[:2]...)
	strange(t, topic)
	a, last := open(t, s, 2)
	same(t, []message.Message{last}, want[1:2])
	appendTo(t, a, want[2:]...)
	same(t, contents(t, shared(t), topic, ""), want)

	others(t, s)
	a, last = open(t, s, 4) // the refused owners did no harm
	same(t, []message.Message{last}, want[2:])
	appendTo(t, a, changes(4, 5)...)
}

// TestForeignOpened checks that an empty topic belongs to the first changefeed that opens it.
func TestForeignOpened(t *testing.T) {
	s := newSink(t, shared(t), topicOf(t), "")
	open(t, s, 1)
	others(t, s)
	open(t, s, 1)
	others(t, s)
}

// others opens streams of other changefeeds, which must be refused.
func others(t *testing.T, s *Sink) {
	t.Helper()
	for name, change := range map[string]func(*changefeed.Target){
		"another changefeed": func(g *changefeed.Target) { g.Spec.ID = "bills" },
		"another namespace":  func(g *changefeed.Target) { g.Spec.Namespace = "other" },
		"another cluster":    func(g *changefeed.Target) { g.Cluster = "dc-b" },
	} {
		other := target(3)
		change(&other)
		_, _, err := s.open(within(t, testkit.Patience), other)
		if e := trouble(t, err); e.Code != changefeed.CodeSinkDiverged || !e.Final {
			t.Errorf("%s: %+v", name, *e)
		}
	}
}

// strange writes a record that no changefeed wrote.
func strange(t *testing.T, topic string) {
	t.Helper()
	_, err := shared(t).admin().Produce(within(t, testkit.Patience), &kafkago.ProduceRequest{Topic: topic, RequiredAcks: kafkago.RequireAll,
		Records: kafkago.NewRecordReader(kafkago.Record{Value: kafkago.NewBytes([]byte("a stranger"))})})
	if err != nil {
		t.Fatal(err)
	}
}
