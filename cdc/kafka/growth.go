package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/createpartitions"

	"github.com/zankv/zankv/cdc/changefeed"
)

// pinned reports whether a partition's records belong in the partition of the topic that an ancestor had.
func pinned(t *changefeed.Target) bool {
	return t.Lineage != nil && t.Spec.KeepsPartitions() && t.Lineage.FirstOf != t.Partitions
}

// home returns the partition of a topic for records whose key doesn't choose one, and the number of such partitions.
func home(t *changefeed.Target) (partition, of uint32) {
	if pinned(t) {
		return t.Lineage.First, t.Lineage.FirstOf
	}
	return t.Partition, t.Partitions
}

// addPartitions makes a topic have so many partitions, unless it has as many or is missing. A dry run only asks
// whether it could.
func (cl *cluster) addPartitions(ctx context.Context, c *Config, topic string, partitions uint32, dry bool) error {
	if !c.Create {
		return errors.New("the URI has create=false")
	}
	answer, err := cl.askAny(ctx, &createpartitions.Request{
		Topics:    []createpartitions.RequestTopic{{Name: topic, Count: int32(partitions)}},
		TimeoutMs: int32(createTimeout.Milliseconds()), ValidateOnly: dry,
	})
	if err != nil {
		return err
	}
	for _, r := range answer.(*createpartitions.Response).Results {
		if err := code(r.ErrorCode); err != kafkago.InvalidPartitionNumber && err != kafkago.UnknownTopicOrPartition {
			return err
		}
	}
	return nil
}

// AddPartitions makes a topic have so many partitions, unless it has as many or is missing.
func (c *RawClient) AddPartitions(ctx context.Context, topic string, partitions uint32) error {
	return c.cluster.addPartitions(ctx, c.config, topic, partitions, false)
}

// lacksPartitions returns ensureTopic's error if that is about too few partitions, or nil.
func lacksPartitions(err error) *changefeed.Error {
	if e, ok := errors.AsType[*changefeed.Error](err); ok && errors.Is(e.Err, errFewPartitions) {
		return e
	}
	return nil
}

var errFewPartitions = errors.New("each needs one of its own")

// widen adds the partitions that a topic lacks after a growth, if that is what err says. The error that it returns
// leads to another try.
func (s *Sink) widen(ctx context.Context, t *changefeed.Target, topic string, err error) error {
	few := lacksPartitions(err)
	if few == nil || t.Lineage == nil || pinned(t) {
		return err
	}
	few.Final = false
	if err := s.cluster.addPartitions(ctx, s.config, topic, t.Partitions, false); err != nil {
		few.Err = errors.Join(few.Err, err)
	}
	return few
}

// CheckGrowth implements changefeed.GrowingSink.
func (s *Sink) CheckGrowth(ctx context.Context, cluster, namespace string, partitions uint32) error {
	if s.spec == nil && !s.config.byTable() || s.spec != nil && s.spec.OnGrowth == changefeed.AddPartitions {
		if err := s.checkAdding(ctx, cluster, namespace, partitions); err != nil {
			return err
		}
	}
	return s.cluster.checkCoordinator(ctx)
}

// checkAdding returns an error if the topic can't have a Kafka partition for each of so many partitions.
func (s *Sink) checkAdding(ctx context.Context, cluster, namespace string, partitions uint32) error {
	topic, err := s.config.Topic(cluster, namespace)
	if err != nil {
		return misconfigured(err)
	}
	existing := *s.config
	existing.Create = false
	shape, err := s.cluster.ensureTopic(ctx, &existing, topic, 1, partitions, nil)
	switch {
	case err != nil:
		return err
	case shape.compacted && s.spec != nil:
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic,
			What:   fmt.Sprintf("topic %s is compacted, so a key that moves would leave its old value behind", topic),
			Action: "zankv-cdc changefeed update --on-growth keep --no-confirm -c " + cmp.Or(s.spec.Parent, s.spec.ID)}
	case len(shape.partitions) >= int(partitions):
		return nil
	}
	if err := s.cluster.addPartitions(ctx, s.config, topic, partitions, true); err != nil {
		return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic, Err: err,
			What: fmt.Sprintf("topic %s has %d partitions, and none can be added", topic, len(shape.partitions)),
			Action: fmt.Sprintf("kafka-topics.sh --bootstrap-server %s --alter --topic %s --partitions %d",
				s.config.Brokers[0], topic, partitions)}
	}
	return nil
}
