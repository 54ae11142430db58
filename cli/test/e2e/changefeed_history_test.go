package e2e

import (
	"fmt"
	"testing"

	"github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	topics "github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cli/test/robustness"
)

// one returns a cluster of one node and one partition.
func one(t *testing.T) *processes.Cluster {
	t.Helper()
	return ownCluster(t, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1})
}

// remakeTopic deletes a topic and recreates it at once, as a broker does that creates topics on a
// consumer's request.
func remakeTopic(t *testing.T, k *processes.Kafka, topic string) {
	t.Helper()
	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	admin := &kafka.Client{Addr: kafka.TCP(k.Addr()), Transport: transport, Timeout: testkit.Patience}
	deleted, err := admin.DeleteTopics(t.Context(), &kafka.DeleteTopicsRequest{Topics: []string{topic}})
	must(t, "delete", err)
	must(t, "delete "+topic, deleted.Errors[topic])
	testkit.Await(t, "another topic", func() error {
		made, err := admin.CreateTopics(t.Context(), &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}})
		if err == nil {
			err = made.Errors[topic]
		}
		return err
	})
}

// TestChangefeedTopicDeleted deletes a changefeed's topic while it runs, and recreates it at once.
// The new topic must get the whole state, and the changefeed must report the trouble. The topic
// begins with a change that needs the state before it: the writer notices the loss when the broker
// has accepted a batch.
//
//zankv:test system
func TestChangefeedTopicDeleted(t *testing.T) {
	t.Parallel()
	c, k := one(t), sharedBroker(t)
	f := newFeed(t, c, k, "default", "deleted", "")
	clients(t, c, "default", 400)
	must(t, "RPUSH", f.bound.RPush(t.Context(), "before", 1, 2).Err())
	f.caughtUp(t)
	_, err := f.topic.Stop()
	must(t, "the topic", err)
	remakeTopic(t, k, f.id)
	must(t, "RPOP", f.bound.RPop(t.Context(), "before").Err())
	clients(t, c, "default", 50)
	q := f.until(t, "it is told", func(q *robustness.Feed) bool { return q.Trouble != nil && q.Trouble.Code == changefeed.CodeSinkBehind })
	t.Logf("%+v", q.Trouble)
	must(t, "SET", f.bound.Set(t.Context(), "last", "", 0).Err())
	hasKey(t, f.source, "last")
	checkConsumer(t, k, f.id, content(t, c))
	report, err := f.Verify(bounded(t), f.source)
	must(t, "verify", err)
	t.Log(report)
}

// content returns a cluster's content.
func content(t *testing.T, c *processes.Cluster) map[string]robustness.Entry {
	t.Helper()
	all, err := robustness.ReadStore(bounded(t), c.Nodes[0].Bound("default"))
	must(t, "read", err)
	return all
}

// TestChangefeedOfRebuiltCluster rebuilds a cluster under its old id and creates its changefeed
// again for the same topic. No event of the new history may follow the old one. Each remedy must
// give consumers the whole state.
func TestChangefeedOfRebuiltCluster(t *testing.T) {
	t.Parallel()
	k, before := sharedBroker(t), one(t)
	write := func(c *processes.Cluster, name string, n int) {
		t.Helper()
		client := plain(t, c.Nodes[0].Bound("default"))
		for i := range n {
			must(t, "SET", client.Set(t.Context(), fmt.Sprint(name, ":", i), i, 0).Err())
			must(t, "HSET", client.HSet(t.Context(), fmt.Sprint(name, ":h", i%3), i, i).Err())
		}
	}
	f := newFeed(t, before, k, "default", "rebuilt", "")
	write(before, "old", 30)
	f.caughtUp(t)
	_, err := f.topic.Stop()
	must(t, "the topic", err)
	old := content(t, before)
	before.Kill()

	c := one(t)
	write(c, "new", 5)
	f = createFeed(t, c, k, "default", "rebuilt", "")
	refused := f.until(t, "it is refused", func(q *robustness.Feed) bool { return q.State == changefeed.Failed })
	if refused.Trouble.Code != changefeed.CodeHistory {
		t.Errorf("refused with %+v", refused.Trouble)
	}
	checkConsumer(t, k, f.id, old)

	f.ask(t, nil, "changefeed", "pause", "-c", f.id)
	f.ask(t, nil, "checkpoint", "set", "-c", f.id, "--partition", "all", "--snapshot")
	f.ask(t, nil, "changefeed", "resume", "-c", f.id)
	write(c, "later", 3)
	hasKey(t, f.source, "later:h2")
	checkConsumer(t, k, f.id, content(t, c))
	report, err := f.Verify(bounded(t), f.source)
	must(t, "verify", err)
	t.Log(report)

	f.ask(t, nil, "changefeed", "pause", "-c", f.id)
	f.ask(t, nil, "changefeed", "update", "-c", f.id, "--sink-uri", f.source+"-anew", "--no-confirm")
	f.ask(t, nil, "changefeed", "resume", "-c", f.id)
	write(c, "last", 3)
	hasKey(t, f.source+"-anew", "last:h2")
	checkConsumer(t, k, f.id+"-anew", content(t, c))
}

// hasKey returns when a topic has a change of a key.
func hasKey(t *testing.T, uri, key string) {
	t.Helper()
	c, err := topics.ParseURI(uri)
	must(t, "the topic's URI", err)
	topic, err := topics.OpenTopic(bounded(t), c, "", "")
	must(t, "the topic", err)
	defer topic.Close()
	for r := topic.Reader(0, -1, -1); ; {
		m, err := r.Next(bounded(t))
		must(t, "read up to "+key, err)
		if string(m.Key) == key {
			return
		}
	}
}
