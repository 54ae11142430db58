package viakafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cluster/peer/carry"
	"github.com/zankv/zankv/cluster/store"
)

// ConsumerOptions configure a Consumer. Only Dial is optional.
type ConsumerOptions struct {
	// URI is kafka://BROKERS/TOPIC, with options.
	URI string
	// Cluster is the target's id, and Nodes are gRPC addresses of its nodes.
	Cluster string
	Nodes   []string
	Dial    []grpc.DialOption
	// Budget bounds the memory of records that were read. No writer may use it too, because a
	// reader holds its memory while it waits for the writer.
	Budget *changefeed.Budget
	Logger *slog.Logger
}

// Consumer is a target's end of a link. It stands in for the source cluster, as the
// changefeed.Source and the replay.Confirmer of the changefeeds that write into the target. Its
// methods may be called from any goroutine.
type Consumer struct {
	o      ConsumerOptions
	log    *slog.Logger
	topics *topics
	target *client.Client
	// reading belongs to OpenConsumer and then to whoever fills refreshing. catalog is its last copy.
	refreshing chan struct{}
	reading    catalog
	catalog    atomic.Pointer[catalog]
	troubles   troubles
	hashes     sync.Map // namespace → its partition hash, as its log has it
	backlogs   sync.Map // namespace → *backlog
	// acked is signalled when mu.acks gets an entry.
	acked chan struct{}

	mu struct {
		sync.Mutex
		parts map[partitionKey]*part
		acks  map[ackKey]ack // not written yet
	}
}

// ackKey identifies the acks that replace each other.
type ackKey struct {
	partitionKey
	request bool
}

// OpenConsumer waits until the topic has a catalog, at most until ctx ends. Errors about the topic
// are *changefeed.Error.
func OpenConsumer(ctx context.Context, o ConsumerOptions) (*Consumer, error) {
	t, err := newTopics(o.URI)
	if err != nil {
		return nil, err
	}
	c := &Consumer{o: o, log: o.Logger, topics: t, acked: make(chan struct{}, 1), refreshing: make(chan struct{}, 1)}
	c.mu.parts, c.mu.acks = map[partitionKey]*part{}, map[ackKey]ack{}
	c.target = dial(o.Nodes, o.Dial, o.Logger)
	if err = t.check(ctx, nil, nil); err == nil {
		err = c.awaitCatalog(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Consumer) awaitCatalog(ctx context.Context) error {
	pause := wait.Backoff{First: 20 * time.Millisecond, Longest: lookEvery}
	for told := false; ; told = true {
		err := c.Refresh(ctx)
		if err == nil && c.reading.listed != 0 {
			return nil
		}
		if err != nil && !errors.Is(err, kafka.ErrNoTopic) && (!told || ctx.Err() == nil) {
			return err
		}
		if !told {
			c.log.Info("the topic has no catalog yet; waiting for the producer", "topic", c.Topic())
		}
		if pause.Wait(ctx) != nil {
			return noCatalog(c.Topic())
		}
	}
}

func noCatalog(topic string) error {
	return &changefeed.Error{
		Stage: changefeed.StageBroker, Code: changefeed.CodeTopic,
		What:   fmt.Sprintf("topic %s is missing or empty", topic),
		Action: "correct the name, or start the producer first: " + producerCommand,
	}
}

func (c *Consumer) readCatalog(ctx context.Context, _ func()) error { return c.Refresh(ctx) }

// Refresh reads the catalog up to its present end. Any goroutine may call it.
func (c *Consumer) Refresh(ctx context.Context) error {
	select {
	case c.refreshing <- struct{}{}:
		defer func() { <-c.refreshing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s, err := c.topics.shelf(ctx, address{kind: kindCatalog}, 0, 1)
	if err == nil {
		err = c.reading.read(ctx, s)
	}
	if err == nil {
		c.catalog.Store(&catalog{cluster: c.reading.cluster, directory: c.reading.directory,
			libraries: c.reading.libraries})
	}
	return err
}

// Topic returns the name in the URI.
func (c *Consumer) Topic() string { return c.topics.client.Topic() }

// Close closes the connections. Run must have returned, and streams and snapshots must be closed.
func (c *Consumer) Close() error { return errors.Join(c.topics.client.Close(), c.target.Close()) }

// Topology returns the source's id, namespaces and databases, as its nodes would.
func (c *Consumer) Topology() *replaypb.TopologyResponse {
	top := &replaypb.TopologyResponse{Cluster: c.Cluster(), Databases: map[string]uint32{}, NamesDatabases: true}
	for _, e := range c.catalog.Load().directory {
		if top.Namespaces = append(top.Namespaces, e.Name); e.Number != 0 {
			top.Databases[e.Name] = uint32(e.Number)
		}
	}
	return top
}

// Check returns a *changefeed.Error if the topics of these namespaces can't be used. It changes
// nothing.
func (c *Consumer) Check(ctx context.Context, namespaces []string) error {
	entries := slices.DeleteFunc(slices.Clone(c.catalog.Load().directory), func(e Entry) bool {
		return !slices.Contains(namespaces, e.Name)
	})
	if err := c.topics.check(ctx, entries, nil); err != nil {
		return err
	}
	for _, e := range entries {
		err := eachPartition(ctx, e.Partitions, func(ctx context.Context, n uint32) error {
			tail, err := c.part(e.Name, n).end(ctx)
			if tail == nil || e.descendsFrom(tail) {
				return err
			}
			return c.checkHistory(ctx, tail)
		})
		if err != nil && !errors.Is(err, kafka.ErrNoTopic) {
			return err
		}
	}
	return nil
}

// checkHistory refuses the log of a history that the target has left behind. A producer of the
// source's present history writes later records than any checkpoint, whatever the clocks were.
func (c *Consumer) checkHistory(ctx context.Context, tail *header) error {
	var places *replaypb.PlacesResponse
	top, err := c.target.Recent(ctx, tail.namespace)
	if err == nil && len(top.Partitions) > 0 {
		source := store.Partitioning{Hash: tail.hash, Partitions: tail.partitions}
		targets := source.Sharing(tail.partition,
			store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))})
		places, _ = placesOf(ctx, c.target, tail.namespace, targets.At(0))
	}
	// The writer reports a target that doesn't answer.
	place := senderPlace(places, tail.cluster, tail.namespace, tail.partition)
	followed := event.History(place.GetSender().GetHistory())
	if !followed.Differs(tail.history) || place.GetTime() <= tail.written {
		return nil
	}
	return &changefeed.Error{
		Stage: changefeed.StageBroker, Code: changefeed.CodeHistory,
		What: fmt.Sprintf("topic %s holds history %s of %s-%d, but the target follows a later one, %s",
			c.topics.name(address{kindLog, tail.namespace}), tail.history, tail.namespace, tail.partition, followed),
		Action: "name the topic that the rebuilt source writes to",
	}
}

// Run follows the catalog and writes acks, until ctx ends.
func (c *Consumer) Run(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(func() { c.troubles.repeat(ctx, c.log, "reading the catalog", c.readCatalog) })
	c.troubles.repeat(ctx, c.log, "writing acks", c.writeAcks)
	group.Wait()
}

// send queues an ack. It doesn't wait, so that a target applies the log even if it can't write.
func (c *Consumer) send(a ack) {
	a.Target = c.o.Cluster
	c.mu.Lock()
	c.mu.acks[ackKey{partitionKey{a.Namespace, a.Partition}, a.Request != 0}] = a
	c.mu.Unlock()
	wakeup.Send(c.acked)
}

// writeAcks writes acks until that fails. The acks of a failed write are lost, and their senders
// repeat them.
func (c *Consumer) writeAcks(ctx context.Context, works func()) error {
	s, err := c.topics.shelf(ctx, address{kind: kindAcks}, 0, 1)
	if err != nil {
		return err
	}
	var to poster
	for {
		select {
		case <-c.acked:
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		acks := slices.Collect(maps.Values(c.mu.acks))
		clear(c.mu.acks)
		c.mu.Unlock()
		// A frame in parts could be dropped among those of many other targets.
		var body []byte
		for i, a := range acks {
			if body = appendJSON(body, tagAck, &a); i < len(acks)-1 && len(body) < min(s.MaxBytes(), partBytes)/2 {
				continue
			}
			if err := to.post(ctx, s, c.Cluster(), body); err != nil {
				return err
			}
			body = body[:0]
			works()
		}
	}
}

// Attach prepares a partition for a writer into the target. Until detach is called, it makes the
// changefeed warn of the link's troubles, and of those that other returns. With the first partition
// it carries the libraries of functions. After a growth, it first applies the former partitions, through sinks
// from open.
func (c *Consumer) Attach(ctx context.Context, t changefeed.Target,
	open OpenSink, other func() *changefeed.Error) (detach func(), err error) {
	p := c.part(t.Spec.Namespace, t.Partition)
	if err := p.learnHistory(ctx, t.Partitions); err != nil {
		return nil, err
	}
	former, _ := c.backlogs.LoadOrStore(t.Spec.Namespace, &backlog{c: c, turn: semaphore.NewWeighted(1)})
	if err := former.(*backlog).apply(ctx, t, open); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	var own troubles
	group.Go(func() {
		defer t.Meter.Doubt.Store(nil)
		for wait.For(ctx, time.Second) == nil {
			t.Meter.Doubt.Store(cmp.Or(c.topics.client.Throttled(), c.troubles.any(), p.silence(), own.any(), other()))
		}
	})
	if t.Partition == 0 {
		watch, namespace := new(carry.Watch), t.Spec.Namespace
		look := func(ctx context.Context, _ func()) error { return c.carryLibraries(ctx, watch, namespace) }
		group.Go(func() { own.repeat(ctx, c.log, "loading the libraries of "+namespace, look) })
	}
	return func() { stop(); group.Wait() }, nil
}
