package viakafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/kafka"
)

// ProducerOptions configure a Producer. Only Dial and Bandwidth are optional.
type ProducerOptions struct {
	// URI is kafka://BROKERS/TOPIC, with options.
	URI string
	// Cluster is the source's id, and Nodes are gRPC addresses of its nodes. Feed reads it.
	Cluster string
	Nodes   []string
	Dial    []grpc.DialOption
	Feed    changefeed.Source
	// Carried reports whether a namespace has a changefeed to the topic, whichever process runs it.
	Carried func(namespace string) bool
	// Bandwidth limits the bytes a second of each namespace, before compression; 0 means no limit.
	Bandwidth int64
	Logger    *slog.Logger
}

// Producer is the source's end of a link. Its methods may be called from any goroutine.
type Producer struct {
	o        ProducerOptions
	log      *slog.Logger
	topics   *topics
	existing *topics // the same, for looks that must not create one
	source   *client.Client
	writers  sync.Map // partitionKey → *logWriter
	// publishing guards catalog and poster. It is held during calls to the brokers.
	publishing *semaphore.Weighted
	catalog    catalog
	poster     poster
	// troubles has the errors of the two loops of Run.
	troubles troubles
}

type partitionKey struct {
	namespace string
	partition uint32
}

// NewProducer returns a producer. It doesn't connect.
func NewProducer(o ProducerOptions) (*Producer, error) {
	t, err := newTopics(o.URI)
	if err != nil {
		return nil, err
	}
	t.produces = true
	return &Producer{publishing: semaphore.NewWeighted(1),
		o: o, log: o.Logger, topics: t, existing: t.inspecting(), source: dial(o.Nodes, o.Dial, o.Logger),
		catalog: catalog{cluster: o.Cluster},
	}, nil
}

// Topic returns the name in the URI.
func (p *Producer) Topic() string { return p.topics.client.Topic() }

// Close closes the connections. Run must have returned, and the writers must be closed.
func (p *Producer) Close() error { return errors.Join(p.topics.client.Close(), p.source.Close()) }

// atOnce is the number of partitions that are looked at at the same time.
const atOnce = 16

// Check returns a *changefeed.Error if the topics can't take these namespaces. It changes nothing.
func (p *Producer) Check(ctx context.Context, namespaces []string) error {
	entries, err := p.describe(ctx, namespaces)
	if err != nil {
		return err
	}
	fewer := map[address]uint32{}
	for _, e := range entries {
		if n := p.formerCount(ctx, e); n != 0 {
			for _, a := range p.existing.refusing(ctx, e) {
				fewer[a] = n // a writer adds the others
			}
		}
	}
	if err := p.topics.check(ctx, entries, fewer); err != nil {
		return err
	}
	all := []address{{kind: kindCatalog}, {kind: kindAcks}}
	partitions := map[string]uint32{}
	for _, n := range entries {
		all, partitions[n.Name] = append(all, address{kindLog, n.Name}, address{kindState, n.Name}), n.Partitions
	}
	for _, a := range all {
		topic, err := p.topics.client.Open(ctx, kafka.RawNeeds{Topic: p.topics.name(a), Read: true})
		if errors.Is(err, kafka.ErrNoTopic) {
			continue
		}
		if err == nil {
			err = eachPartition(ctx, topic.Partitions(), func(ctx context.Context, n uint32) error {
				s := &shelf{address: a, RawTopic: topic, client: p.topics.client, name: p.topics.name(a), partition: n}
				return p.checkEnd(ctx, s, partitions[a.namespace])
			})
		}
		if err != nil {
			return failure(p.topics.name(a), err)
		}
	}
	return nil
}

// checkEnd checks the last record of a partition, and in the log of a namespace with so many partitions its history.
func (p *Producer) checkEnd(ctx context.Context, s *shelf, partitions uint32) (err error) {
	if s.Range, err = s.RawTopic.Range(ctx, s.partition); err != nil {
		return err
	}
	var places *replaypb.PlacesResponse
	if s.kind == kindLog && s.partition < partitions {
		if places, err = p.places(ctx, s.namespace, s.partition); err != nil {
			return err
		}
	}
	_, err = p.ownTail(ctx, s, places, partitions)
	return err
}

func eachPartition(ctx context.Context, partitions uint32, do func(context.Context, uint32) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for n := range partitions {
		group.Go(func() error { return do(ctx, n) })
	}
	return group.Wait()
}

// ownTail is shelf.tail, and refuses another history. The topic may hold the last writes of a
// source that is gone, and a full sync of the new history would leave them out. After a growth it doesn't, and
// the tail is nil.
func (p *Producer) ownTail(ctx context.Context, s *shelf, places *replaypb.PlacesResponse,
	partitions uint32) (*header, error) {
	tail, err := s.tail(ctx, p.o.Cluster)
	if grownSince(tail, places, partitions) {
		return nil, err
	}
	history := event.History(places.GetHistory())
	if tail == nil || !tail.history.Differs(history) {
		return tail, err
	}
	return nil, &changefeed.Error{
		Stage: changefeed.StageBroker, Code: changefeed.CodeHistory,
		What: fmt.Sprintf("topic %s holds history %s of %s-%d, but the source has %s: it was rebuilt or restored",
			s.name, tail.history, s.namespace, s.partition, history),
		Action: fmt.Sprintf("let the targets apply what the topic holds, then delete it (after a rebuild of the whole "+
			"cluster, all topics %s.log.*), or name another TOPIC; the targets get a full sync", p.Topic()),
	}
}

// Create creates the topics that a namespace needs, unless they exist. It returns the number of its
// partitions, even with an error about a topic.
func (p *Producer) Create(ctx context.Context, namespace string) (uint32, error) {
	entries, err := p.describe(ctx, []string{namespace})
	if err != nil {
		return 0, err
	}
	if _, err := p.logShelf(ctx, entries[0], 0); err != nil {
		return entries[0].Partitions, err
	}
	if _, err := p.topics.shelf(ctx, address{kindState, namespace}, 0, entries[0].Partitions); err != nil {
		return entries[0].Partitions, err
	}
	_, err = p.topics.shelf(ctx, address{kind: kindAcks}, 0, 1)
	return entries[0].Partitions, err
}

func (p *Producer) places(ctx context.Context, namespace string, partition uint32) (*replaypb.PlacesResponse, error) {
	r, err := placesOf(ctx, p.source, namespace, partition)
	if err != nil {
		return nil, sourceDown(err, "%s-%d of the source doesn't name its history", namespace, partition)
	}
	return r, nil
}

// Source returns the source for the worker of the producer's changefeeds. If the log has lost the
// topic's end, its snapshot has no rows, and the topic continues at the log's end. Each target
// notices the gap, and asks for the snapshot that it needs.
func (p *Producer) Source() changefeed.Source { return skipping{p.o.Feed, p} }

type skipping struct {
	changefeed.Source
	p *Producer
}

func (s skipping) Snapshot(ctx context.Context, namespace string, partition uint32,
	_ changefeed.Want) (changefeed.Rows, error) {
	at, err := s.p.beginning(ctx, namespace, partition, "latest")
	return noRows{at}, err
}

type noRows struct{ base *changefeed.Base }

func (r noRows) Base() *changefeed.Base                                { return r.base }
func (noRows) Next(context.Context) (*event.Event, event.Names, error) { return nil, nil, io.EOF }
func (noRows) Close() error                                            { return nil }

// beginning returns the last event before a place of the feed.
func (p *Producer) beginning(ctx context.Context, namespace string, partition uint32,
	from string) (*changefeed.Base, error) {
	stream, err := p.o.Feed.Open(ctx, namespace, partition, changefeed.Place{From: from})
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	item, err := stream.Next(ctx)
	if err != nil {
		return nil, err
	}
	at := &changefeed.Base{Stamp: *item.Stamp, Time: item.Time}
	if item.Event != nil {
		at.Stamp.Position, at.Stamp.Chain, at.Time = item.Stamp.Prev, item.Stamp.PrevChain, item.Event.Time
	}
	return at, nil
}

// Run keeps the catalog up to date and reads the targets' acks, until ctx ends.
func (p *Producer) Run(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(func() { p.troubles.repeat(ctx, p.log, "writing the catalog", p.publishDirectory) })
	p.troubles.repeat(ctx, p.log, "reading the targets' acks", p.readAcks)
	group.Wait()
}

// readAcks passes new acks to the writers of their partitions, for a while. It leaves out older
// ones, which would register a target again that was forgotten.
func (p *Producer) readAcks(ctx context.Context, works func()) error {
	s, err := p.topics.shelf(ctx, address{kind: kindAcks}, 0, 1)
	if err != nil {
		return err
	}
	works()
	reader := s.Reader(0, s.End, 0)
	defer reader.Close()
	var parts assembler
	for {
		r, err := reader.Next(ctx, time.Minute)
		if err == nil && r != nil {
			err = eachAck(ctx, s, &parts, r, p.o.Cluster, p.dispatch)
		}
		if err != nil {
			return failure(s.name, err)
		}
	}
}

// eachAck calls visit with the acks in the frame that a record completes.
func eachAck(ctx context.Context, s *shelf, parts *assembler, r *kafka.RawRecord, cluster string,
	visit func(*header, ack)) error {
	var h header
	part, err := s.parse(&h, r.Value, cluster)
	if err != nil {
		return err
	}
	body, _, err := parts.add(ctx, &h, part)
	if err != nil {
		return err
	}
	return eachItem(body, func(tag byte, content []byte) error {
		if tag != tagAck {
			return unknownItem(tag)
		}
		var a ack
		err := parseJSON(content, &a)
		if err == nil {
			visit(&h, a)
		}
		return err
	})
}

func (p *Producer) dispatch(_ *header, a ack) {
	if w, ok := p.writers.Load(partitionKey{a.Namespace, a.Partition}); ok {
		select {
		case w.(*logWriter).acks <- a:
		default:
		}
	}
}
