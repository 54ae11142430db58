// Package kafkabench compares the speed of the Kafka sink with the producer of franz-go, a client
// that is known to be fast. Both append records with the same keys, values, times and headers,
// wait for all acknowledgements, and use the same compression.
package kafkabench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cdc/message"
)

// Options are the parameters of a measurement.
type Options struct {
	Broker string // host:port
	// Prefix begins the names of the two topics that are created, with one partition each.
	Prefix      string
	Compression kafka.Compression
	Messages    int // in all
	ValueBytes  int
	Seed        uint64
}

// Rate is the result of one side.
type Rate struct {
	Messages int
	Bytes    int // of keys and values
	Took     time.Duration
}

// PerSecond returns messages a second, and MBPerSecond 10^6 bytes of keys and values a second.
func (r Rate) PerSecond() float64   { return float64(r.Messages) / r.Took.Seconds() }
func (r Rate) MBPerSecond() float64 { return float64(r.Bytes) / 1e6 / r.Took.Seconds() }

// Result has the rates of both sides.
type Result struct{ Sink, Bare Rate }

const (
	// bytesPerCall is how many bytes of messages the sink gets with one call.
	bytesPerCall = 512 << 10
	budget       = 64 << 20
)

// Run measures both sides one after the other, each with a new topic.
func Run(ctx context.Context, o Options) (Result, error) {
	messages := Generate(o)
	var r Result
	var err error
	records := make([]*Record, len(messages))
	for i := range messages {
		records[i] = plain(&messages[i])
	}
	if r.Bare, err = Bare(ctx, o.Broker, o.Prefix+"-bare", 1, o.Compression, records); err != nil {
		return r, fmt.Errorf("franz-go's producer: %w", err)
	}
	if r.Sink, err = Sink(ctx, o, messages); err != nil {
		return r, fmt.Errorf("the sink: %w", err)
	}
	return r, nil
}

// Generate returns the messages. They are lines of JSON that compress about as well as real
// changes.
func Generate(o Options) []message.Message {
	random := rand.New(rand.NewPCG(o.Seed, 1))
	messages := make([]message.Message, o.Messages)
	now := time.Now().UnixNano()
	for i := range messages {
		key := fmt.Sprintf("users:%d", random.Uint32())
		messages[i] = message.Message{Kind: message.Change, Key: []byte(key), Value: line(random, i, key, o.ValueBytes),
			Position: event.Position{Term: 2, Index: uint64(i + 1)}, Of: 1, Time: now + int64(i)*1000}
	}
	return messages
}

// line returns a line as long as that of a change with a value of n bytes.
func line(random *rand.Rand, i int, key string, n int) []byte {
	value := make([]byte, 0, n+12)
	for len(value) < n {
		value = strconv.AppendUint(value, random.Uint64(), 36)
	}
	return fmt.Appendf(nil, `{"cluster":"dc-a","namespace":"default","partition":0,"position":"2-%d","seq":0,"of":1,"prev_position":"2-%d",`+
		`"ts":"2026-11-21T10:00:00.%09dZ","op":"set","type":"string","table":"users","key":"%s","value":"%s","version":"1795255200%09d@dc-a",`+
		`"prev":"1795255100%09d@dc-a","group":0,"command":"set","chain":"%016x%016x%016x%016x"}`,
		i+1, i, i, key, value[:n], i, i, random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64())
}

// calls splits messages into the batches for single calls.
func calls(messages []message.Message) [][]message.Message {
	var all [][]message.Message
	begin, size := 0, 0
	for i := range messages {
		size += len(messages[i].Key) + len(messages[i].Value)
		if size >= bytesPerCall {
			all = append(all, messages[begin:i+1])
			begin, size = i+1, 0
		}
	}
	return append(all, messages[begin:])
}

func rate(messages []message.Message, took time.Duration) Rate {
	r := Rate{Messages: len(messages), Took: took}
	for i := range messages {
		r.Bytes += len(messages[i].Key) + len(messages[i].Value)
	}
	return r
}

// Sink appends messages through the sink.
func Sink(ctx context.Context, o Options, messages []message.Message) (Rate, error) {
	c, err := kafka.ParseURI(fmt.Sprintf("kafka://%s/%s-sink?compression=%s", o.Broker, o.Prefix, o.Compression))
	if err != nil {
		return Rate{}, err
	}
	s, err := kafka.New(c, nil)
	if err != nil {
		return Rate{}, err
	}
	defer s.Close()
	spec := &changefeed.Spec{ID: "bench", Namespace: "default", Format: changefeed.JSON}
	a, _, err := s.Appender(ctx, changefeed.Target{Spec: spec, Cluster: "dc-a", Partitions: 1, Epoch: 1,
		Budget: changefeed.NewBudget(budget), Meter: &changefeed.Meter{}})
	if err != nil {
		return Rate{}, err
	}
	defer a.Close()
	began := time.Now()
	for _, call := range calls(messages) {
		if err := a.Append(ctx, &message.Batch{Messages: call}); err != nil {
			return Rate{}, err
		}
	}
	return rate(messages, time.Since(began)), nil
}

// plain returns the record that the sink writes for a message.
func plain(m *message.Message) *Record {
	text := func(name, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: name, Value: []byte(value)} }
	return &Record{Key: m.Key, Value: m.Value, Timestamp: time.Unix(0, m.Time), Headers: []kgo.RecordHeader{
		text(kafka.HeaderCluster, "dc-a"), text(kafka.HeaderNamespace, "default"), text(kafka.HeaderPartition, "0"),
		text(kafka.HeaderFormat, string(changefeed.JSON)), text(kafka.HeaderType, string(m.Kind)), text(kafka.HeaderPosition, m.Position.String()),
		text(kafka.HeaderSeq, strconv.Itoa(int(m.Seq))), text(kafka.HeaderOf, strconv.Itoa(int(m.Of)))}}
}
