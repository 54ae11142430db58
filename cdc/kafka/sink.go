package kafka

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// writerBatch returns how much a writer collects for one Append while the broker is slower than the changes. A far
// broker needs several record batches in flight. With a bandwidth limit, they would come as a burst.
func writerBatch(spec *changefeed.Spec) int {
	if spec.BandwidthBytes > 0 {
		return 2 * batchTarget
	}
	return 8 * batchTarget
}

// Sink is the changefeed.Sink for kafka:// URIs. It writes all partitions of one changefeed's
// topic. Its methods may be called from any goroutine.
type Sink struct {
	config  *Config
	cluster *cluster
	memory  *memory
	log     *slog.Logger
	catalog *catalog
	// byKey says that a record's key chooses its partition.
	byKey bool
	// spec is nil if the sink wasn't opened for a definition.
	spec *changefeed.Spec
}

var _ changefeed.Sink = (*Sink)(nil)

// New returns a sink. It reads the files that the URI names and doesn't connect. logger may be nil.
// The caller closes the sink.
func New(c *Config, logger *slog.Logger) (*Sink, error) {
	cl, err := newCluster(c)
	if err != nil {
		return nil, err
	}
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	return &Sink{config: c, cluster: cl, memory: newMemory(), log: logger, catalog: &catalog{}}, nil
}

// OpenSpec is New for a definition, as a worker needs it. Errors are *changefeed.Error.
func OpenSpec(spec *changefeed.Spec, logger *slog.Logger) (*Sink, error) {
	c, err := ParseURI(spec.SinkURI)
	if err != nil {
		return nil, misconfigured(err)
	}
	if spec.Records == changefeed.States {
		c.compactByDefault()
	}
	s, err := New(c, logger)
	if err != nil {
		return nil, misconfigured(err)
	}
	s.byKey, s.spec = spec.Partitioner == changefeed.Murmur2, spec
	return s, nil
}

func misconfigured(err error) error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, Action: actionConfig,
		What: "the sink's URI can't be used", Err: err}
}

// Check does the first steps of Open without writing into a partition. It connects to the brokers
// and checks that the topic has a partition for each of the namespace's. A missing topic is created if
// the URI allows it. A topic that another cluster writes is refused, unless the definition takes it over.
// So are brokers that can't issue producer epochs. Errors are *changefeed.Error.
func (s *Sink) Check(ctx context.Context, cluster, namespace string, partitions uint32) error {
	used := partitions
	if s.spec != nil {
		used = cmp.Or(s.spec.Layout[namespace], partitions)
	}
	topics, err := s.knownTopics(ctx, cluster, namespace, used)
	if err != nil {
		return err
	}
	group, checking := errgroup.WithContext(ctx)
	group.SetLimit(spreadAtOnce)
	for _, topic := range topics {
		group.Go(func() error { return s.checkTopic(checking, cluster, topic, used, partitions) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if s.spec != nil {
		grown := cmp.Or(s.spec.Layout[namespace], partitions) != partitions
		if err := s.checkReuse(ctx, s.spec, cluster, grown); err != nil {
			return err
		}
	}
	return s.cluster.checkCoordinator(ctx)
}

// knownTopics returns the topics that can be checked before anything is written.
func (s *Sink) knownTopics(ctx context.Context, cluster, namespace string, partitions uint32) ([]string, error) {
	if s.config.byTable() {
		return s.tableTopics(ctx, cluster, namespace, partitions)
	}
	topic, err := s.config.Topic(cluster, namespace)
	if err != nil {
		return nil, misconfigured(err)
	}
	return []string{topic}, nil
}

// checkTopic checks a topic. used is the number of its partitions that get records, and partitions the namespace's.
func (s *Sink) checkTopic(ctx context.Context, cluster, topic string, used, partitions uint32) error {
	_, err := s.cluster.ensureTopic(ctx, s.config, topic, s.least(used), used, nil)
	if few := lacksPartitions(err); few != nil && s.spec != nil && s.spec.Takeover != nil {
		few.Code, few.Action = changefeed.CodeSinkUnfit, actionLayout
	}
	if err != nil || s.spec == nil || s.spec.Paused {
		return err
	}
	return s.refuseOtherStream(ctx, cluster, topic, partitions)
}

// least returns how many partitions a topic must have.
func (s *Sink) least(partitions uint32) uint32 {
	if s.byKey {
		return 1
	}
	return partitions
}

// IsBroker implements changefeed.BrokerSink.
func (s *Sink) IsBroker() {}

// Close closes the connections. Open streams fail after that.
func (s *Sink) Close() error { return s.cluster.Close() }

// Open takes over a partition. stream.takeOver explains why no earlier owner can write after that.
func (s *Sink) Open(ctx context.Context, t changefeed.Target) (changefeed.Writer, error) {
	if t.Redefined {
		if err := s.checkReuse(ctx, t.Spec, t.Cluster, t.Lineage != nil); err != nil {
			return nil, err
		}
	}
	if s.byKey || s.config.byTable() || s.config.HeartbeatTopic != "" || pinned(&t) && !shares(&t) {
		return s.openSpread(ctx, t)
	}
	a, end, err := s.open(ctx, t)
	if err != nil {
		return nil, err
	}
	if err := a.checkCompacted(&t, end); err != nil {
		return nil, err
	}
	last := end.forWriter(a.topicID)
	end.inherit(&t, &last)
	o := message.Options{Target: t, Appender: a, Compacted: a.encoder.compacted, Tail: last,
		Tombstones: s.tombstones(a), BatchBytes: writerBatch(t.Spec), Linger: message.DefaultLinger}
	if a.auditor != nil {
		a.auditor.attach(&o)
	}
	w, err := message.NewWriter(ctx, o)
	if err != nil {
		return nil, problem(err, "partition %d of topic %s: continuing after its end", t.Partition, a.topic)
	}
	return w, nil
}

func (s *Sink) tombstones(a *stream) bool {
	if s.config.Tombstones != nil {
		return *s.config.Tombstones
	}
	return a.encoder.compacted
}

// Appender is like Open, but without a writer, for callers that already have messages. last is the
// partition's last message; its kind is "" if there is none.
func (s *Sink) Appender(ctx context.Context, t changefeed.Target) (a message.Appender, last message.Message, err error) {
	stream, end, err := s.open(ctx, t)
	if err != nil {
		return nil, message.Message{}, err
	}
	return stream, end.last, nil
}

// open takes over a partition and returns its stream and tail.
func (s *Sink) open(ctx context.Context, t changefeed.Target) (*stream, *tail, error) {
	topic, err := s.config.Topic(t.Cluster, t.Spec.Namespace)
	if err != nil {
		return nil, nil, misconfigured(err)
	}
	shape, err := s.shapeOf(ctx, &t, topic)
	if err != nil {
		return nil, nil, err
	}
	partition, _ := home(&t)
	a, err := s.stream(&t, topic, &shape, partition)
	if err != nil {
		return nil, nil, err
	}
	if t.Spec.Records == changefeed.States {
		if a.auditor, err = s.openAuditor(ctx, &t, shape.id); err != nil {
			return nil, nil, err
		}
	}
	end, err := a.takeOver(ctx)
	if err != nil {
		return nil, nil, err
	}
	return a, end, nil
}

// shapeOf looks a topic up, or creates it.
func (s *Sink) shapeOf(ctx context.Context, t *changefeed.Target, topic string) (shape, error) {
	_, partitions := home(t)
	asked := time.Now()
	shape, err := s.cluster.ensureTopic(ctx, s.config, topic, s.least(partitions), partitions, func(err error) {
		t.Meter.Trying.Store(problem(err, "topic %s can't be looked up", topic))
	})
	if err != nil {
		return shape, s.widen(ctx, t, topic, err)
	}
	t.Meter.Trying.Store(nil)
	return s.remember(topic, shape, asked), nil
}

// stream returns the stream of a topic's partition, which isn't taken over yet.
func (s *Sink) stream(t *changefeed.Target, topic string, shape *shape, partition uint32) (*stream, error) {
	id := identityOf(t)
	if t.Spec.Records == changefeed.States {
		id.fence = string(message.StateKey(t.Spec, []byte(stateFence)))
	}
	a := &stream{sink: s, topic: topic, topicID: shape.id, partition: partition, id: id, budget: t.Budget, meter: t.Meter,
		encoder: newRecordEncoder(id, shape.compacted), limit: shape.limit}
	if a.MaxBytes() < minRoom {
		return nil, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeMessageTooLarge, Final: true,
			What:   fmt.Sprintf("topic %s takes record batches of %d bytes: that is too little for a message's headers and a part of a value", topic, shape.limit),
			Action: fmt.Sprintf("Raise the topic's max.message.bytes: to %d at least, better to 1048588.", a.encoder.overhead()+minRoom)}
	}
	return a, nil
}

// minRoom is the least room for key and value. A writer doesn't make smaller messages.
const minRoom = message.MinMaxBytes
