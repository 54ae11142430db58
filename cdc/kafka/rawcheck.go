package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	kafkago "github.com/segmentio/kafka-go"
)

// Check returns an error unless the brokers can be reached and all needs can be met. It changes no
// topic. One error names all missing rights. A missing topic passes, unless it is to be created and
// can't be.
//
// Brokers before Kafka 2.3 don't tell a user's rights. There a missing right to read or write
// shows at its first use.
func (c *RawClient) Check(ctx context.Context, needs ...RawNeeds) error {
	var missing []string
	for _, need := range needs {
		if err := validateTopic(need.Topic); err != nil {
			return unusable(ErrRefused, strings.TrimPrefix(err.Error(), "kafka: "), "name another topic")
		}
		var lacks []string
		err := c.retry(ctx, func(ctx context.Context) (err error) {
			lacks, err = c.checkTopic(ctx, &need)
			return err
		})
		if err != nil {
			return c.explain(err, "checking topic %s", need.Topic)
		}
		if len(lacks) > 0 {
			missing = append(missing, fmt.Sprintf("%s on topic %s", strings.Join(lacks, ", "), need.Topic))
		}
	}
	if len(missing) == 0 && slices.ContainsFunc(needs, func(n RawNeeds) bool { return n.Write }) {
		_, err := c.newProducer(ctx)
		return err
	}
	if len(missing) > 0 {
		return c.denied(strings.Join(missing, "; "))
	}
	return nil
}

// checkTopic returns the rights that are missing for a topic. If there are none, it checks the
// topic's shape.
func (c *RawClient) checkTopic(ctx context.Context, need *RawNeeds) (lacks []string, err error) {
	m, err := c.cluster.describe(ctx, need.Topic)
	if err != nil {
		return nil, err
	}
	topic := &m.Topics[0]
	refused := code(topic.ErrorCode)
	if refused == kafkago.TopicAuthorizationFailed { // whether the topic exists is hidden
		lacks = append([]string{"Describe"}, lacking(need, 0)...)
		if need.Create && c.config.Create {
			lacks = append(lacks, "Create (unless the topic exists)")
		}
		return lacks, nil
	}
	if topic.TopicAuthorizedOperations > 0 {
		lacks = lacking(need, topic.TopicAuthorizedOperations)
	}
	switch {
	case refused == nil && len(lacks) == 0:
		_, err = c.checkShape(ctx, need, uint32(len(topic.Partitions)))
		return nil, err
	case refused != kafkago.UnknownTopicOrPartition:
		return lacks, refused
	case !need.Create:
		return lacks, nil
	case !c.config.Create:
		return nil, unusable(ErrRefused,
			fmt.Sprintf("topic %s doesn't exist, and the URI has create=false", need.Topic),
			fmt.Sprintf("create it with %d partitions, or leave the option out", max(need.Partitions, 1)))
	}
	if err = c.create(ctx, need, true); errors.Is(err, kafkago.TopicAuthorizationFailed) {
		return append(lacks, "Create"), nil
	}
	return lacks, err
}

// lacking returns the needed rights that aren't in granted, which has a bit for each operation.
func lacking(need *RawNeeds, granted int32) (lacks []string) {
	for _, right := range []struct {
		needed    bool
		operation kafkago.ACLOperationType
		name      string
	}{
		{true, kafkago.ACLOperationTypeDescribeConfigs, "DescribeConfigs"},
		{need.Read, kafkago.ACLOperationTypeRead, "Read"},
		{need.Write, kafkago.ACLOperationTypeWrite, "Write"},
	} {
		if right.needed && granted&(1<<right.operation) == 0 {
			lacks = append(lacks, right.name)
		}
	}
	return lacks
}

// checkShape checks an existing topic's partitions and settings. It returns the size of the largest
// record batch.
func (c *RawClient) checkShape(ctx context.Context, need *RawNeeds, partitions uint32) (int, error) {
	settings, err := c.cluster.settings(ctx, need.Topic)
	if err != nil {
		return 0, fmt.Errorf("reading its settings (DescribeConfigs): %w", err)
	}
	limit, err := strconv.Atoi(settings[configMaxMessage])
	if err != nil {
		limit = fallbackMessageBytes
	}
	switch policy := settings[configCleanup]; {
	case hasCompact(policy):
		return 0, unusable(ErrRefused,
			fmt.Sprintf("topic %s is compacted (cleanup.policy=%s), so Kafka removes records that readers need",
				need.Topic, policy),
			"name a new topic, or delete this one")
	case partitions < need.Partitions:
		return 0, unusable(ErrRefused,
			fmt.Sprintf("topic %s has %d partitions, and %d are needed", need.Topic, partitions, need.Partitions),
			fmt.Sprintf("name a new topic, or run kafka-topics.sh --alter --topic %s --partitions %d",
				need.Topic, need.Partitions))
	case limit < MinMessageBytes && need.Write:
		return 0, unusable(ErrRefused, fmt.Sprintf("topic %s has max.message.bytes=%d", need.Topic, limit),
			fmt.Sprintf("raise it to at least %d, better to 1048588", MinMessageBytes))
	}
	if c.config.MaxMessageBytes != 0 {
		limit = min(limit, c.config.MaxMessageBytes)
	}
	return min(limit, maxBatchBytes), nil
}
