package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
)

// This file has what differs with a topic for each table: the topics aren't known in advance.

// tableTopics returns the topics that a changefeed is known to need: those of the filter's tables, or else those that
// already end with a state record of their table. In the second case it also asks whether more could be created.
func (s *Sink) tableTopics(ctx context.Context, cluster, namespace string, partitions uint32) ([]string, error) {
	var topics []string
	if s.spec != nil && len(s.spec.Filter.Tables) > 0 {
		for _, table := range s.spec.Filter.Tables {
			topics = append(topics, s.config.tableTopic(cluster, namespace, []byte(table)))
		}
		return topics[:min(len(topics), mostNamed)], nil
	}
	if err := s.checkCreation(ctx, s.config.tableTopic(cluster, namespace, nil), partitions); err != nil {
		return nil, err
	}
	l := &listing{sink: s, own: identity{cluster: cluster, namespace: namespace}}
	fitting, err := l.topics(ctx)
	if err != nil {
		return nil, problem(err, "asking the brokers for the changefeed's topics")
	}
	for _, topic := range slices.Sorted(maps.Keys(fitting))[:min(len(fitting), mostSampled)] {
		switch ours, err := l.endsWithState(ctx, topic); {
		case ours:
			topics = append(topics, topic)
		case err != nil && !errors.Is(err, kafkago.TopicAuthorizationFailed):
			return nil, problem(err, "topic %s: reading its end", topic)
		}
	}
	return topics, nil
}

const (
	// mostNamed and mostSampled bound the filter's topics and the existing topics that a check looks at, because it has
	// only seconds. The writers check each topic when they first need it.
	mostNamed   = 8
	mostSampled = 4
	// sampledRecords is the number of records that it reads of each.
	sampledRecords = 16
)

// endsWithState reports whether a state record that belongs there is among the last of a topic's first partition.
// Otherwise the topic's name may only happen to fit.
func (l *listing) endsWithState(ctx context.Context, topic string) (found bool, err error) {
	c := batchReader{cluster: l.sink.cluster, topic: topic}
	defer c.close()
	first, err := c.first(ctx)
	if err != nil {
		return false, err
	}
	end, err := c.end(ctx)
	if err != nil {
		return false, err
	}
	c.offset = max(first, end-sampledRecords)
	var r record
	err = c.each(ctx, end, func() error {
		for !found && !c.info.control {
			if ok, err := c.records.next(&r); err != nil || !ok {
				return err
			}
			found = r.ours && r.namespace == l.own.namespace && r.message.Kind == message.State &&
				l.belongs(&r.message, topic)
		}
		return nil
	})
	return found, err
}

// checkCreation returns an error if the brokers refuse the URI's settings for new topics. The name is only an
// example, so a missing right or a policy says nothing about the real ones.
func (s *Sink) checkCreation(ctx context.Context, example string, partitions uint32) error {
	if !s.config.Create {
		return nil
	}
	err := retry(ctx, nil, func(ctx context.Context) error {
		return s.cluster.create(ctx, s.config, example, partitions, true)
	})
	if err == nil || errors.Is(err, kafkago.TopicAuthorizationFailed) || errors.Is(err, kafkago.PolicyViolation) {
		return nil
	}
	return problem(err, "topic %s: asking whether it could be created", example)
}

// expectedLimit returns the largest record batch that any table's topic is expected to take. A writer reads no larger
// values from the store.
func (s *Sink) expectedLimit() int {
	created, _ := strconv.Atoi(s.config.TopicConfig[configMaxMessage]) // the brokers refuse an invalid one
	limit := max(created, defaultMessageBytes, s.catalog.largestLimit())
	return min(limit, cmp.Or(s.config.MaxMessageBytes, maxBatchBytes))
}

// TableBytes implements message.TableLimiter. If a topic takes more than was expected, the writer may have dropped a
// value that fits. The next writer expects that limit.
func (a *spread) TableBytes(ctx context.Context, table []byte) (int, error) {
	if !a.sink.config.byTable() {
		return a.max, nil
	}
	if n, known := a.tableBytes[string(table)]; known {
		return n, nil
	}
	topic := a.topic(table)
	s, err := a.stream(ctx, place{topic: topic})
	if err != nil {
		return 0, err
	}
	if s.MaxBytes() > a.max {
		return 0, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic, Action: actionReopen,
			What: fmt.Sprintf("topic %s takes larger messages than the topics so far: %d bytes", topic, s.limit)}
	}
	if len(a.tableBytes) < mostTopics && len(table) <= maxTopic {
		a.tableBytes[string(table)] = s.MaxBytes()
	}
	return s.MaxBytes(), nil
}
