package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func rawClient(t *testing.T, b *broker, topic, query string) *RawClient {
	t.Helper()
	c, err := NewRawClient(b.uri(topic, query))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// allOf needs everything of the client's topic.
func allOf(c *RawClient, partitions uint32) RawNeeds {
	return RawNeeds{Topic: c.Topic(), Partitions: partitions, Create: true, Read: true, Write: true}
}

func rawTopic(t *testing.T, c *RawClient, need RawNeeds) *RawTopic {
	t.Helper()
	topic, err := c.Open(within(t, testkit.Patience), need)
	if err != nil {
		t.Fatal(err)
	}
	return topic
}

// numbered returns records whose values begin with the offsets that they are to get.
func numbered(from, to int64, padding string) (records []RawRecord) {
	for n := from; n < to; n++ {
		records = append(records, RawRecord{Value: fmt.Appendf(nil, "%d:%s", n, padding)})
	}
	return records
}

func writeNumbered(ctx context.Context, topic *RawTopic, partition uint32, from, to int64, padding string) error {
	w, err := topic.Writer(ctx, partition)
	if err != nil {
		return err
	}
	offset, err := w.Append(ctx, numbered(from, to, padding)...)
	if err == nil && offset != from {
		err = fmt.Errorf("record %d got offset %d", from, offset)
	}
	return err
}

func readNumbered(ctx context.Context, r *RawReader, from, to int64, padding string) error {
	for i, want := range numbered(from, to, padding) {
		got, err := r.Next(ctx, testkit.Patience)
		if err != nil {
			return err
		}
		if got == nil || got.Offset != from+int64(i) || string(got.Value) != string(want.Value) {
			return fmt.Errorf("got %.40v, want %.40q", got, want.Value)
		}
	}
	return nil
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// failsWith checks an error's kind, and that its text is one line with the given words.
func failsWith(t *testing.T, err, kind error, words ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want %q", words)
	}
	t.Log(err)
	for _, k := range []error{ErrNoTopic, ErrOutOfRange, ErrRefused} {
		if errors.Is(err, k) != (k == kind) {
			t.Errorf("%v: want the kind %v", err, kind)
		}
	}
	for _, w := range append(words, trouble(t, err).Action) {
		if w == "" || !strings.Contains(err.Error(), w) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: want one line with %q", err, w)
		}
	}
}

func TestRawRecords(t *testing.T) {
	for _, compression := range []string{"none", "zstd"} {
		ctx := within(t, testkit.Patience)
		c := rawClient(t, shared(t), topicOf(t), "topic-config.max.message.bytes=5000&compression="+compression)
		topic := rawTopic(t, c, allOf(c, 2))
		succeeds(t, writeNumbered(ctx, topic, 1, 0, 500, "several record batches"))
		largest := randomValue(topic.MaxBytes() - len("500:"))
		succeeds(t, writeNumbered(ctx, topic, 1, 500, 502, largest))
		failsWith(t, writeNumbered(ctx, topic, 1, 502, 503, largest+"x"), ErrRefused, "max.message.bytes")
		if has, err := topic.Range(ctx, 1); err != nil || has != (Range{0, 502}) {
			t.Fatalf("the partition has %v, %v", has, err)
		}

		r := topic.Reader(1, 7, 100) // within a batch, and less than a batch at a time
		succeeds(t, readNumbered(ctx, r, 7, 500, "several record batches"))
		succeeds(t, readNumbered(ctx, r, 500, 502, largest))
		if got, err := r.Next(ctx, time.Millisecond); got != nil || err != nil || r.End() != 502 {
			t.Fatalf("at the end, which is %d: %v, %v", r.End(), got, err)
		}
		strange(t, topic.name)
		succeeds(t, writeNumbered(ctx, topic, 1, 502, 503, "late"))
		succeeds(t, readNumbered(ctx, r, 502, 503, "late"))
		r.Close()

		var seen []string
		visit := func(r *RawRecord) error { seen = append(seen, string(r.Value[:4])); return nil }
		succeeds(t, topic.Scan(ctx, 0, -5, 1, visit))
		succeeds(t, topic.Scan(ctx, 1, 497, 499, visit))
		if got := strings.Join(seen, " "); got != "a st 497: 498:" {
			t.Errorf("scanned %q", got)
		}
		_, err := topic.Reader(1, 504, 0).Next(ctx, testkit.Patience)
		failsWith(t, err, ErrOutOfRange, "offset 504")
	}
}

func TestRawExpiredRecords(t *testing.T) {
	ctx, c := within(t, testkit.Patience), rawClient(t, shared(t), topicOf(t), "")
	need := allOf(c, 1)
	need.Settings = map[string]string{"retention.ms": "1"}
	topic := rawTopic(t, c, need)
	succeeds(t, writeNumbered(ctx, topic, 0, 0, 3, ""))
	testkit.Eventually(t, "the records to expire", func() bool {
		has, err := topic.Range(ctx, 0)
		succeeds(t, err)
		return has.First == 3
	})
	_, err := topic.Reader(0, 1, 0).Next(ctx, testkit.Patience)
	failsWith(t, err, ErrOutOfRange, "retention.ms")
	succeeds(t, topic.Scan(ctx, 0, 0, 3, func(*RawRecord) error { return errors.New("an expired record") }))
}

// TestRawRecreatedTopic fills the new topic beyond the old offsets, so that only its id tells.
func TestRawRecreatedTopic(t *testing.T) {
	ctx, c := within(t, testkit.Patience), rawClient(t, shared(t), topicOf(t), "")
	read, written := rawTopic(t, c, allOf(c, 1)), rawTopic(t, c, allOf(c, 1))
	w, err := written.Writer(ctx, 0)
	succeeds(t, err)
	_, err = w.Append(ctx, numbered(0, 2, "old")...)
	succeeds(t, err)
	remake(t, shared(t), c.Topic())
	again := rawTopic(t, c, allOf(c, 1))
	if again.ID() == read.ID() {
		t.Errorf("both topics have the id %q", again.ID())
	}
	_, err = w.Append(ctx, numbered(2, 3, "old")...)
	failsWith(t, err, ErrNoTopic)
	w, err = again.Writer(ctx, 0)
	succeeds(t, err)
	_, err = w.Append(ctx, numbered(0, 5, "new")...)
	succeeds(t, err)
	testkit.Eventually(t, "the id to be due", func() bool { return time.Since(read.opened) > readersTrust })
	_, err = read.Reader(0, 2, 0).Next(ctx, testkit.Patience)
	failsWith(t, err, ErrNoTopic, "created again")
}

// TestRawManyPartitions has far more readers and writers than connections. Each reader asks for
// less than a record batch, which a broker grants only to the first partition of a request.
func TestRawManyPartitions(t *testing.T) {
	const partitions = 40
	ctx, c := within(t, testkit.Patience), rawClient(t, shared(t), topicOf(t), "compression=none")
	var dials atomic.Int64
	c.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	other := allOf(c, 2)
	other.Topic += "-other"
	topics := []*RawTopic{rawTopic(t, c, allOf(c, partitions)), rawTopic(t, c, other)}
	var all sync.WaitGroup
	waiting := make(chan struct{}) // closed when all readers wait
	run := func(do func() error) {
		all.Go(func() {
			if err := do(); err != nil {
				t.Error(err)
			}
		})
	}
	for _, topic := range topics {
		for p := range topic.Partitions() {
			padding := fmt.Sprint(topic.name, p, randomValue(300))
			for range 2 {
				r := topic.Reader(p, 0, 100)
				if got, err := r.Next(ctx, time.Millisecond); got != nil || err != nil {
					t.Fatalf("an empty partition: %v, %v", got, err)
				}
				run(func() error { return readNumbered(ctx, r, 0, 6, padding) })
			}
			run(func() error {
				<-waiting
				err := writeNumbered(ctx, topic, p, 0, 3, padding)
				return errors.Join(err, writeNumbered(ctx, topic, p, 3, 6, padding))
			})
		}
	}
	close(waiting)
	all.Wait()
	if n := dials.Load(); n > 24 {
		t.Errorf("%d connections", n)
	}
}

// TestRawMemoryOfReaders stops many readers within a compressed batch, as a slow target does.
func TestRawMemoryOfReaders(t *testing.T) {
	const readers, records = 50, 300
	ctx, c := within(t, testkit.Patience), rawClient(t, shared(t), topicOf(t), "compression=zstd")
	topic, padding := rawTopic(t, c, allOf(c, 1)), randomValue(1000)
	succeeds(t, writeNumbered(ctx, topic, 0, 0, records, padding))
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range readers {
		r := topic.Reader(0, 0, 0)
		defer r.Close()
		succeeds(t, readNumbered(ctx, r, 0, 1, padding))
	}
	if each := (heap() - before) / readers; each > 1<<20 {
		t.Errorf("a reader holds %d bytes for a batch of %d", each, records*len(padding))
	}
}

// lossy is a connection that breaks instead of delivering an answer.
type lossy struct {
	net.Conn
	lose *atomic.Int64
	// lost gets an element for each batch whose answer is lost. The connection breaks when it is full.
	lost chan struct{}
}

func (l *lossy) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "precious") && l.lose.Add(-1) >= 0 {
		defer func() { l.lost <- struct{}{} }()
	}
	return l.Conn.Write(b)
}

func (l *lossy) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if len(l.lost) == 0 {
		return n, err
	}
	for range cap(l.lost) {
		<-l.lost
	}
	return 0, io.EOF
}

func TestRawLostAnswers(t *testing.T) {
	ctx, c := within(t, testkit.Patience), rawClient(t, shared(t), topicOf(t), "compression=none")
	var lose atomic.Int64
	lose.Store(3)
	c.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return &lossy{Conn: conn, lose: &lose, lost: make(chan struct{}, 1)}, err
	}
	topic := rawTopic(t, c, allOf(c, 1))
	succeeds(t, writeNumbered(ctx, topic, 0, 0, 2, "precious"))
	if has, err := topic.Range(ctx, 0); err != nil || has.End != 2 || lose.Load() >= 0 {
		t.Errorf("with %d answers left to lose, the partition has %v, %v", lose.Load(), has, err)
	}
}

// rawAcross begins a writer and a reader. The returned function checks that they still work, after
// the caller has restarted the broker.
func rawAcross(t *testing.T, b *broker) func() {
	c := rawClient(t, b, topicOf(t)+"-raw", "")
	topic, ctx := rawTopic(t, c, allOf(c, 1)), within(t, 20*time.Minute)
	w, err := topic.Writer(ctx, 0)
	succeeds(t, err)
	r, next := topic.Reader(0, 0, 0), int64(0)
	step := func() {
		t.Helper()
		_, err := w.Append(ctx, numbered(next, next+3, "")...)
		succeeds(t, err)
		succeeds(t, readNumbered(ctx, r, next, next+3, ""))
		next += 3
		if got, err := r.Next(ctx, time.Millisecond); got != nil || err != nil { // leaves a poll at the broker
			t.Fatalf("at the end: %v, %v", got, err)
		}
	}
	step()
	return step
}
