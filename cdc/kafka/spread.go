package kafka

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"

	kafkago "github.com/segmentio/kafka-go"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

const (
	// spreadAtOnce bounds the requests of one Append that run at the same time.
	spreadAtOnce = 4
	// mostTopics bounds the topics of a changefeed with a topic for each table. Keys whose first
	// part is a number would make a topic for each key.
	mostTopics = 1000
)

// spread appends the records of one partition of a namespace to several partitions of a topic, or
// to several topics, as each record's key or table says. It has a stream for each of them. It is
// for records of state only: they may come again, as long as the last record of a key tells its
// state.
//
// So a new owner needs no end of the stream. It continues after the checkpoint, and writes each key
// that has changed since then. No earlier owner may write the key after that. DESIGN.md says why
// none can.
type spread struct {
	sink    *Sink
	target  changefeed.Target
	max     int
	auditor *auditor
	streams map[place]*stream
	// tableBytes has the results of TableBytes, and belongs to its caller.
	tableBytes map[string]int

	mu struct {
		sync.Mutex
		topics map[string]*shape
	}
}

// place is a partition of a topic.
type place struct {
	topic     string
	partition uint32
}

var (
	_ message.Appender     = (*spread)(nil)
	_ message.TableLimiter = (*spread)(nil)
)

// openSpread opens a partition whose records are spread. It writes nothing yet.
func (s *Sink) openSpread(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	a, store, err := s.newSpread(ctx, t)
	if err != nil {
		return nil, err
	}
	if t.Spec.Takeover != nil && t.Acknowledged.Position.IsZero() {
		if err := a.fenceAll(ctx); err != nil {
			return nil, err
		}
	}
	o := message.Options{Target: t, Appender: a, Tail: message.Tail{Expired: true, Store: store},
		BatchBytes: writerBatch(t.Spec), Linger: message.DefaultLinger, StateHeartbeats: s.config.HeartbeatTopic != ""}
	a.auditor.attach(&o)
	w, err := message.NewWriter(ctx, o)
	if err != nil {
		return nil, problem(err, "partition %d: continuing after its checkpoint", t.Partition)
	}
	return w, nil
}

// newSpread returns an Appender, and what identifies the store.
func (s *Sink) newSpread(ctx context.Context, t changefeed.Target) (a *spread, store string, err error) {
	a = &spread{sink: s, target: t, streams: map[place]*stream{}, tableBytes: map[string]int{}}
	a.mu.topics = map[string]*shape{}
	name, sample := a.topic(nil), &shape{}
	if !s.config.byTable() {
		if sample, err = a.shape(ctx, name); err != nil {
			return nil, "", err
		}
	}
	// Without the id of a topic, only a new address tells that the topics are others.
	store = cmp.Or(sample.id, strings.Join(s.config.Brokers, ",")+"/"+s.config.Template)
	if a.auditor, err = s.openAuditor(ctx, &t, store); err != nil {
		return nil, "", err
	}
	if s.config.byTable() {
		sample.limit = s.expectedLimit()
	}
	model, err := s.stream(&t, name, sample, 0)
	if err != nil {
		return nil, "", err
	}
	a.max = model.MaxBytes()
	return a, store, nil
}

// MaxBytes returns the room in a record batch of the topic with the largest limit.
func (a *spread) MaxBytes() int { return a.max }

// Close has nothing to do: the connections belong to the sink.
func (a *spread) Close() error { return nil }

// Append writes a batch. The records of each key stay in order. Heartbeats come last, because they say
// that the records before them are there.
func (a *spread) Append(ctx context.Context, b *message.Batch) error {
	records, beats := map[place][]message.Message{}, map[place][]message.Message{}
	for i := range b.Messages {
		m, parts := &b.Messages[i], records
		to, err := a.place(ctx, m)
		if err != nil {
			return err
		}
		if m.Kind == message.Heartbeat {
			parts = beats
		}
		parts[to] = append(parts[to], *m)
	}
	if err := a.write(ctx, records); err != nil {
		return err
	}
	return a.write(ctx, beats)
}

func (a *spread) write(ctx context.Context, parts map[place][]message.Message) error {
	if err := a.takeOver(ctx, parts); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(spreadAtOnce)
	for to, messages := range parts {
		group.Go(func() error { return a.streams[to].Append(ctx, &message.Batch{Messages: messages}) })
	}
	return group.Wait()
}

// topic returns the topic for a table.
func (a *spread) topic(table []byte) string {
	return a.sink.config.tableTopic(a.target.Cluster, a.target.Spec.Namespace, table)
}

func (a *spread) place(ctx context.Context, m *message.Message) (place, error) {
	to := place{topic: a.topic(m.Table)}
	to.partition, _ = home(&a.target)
	if m.Kind == message.Heartbeat {
		to.topic = a.sink.config.HeartbeatTopic
	}
	shape, err := a.shape(ctx, to.topic)
	if err == nil && a.sink.byKey {
		to.partition = uint32(kafkago.Murmur2Balancer{Consistent: true}.Balance(kafkago.Message{Key: m.Key}, shape.partitions...))
	}
	return to, err
}

// shape returns the properties of a topic, which is created if it is missing.
func (a *spread) shape(ctx context.Context, topic string) (*shape, error) {
	a.mu.Lock()
	known, topics := a.mu.topics[topic], len(a.mu.topics)
	a.mu.Unlock()
	if known != nil {
		return known, nil
	}
	if topics >= mostTopics {
		return nil, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true,
			What:   fmt.Sprintf("the keys have more than %d tables, and each has a topic of its own; the last one is %s", mostTopics, topic),
			Action: "Choose tables (--table), or leave {table} out of the topic's name."}
	}
	found, err := a.sink.shapeOf(ctx, &a.target, topic)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.topics[topic] = &found
	return &found, nil
}

// takeOver opens the streams that are needed for the first time. After that it asks whether this
// owner's claim still stands. An owner that was asleep may have fenced its successor off, but it
// writes nothing.
func (a *spread) takeOver(ctx context.Context, parts map[place][]message.Message) error {
	var fresh []*stream
	for to := range parts {
		if a.streams[to] != nil {
			continue
		}
		s, err := a.stream(ctx, to)
		if err != nil {
			return err
		}
		a.streams[to] = s
		fresh = append(fresh, s)
	}
	group, opening := errgroup.WithContext(ctx)
	group.SetLimit(spreadAtOnce)
	for _, s := range fresh {
		group.Go(func() error {
			_, err := s.takeOver(opening)
			return err
		})
	}
	if err := group.Wait(); err != nil || len(fresh) == 0 || a.target.Owned == nil {
		return err
	}
	if err := a.target.Owned(ctx); err != nil {
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, Action: actionFenced, Err: err,
			What: fmt.Sprintf("partition %d isn't known to belong to this process any more", a.target.Partition)}
	}
	return nil
}

// stream returns a stream that isn't taken over yet.
func (a *spread) stream(ctx context.Context, to place) (*stream, error) {
	shape, err := a.shape(ctx, to.topic)
	if err != nil {
		return nil, err
	}
	s, err := a.sink.stream(&a.target, to.topic, shape, to.partition)
	if err != nil {
		return nil, err
	}
	s.id.spread = fmt.Sprintf("/%s/%d", to.topic, to.partition)
	if to.topic != a.sink.config.HeartbeatTopic { // the next heartbeat replaces a lost one
		s.auditor = a.auditor
	}
	return s, nil
}
