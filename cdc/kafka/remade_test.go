package kafka

import (
	"testing"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
)

// remake deletes and recreates a topic, as a broker does that creates topics on demand.
func remake(t *testing.T, b *broker, topic string) {
	t.Helper()
	admin, ctx := b.admin(), within(t, testkit.Patience)
	r, err := admin.DeleteTopics(ctx, &kafkago.DeleteTopicsRequest{Topics: []string{topic}})
	if err == nil {
		err = r.Errors[topic]
	}
	if err != nil {
		t.Fatal(err)
	}
	testkit.Await(t, "the end of the deletion", func() error {
		c, err := admin.CreateTopics(ctx, &kafkago.CreateTopicsRequest{Topics: []kafkago.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}})
		if err != nil {
			t.Fatal(err)
		}
		return c.Errors[topic]
	})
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
