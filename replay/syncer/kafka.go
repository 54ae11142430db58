package syncer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cluster/meta/remote"
	"github.com/zankv/zankv/replay"
	"github.com/zankv/zankv/replay/viakafka"
)

// end is the part of a syncer that differs between the two ends of a link through Kafka.
type end interface {
	// link describes the end. id returns the id of a namespace's changefeed.
	link() *viakafka.Link
	id(namespace string) string
	// Check refuses topics that don't fit these namespaces, before anything is written.
	Check(ctx context.Context, namespaces []string) error
	// prepare does what has to precede a namespace's changefeed. It returns the number of the
	// source's partitions.
	prepare(ctx context.Context, db client.Database) (uint32, error)
	Run(ctx context.Context)
	Close() error
}

// topologist is a cluster, or what stands in for it.
type topologist interface {
	Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error)
}

// topicOf returns the URI if the addresses of a side are one of Kafka, which may have been split at
// its commas. Otherwise it returns "".
func topicOf(addresses []string) string {
	if uri := strings.Join(addresses, ","); viakafka.Is(uri) {
		return uri
	}
	return ""
}

// connectHome connects to the one cluster that this process reaches, and returns its id. That
// cluster keeps the changefeeds.
func (s *Syncer) connectHome(ctx context.Context, side string,
	nodes []string) (c *replay.Client, id string, err error) {
	c = replay.NewClient(replay.ClientOptions{Nodes: nodes, Dial: s.o.Dial, Logger: s.log})
	if s.admin, err = admin.Dial(nodes, s.o.Dial...); err != nil {
		return c, "", err
	}
	order, err := s.orderNodes(ctx, nodes)
	if err != nil {
		return c, "", unreachable(side, nodes, err)
	}
	if s.registry, err = remote.Open(remote.Options{Nodes: order, Process: s.o.Name, Dial: s.o.Dial,
		Logger: s.log}); err != nil {
		return c, "", err
	}
	if id, err = s.registry.Ready(ctx); err != nil {
		return c, "", unreachable(side, nodes, err)
	}
	return c, id, nil
}

// orderNodes waits until some nodes answer, and pins Options.Dial to their cluster. It returns a healthy node first.
func (s *Syncer) orderNodes(ctx context.Context, nodes []string) (order []string, err error) {
	c := client.New(client.Options{Nodes: nodes, AskWithin: 5 * time.Second, Unattended: true, GRPC: s.o.Dial})
	defer c.Close()
	err = c.Retry(ctx, nil, func() (err error) {
		order, err = c.Order(ctx)
		return err
	})
	return order, err
}

// checkTopics refuses topics that don't fit. If only some namespaces are blocked, the others are
// replicated, and the blocked ones' changefeeds show the cause.
func (s *Syncer) checkTopics(ctx context.Context, all []client.Database) error {
	names := make([]string, len(all))
	for i, db := range all {
		names[i] = db.Name
	}
	verdict := s.end.Check(ctx, names)
	if !blocked(verdict) {
		return refusal(verdict)
	}
	for _, name := range names {
		if err := s.end.Check(ctx, []string{name}); err == nil {
			verdict = nil
		} else if !blocked(err) {
			return refusal(err)
		}
	}
	return refusal(verdict)
}

// blocked reports whether a topic waits for an administrator to create, permit, change or delete it. A
// changefeed checks that again whenever it opens the topic.
func blocked(err error) bool {
	known, ok := errors.AsType[*changefeed.Error](err)
	return errors.Is(err, kafka.ErrRefused) || ok && known.Code == changefeed.CodeHistory
}

// refusal converts an error about the topics to an *Error.
func refusal(err error) error {
	known, ok := errors.AsType[*changefeed.Error](err)
	if !ok {
		return err
	}
	e := &Error{Kind: Unreachable, What: known.What, Action: known.Action, Err: known.Err}
	switch unfit := []changefeed.Code{changefeed.CodeSinkDiverged, changefeed.CodeHistory, changefeed.CodeCorrupt}; {
	case slices.Contains(unfit, known.Code), known.Code == changefeed.CodeTopic && errors.Is(err, kafka.ErrRefused):
		e.Kind = Differs
	case known.Code == changefeed.CodeTopic:
		e.Kind = Unknown
	}
	return e
}

// createEnd defines the changefeed of a namespace at one end of a link.
func (s *Syncer) createEnd(ctx context.Context, db client.Database) error {
	if s.end.link().Inbound {
		if err := s.admit(ctx, db.Name, s.sinkURI(nil)); err != nil {
			return err
		}
	}
	partitions, err := s.end.prepare(ctx, db)
	if err != nil {
		return refusal(err)
	}
	// The sink decides where a partition begins. Any other start would make the worker look for it.
	spec := changefeed.Spec{
		ID: s.id(db.Name), Namespace: db.Name, SinkURI: s.end.link().SinkURI(partitions),
		From:   changefeed.FromFirstWrite,
		Runner: changefeed.RunBySyncer, Digests: true,
	}
	// An idle partition shows only by a heartbeat that its full sync is over. Each is a record.
	every := max(time.Duration(partitions)*50*time.Millisecond, time.Second)
	spec.Heartbeat = changefeed.Duration(min(every, changefeed.DefaultHeartbeat))
	if spec.Inbound() { // pass on each of the producer's heartbeats
		spec.Heartbeat = changefeed.Duration(changefeed.MinHeartbeat)
	}
	spec.SetDefaults()
	made, err := s.admin.Create(ctx, spec)
	if is(err, admin.Invalid) && strings.Contains(err.Error(), "no sink is called") {
		return &Error{Kind: Differs, What: "a node runs an earlier release, which knows no links through Kafka",
			Action: "upgrade the nodes of both clusters"}
	}
	if err == nil {
		s.log.Info("a changefeed was defined", "changefeed", spec.ID, "namespace", db.Name, "partitions",
			made.Partitions,
			"sink", changefeed.ShownURI(spec.SinkURI))
	}
	return err
}

// adoptEnd is adopt for one end of a link. The definition's options are only for tools to read:
// each process connects with its own.
func (s *Syncer) adoptEnd(ctx context.Context, db client.Database, spec *changefeed.Spec) error {
	own := s.end.link()
	there, ok := viakafka.LinkOf(spec)
	same := ok && there.Inbound == own.Inbound && there.SameTopic(own) && spec.Runner == changefeed.RunBySyncer
	if !same && !s.o.Redefine {
		return &Error{Kind: Differs,
			What: fmt.Sprintf("changefeed %s exists with %s, not with %s",
				spec.ID, changefeed.ShownURI(spec.SinkURI), changefeed.ShownURI(own.URI)),
			Action: "start this process with the options of the definition, or add --redefine to change it"}
	}
	partitions, err := s.end.prepare(ctx, db)
	if err != nil {
		return refusal(err)
	}
	if !s.o.Redefine {
		own = &there
	}
	if uri := own.SinkURI(partitions); uri != spec.SinkURI || !same {
		change := admin.Change{SinkURI: &uri, Runner: new(changefeed.RunBySyncer), Generation: spec.Generation,
			Restart: true}
		if _, err := s.admin.Update(ctx, spec.ID, change); err != nil {
			return err
		}
		s.log.Warn("a changefeed was redefined", "changefeed", spec.ID, "sink", changefeed.ShownURI(uri))
		return nil
	}
	s.log.Info("a changefeed already exists", "changefeed", spec.ID, "namespace", spec.Namespace, "paused",
		spec.Paused)
	return nil
}

// runsEnd reports whether a changefeed leads to or from this process's topic. A process that runs
// while its changefeed is redefined must let go of it.
func (s *Syncer) runsEnd(spec *changefeed.Spec) bool {
	there, ok := viakafka.LinkOf(spec)
	return ok && there.SameTopic(s.end.link())
}

// producer is the source's end.
type producer struct {
	*viakafka.Producer
	s *Syncer
}

// openProducer connects to the source. It returns the source and the sinks for the worker.
func (s *Syncer) openProducer(ctx context.Context) (from changefeed.Source, _ openers, err error) {
	if s.source, s.sourceID, err = s.connectHome(ctx, "source", s.o.Source); err != nil {
		return nil, nil, err
	}
	if s.atStart, err = s.source.Topology(ctx, ""); err != nil {
		return nil, nil, unreachable("source", s.o.Source, err)
	}
	if from, err = s.openFeed(); err != nil {
		return nil, nil, err
	}
	o := viakafka.ProducerOptions{
		URI: topicOf(s.o.Target), Cluster: s.sourceID, Nodes: s.o.Source, Dial: s.o.Dial, Feed: from, Logger: s.log,
		Carried: func(namespace string) bool { return s.registry.View().Feeds[s.id(namespace)] != nil },
	}
	if s.o.Bandwidth != nil {
		o.Bandwidth = *s.o.Bandwidth
	}
	if s.o.Compression != nil {
		o.URI = viakafka.Compressed(o.URI, *s.o.Compression)
	}
	p := &producer{s: s}
	if p.Producer, err = viakafka.NewProducer(o); err != nil {
		return nil, nil, err
	}
	s.end, s.from, s.to, s.targetID = p, s.source, p, kafka.Scheme+":"+p.Topic()
	open := func(spec *changefeed.Spec) (changefeed.Sink, error) { return s.sinks.watch(spec, p.Sink()), nil }
	return p.Source(), openers{changefeed.ToKafka: open}, nil
}

func (p *producer) link() *viakafka.Link {
	return &viakafka.Link{URI: topicOf(p.s.o.Target), Topic: p.Topic()}
}

func (p *producer) id(namespace string) string {
	return shortID("sync-" + namespace + "-via-" + p.Topic())
}

// prepare accepts blocked topics. The changefeed reports them, and puts the namespace into the catalog,
// from which the targets learn what they lack.
func (p *producer) prepare(ctx context.Context, db client.Database) (uint32, error) {
	partitions, err := p.Create(ctx, db.Name)
	if blocked(err) {
		p.s.log.Warn("a namespace isn't replicated until its topics can be used", "namespace", db.Name, "err", err)
		return partitions, nil
	}
	return partitions, err
}

// Topology describes the topic as a target that has every namespace of the source.
func (p *producer) Topology(ctx context.Context, _ string) (*replaypb.TopologyResponse, error) {
	top, err := p.s.source.Topology(ctx, "")
	return &replaypb.TopologyResponse{Cluster: p.s.targetID, Namespaces: top.GetNamespaces()}, err
}
