package syncer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/replay"
	"github.com/zankv/zankv/replay/viakafka"
)

// consumer is a target's end of a link through Kafka.
type consumer struct {
	*viakafka.Consumer
	s *Syncer
}

// openConsumer connects to the target and reads the topic's catalog. It returns the source and the
// sinks for the worker.
func (s *Syncer) openConsumer(ctx context.Context) (_ changefeed.Source, _ openers, err error) {
	if s.target, s.targetID, err = s.connectHome(ctx, "target", s.o.Target); err != nil {
		return nil, nil, err
	}
	// Readers and writers get half of the memory each.
	s.budget, s.reading = changefeed.NewBudget(s.o.MemoryBytes/2), changefeed.NewBudget(s.o.MemoryBytes/2)
	// A catalog that comes late must leave time for the steps after it.
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	c := &consumer{s: s}
	c.Consumer, err = viakafka.OpenConsumer(ctx, viakafka.ConsumerOptions{
		URI: topicOf(s.o.Source), Cluster: s.targetID, Nodes: s.o.Target, Dial: s.o.Dial, Budget: s.reading,
		Logger: s.log,
	})
	if err != nil {
		return nil, nil, refusal(err)
	}
	s.end, s.from, s.to, s.sourceID, s.atStart = c, c, s.target, c.Cluster(), c.Consumer.Topology()
	return c.Consumer, openers{changefeed.FromKafka: c.openSink}, c.checkSource()
}

// checkSource refuses a topic of the target itself, or of another cluster than before.
func (c *consumer) checkSource() error {
	s := c.s
	if s.sourceID == s.targetID {
		return &Error{Kind: SameCluster,
			What:   fmt.Sprintf("topic %s has the changes of the target itself, %s", c.Topic(), s.targetID),
			Action: "name the other cluster's topic; if they are two clusters, give each a cluster_id of its own"}
	}
	for id, f := range s.registry.View().Feeds {
		if there, _ := viakafka.LinkOf(&f.Spec); there.Inbound && there.SameTopic(c.link()) &&
			there.Source != s.sourceID {
			return &Error{Kind: Differs,
				What: fmt.Sprintf("topic %s belongs to cluster %s, but changefeed %s reads cluster %s from it",
					c.Topic(), s.sourceID, id, there.Source),
				Action: "name the topic of that cluster, or run zankv-cdc changefeed remove -c " + id}
		}
	}
	return nil
}

func (c *consumer) link() *viakafka.Link {
	return &viakafka.Link{URI: topicOf(c.s.o.Source), Topic: c.Topic(), Inbound: true, Source: c.Cluster()}
}

func (c *consumer) id(namespace string) string {
	return shortID("sync-" + namespace + "-from-" + c.Cluster())
}

// Topology returns the source's namespaces as the catalog has them.
func (c *consumer) Topology(context.Context, string) (*replaypb.TopologyResponse, error) {
	return c.Consumer.Topology(), nil
}

// outgrown reports whether a consumer's changefeed names fewer partitions than the catalog does.
func (s *Syncer) outgrown(ctx context.Context, namespace string) bool {
	c, ok := s.end.(*consumer)
	f := s.registry.View().Feeds[s.id(namespace)]
	if !ok || f == nil {
		return false
	}
	partitions, err := c.Partitions(ctx, namespace)
	return err == nil && partitions > f.Spec.Partitions(partitions)
}

// prepare creates a missing database, because a changefeed needs its namespace.
func (c *consumer) prepare(ctx context.Context, db client.Database) (uint32, error) {
	top, err := c.s.target.Topology(ctx, "")
	if err == nil && db.Number != 0 && !slices.Contains(top.GetNamespaces(), db.Name) {
		err = c.s.target.OpenDatabase(ctx, db.Home, db.Number)
	}
	if err != nil {
		return 0, err
	}
	return c.Partitions(ctx, db.Name)
}

// openSink returns the sink that a direct link would have.
func (c *consumer) openSink(spec *changefeed.Spec) (changefeed.Sink, error) {
	s, direct := c.s, *spec
	// The target is near, so compression would only cost time.
	direct.SinkURI = s.sinkURI(&replay.Config{RangeBytes: replay.DefaultRangeBytes, Idle: replay.DefaultIdle})
	open := func(source replay.Confirmer) (*replay.Sink, error) {
		return replay.Open(&direct, replay.Options{Confirm: source, Dial: s.o.Dial, Logger: s.log})
	}
	sink, err := open(c.Consumer)
	if err != nil {
		return nil, err
	}
	watched := s.sinks.watch(spec, sink)
	watched.prepare = s.openDatabase
	watched.attach = func(ctx context.Context, t changefeed.Target) (func(), error) {
		return c.Attach(ctx, t, open, c.undefined)
	}
	return watched, nil
}

// undefined returns why a namespace or database of the topic has no changefeed, or nil. Its own
// changefeed can't show that, so the others do.
func (c *consumer) undefined() *changefeed.Error {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	err := c.s.mu.lookErr
	if err == nil {
		return nil
	}
	e := &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeTargetConfig, Err: err,
		What: "a namespace or database in topic " + c.Topic() + " isn't replicated",
	}
	if known, ok := errors.AsType[*Error](err); ok {
		e.Action = known.Action
	}
	return e
}
