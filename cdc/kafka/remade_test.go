package kafka

import (
	"testing"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

// deleteTopic returns when the broker has learned of the deletion, which the controller confirms earlier.
func deleteTopic(t *testing.T, b *broker, topic string) {
	t.Helper()
	r, err := b.admin().DeleteTopics(t.Context(), &kafkago.DeleteTopicsRequest{Topics: []string{topic}})
	succeeds(t, err)
	succeeds(t, r.Errors[topic])
	awaitTopic(t, b, topic, kafkago.UnknownTopicOrPartition)
}

// awaitTopic waits until the broker's metadata has this error for a topic.
func awaitTopic(t *testing.T, b *broker, topic string, want error) {
	t.Helper()
	cl := newSink(t, b, topic, "").cluster
	testkit.Eventually(t, "the broker's metadata", func() bool {
		m, err := cl.describe(t.Context(), topic)
		succeeds(t, err)
		return code(m.Topics[0].ErrorCode) == want
	})
}

// remake deletes and recreates a topic, as a broker does that creates topics on demand.
func remake(t *testing.T, b *broker, topic string) {
	t.Helper()
	deleteTopic(t, b, topic)
	r, err := b.admin().CreateTopics(t.Context(), &kafkago.CreateTopicsRequest{
		Topics: []kafkago.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}})
	succeeds(t, err)
	succeeds(t, r.Errors[topic])
	awaitTopic(t, b, topic, nil)
}

// TestRemadeTopic recreates a topic under its writer. The new topic must not be taken for the old
// one, whatever it contains.
func TestRemadeTopic(t *testing.T) {
	topic, ctx := topicOf(t), within(t, testkit.Patience)
	s := newSink(t, shared(t), topic, "")
	a, _ := open(t, s, 1)
	appendTo(t, a, changes(1, 9)...)
	remake(t, shared(t), topic)
	// The broker doesn't know the producer. It may refuse the batch or accept it.
	if e := trouble(t, a.Append(ctx, batch(change(9, "lonely")))); e.Final {
		t.Errorf("the writer gives up for good: %+v", *e)
	}
	after, _ := open(t, s, 2)
	if a.topicID == "" || after.topicID == a.topicID {
		t.Errorf("the topic had id %q, and has %q now", a.topicID, after.topicID)
	}
	if again, _ := open(t, s, 3); again.topicID != after.topicID {
		t.Errorf("the same topic has ids %q and %q", after.topicID, again.topicID)
	}
}

// TestEmptyTopic checks that a topic emptied by retention is told apart from one that never had a
// record.
func TestEmptyTopic(t *testing.T) {
	topic, ctx := topicOf(t), within(t, testkit.Patience)
	s := newSink(t, shared(t), topic, "topic-config.retention.ms=500")
	resume := func(epoch uint64) changefeed.Resume {
		t.Helper()
		w, err := s.Open(ctx, target(epoch))
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		return w.Resume()
	}
	if r := resume(1); r.Known || r.Expired || r.Store == "" {
		t.Errorf("a new topic: %+v", r)
	}
	a, _ := open(t, s, 2)
	appendTo(t, a, changes(1, 3)...)
	c := batchReader{cluster: s.cluster, topic: topic}
	testkit.Eventually(t, "the topic to be emptied", func() bool {
		first, err := c.first(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return first >= a.next
	})
	if r := resume(3); r.Known || !r.Expired || r.Store != a.topicID {
		t.Errorf("a topic that was emptied: %+v", r)
	}
}
