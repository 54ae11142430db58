package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol/createtopics"
	"github.com/segmentio/kafka-go/protocol/describeconfigs"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	// createTimeout is how long the brokers may take to create a topic.
	createTimeout = 10 * time.Second
	// brokersDefault asks for the brokers' default replication factor.
	brokersDefault = -1
	// fallbackMessageBytes is the limit if the broker doesn't report it. defaultMessageBytes is Kafka's default of
	// max.message.bytes.
	fallbackMessageBytes = 1 << 20
	defaultMessageBytes  = fallbackMessageBytes + 12

	configCleanup    = "cleanup.policy"
	configMaxMessage = "max.message.bytes"
	policyCompact    = "compact"
)

// shape has the properties of a topic that matter for writing.
type shape struct {
	// differs from that of an earlier topic with the same name; "" before Kafka 2.8
	id        string
	compacted bool
	// endless says that retention removes nothing: the topic keeps the last record of each key.
	// expires says the opposite. Neither is set if the settings can't be read.
	endless, expires bool
	limit            int // of a record batch, in bytes
	// partitions are the numbers of the topic's partitions.
	partitions []int
}

// ensureTopic checks that the topic has at least as many partitions as least says, and returns its
// shape. It creates a missing topic with the given number of partitions if the URI allows it. It
// calls onRetry, which may be nil, with each error that leads to a retry.
func (cl *cluster) ensureTopic(ctx context.Context, c *Config, topic string, least, partitions uint32, onRetry func(error)) (shape, error) {
	var s shape
	// A retry repeats all requests, because the topic may be deleted between two of them.
	err := retry(ctx, onRetry, func(ctx context.Context) (err error) {
		s, err = cl.tryTopic(ctx, c, topic, least, partitions)
		return err
	})
	if err != nil {
		return shape{}, problem(err, "topic %s: looking it up", topic)
	}
	return s, nil
}

// tryTopic is one attempt of ensureTopic.
func (cl *cluster) tryTopic(ctx context.Context, c *Config, topic string, least, partitions uint32) (shape, error) {
	found, refused := cl.lookUp(ctx, topic)
	switch {
	case refused == kafkago.UnknownTopicOrPartition && c.Create:
		return shape{}, cl.create(ctx, c, topic, partitions, false)
	case refused == kafkago.UnknownTopicOrPartition:
		return shape{}, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic, Err: errNoTopic,
			What:   fmt.Sprintf("topic %s doesn't exist, and the sink's URI says create=false", topic),
			Action: fmt.Sprintf("Create it with %d partitions, or say create=true.", partitions)}
	case refused != nil:
		return shape{}, refused
	}
	if n := found.partitions(); n < least {
		return shape{}, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic, Final: true,
			What: fmt.Sprintf("topic %s has %d partitions, the namespace %d", topic, n, least), Err: errFewPartitions,
			Action: fmt.Sprintf("Name another topic in the sink's URI, or add partitions to this one: kafka-topics.sh --alter --topic %s --partitions %d.", topic, least)}
	}
	s, err := cl.shapeOf(ctx, c, topic)
	for n := range found.leaders {
		s.partitions = append(s.partitions, n)
	}
	s.id = found.id
	return s, err
}

// create creates the topic. After a success it returns an error that leads to a retry, because some
// brokers may not know the topic yet. A dry run only asks whether it could be created, and returns
// nil if so.
func (cl *cluster) create(ctx context.Context, c *Config, topic string, partitions uint32, dry bool) error {
	request := createtopics.RequestTopic{Name: topic, NumPartitions: int32(partitions), ReplicationFactor: brokersDefault}
	if c.Replication != 0 {
		request.ReplicationFactor = int16(c.Replication)
	}
	for _, name := range slices.Sorted(maps.Keys(c.TopicConfig)) {
		request.Configs = append(request.Configs, createtopics.RequestConfig{Name: name, Value: c.TopicConfig[name]})
	}
	answer, err := cl.askAny(ctx, &createtopics.Request{Topics: []createtopics.RequestTopic{request},
		TimeoutMs: int32(createTimeout.Milliseconds()), ValidateOnly: dry})
	if err != nil {
		return err
	}
	r := answer.(*createtopics.Response)
	if len(r.Topics) != 1 {
		return fmt.Errorf("creation of one topic: %w", errNotKafka)
	}
	switch refused := code(r.Topics[0].ErrorCode); refused {
	case nil, kafkago.TopicAlreadyExists:
		if dry {
			return nil
		}
		return kafkago.LeaderNotAvailable
	default:
		return fmt.Errorf("creating it with %d partitions: %w: %s", partitions, refused, r.Topics[0].ErrorMessage)
	}
}

// shapeOf asks for the topic's settings. If the broker doesn't allow that, its defaults and the
// URI's settings are assumed.
func (cl *cluster) shapeOf(ctx context.Context, c *Config, topic string) (shape, error) {
	s := shape{compacted: hasCompact(c.TopicConfig[configCleanup]), limit: fallbackMessageBytes}
	switch settings, err := cl.settings(ctx, topic); {
	case err == nil:
		s.compacted, s.endless = hasCompact(settings[configCleanup]), settings[configCleanup] == policyCompact
		s.expires = !s.endless
		if n, err := strconv.Atoi(settings[configMaxMessage]); err == nil {
			s.limit = n
		}
	case judge(err).retry || judge(err).code != changefeed.CodeBrokerAuth:
		return shape{}, fmt.Errorf("reading its settings: %w", err)
	}
	if c.MaxMessageBytes != 0 {
		s.limit = min(s.limit, c.MaxMessageBytes)
	}
	s.limit = min(s.limit, maxBatchBytes)
	return s, nil
}

func (cl *cluster) settings(ctx context.Context, topic string) (map[string]string, error) {
	answer, err := cl.askAny(ctx, &describeconfigs.Request{Resources: []describeconfigs.RequestResource{
		{ResourceType: int8(kafkago.ResourceTypeTopic), ResourceName: topic, ConfigNames: []string{configCleanup, configMaxMessage}}}})
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, r := range answer.(*describeconfigs.Response).Resources {
		if err := code(r.ErrorCode); err != nil {
			return nil, fmt.Errorf("%w: %s", err, r.ErrorMessage)
		}
		for _, e := range r.ConfigEntries {
			settings[e.ConfigName] = e.ConfigValue
		}
	}
	return settings, nil
}

// hasCompact reports whether a cleanup policy, which is a list, includes compaction.
func hasCompact(policy string) bool {
	for _, p := range strings.Split(policy, ",") {
		if strings.TrimSpace(p) == policyCompact {
			return true
		}
	}
	return false
}
