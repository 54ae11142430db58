//zankv:test system
package viakafka

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// broker is the real broker of all tests. The first one that needs it starts it.
var broker struct {
	sync.Once
	*processes.Kafka
	dir    string
	err    error
	topics atomic.Int64
}

func TestMain(m *testing.M) {
	m.Run()
	if broker.Kafka != nil {
		broker.Kill()
	}
	if broker.dir != "" {
		os.RemoveAll(broker.dir)
	}
}

// Must ends the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Topic is a link's name at the broker.
type Topic struct {
	Name, URI string
	Admin     *kafkago.Client
}

// NewTopic returns a name that no other test has.
func NewTopic(t testing.TB) *Topic {
	t.Helper()
	testkit.NeedsProcess(t)
	broker.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		if broker.dir, broker.err = os.MkdirTemp("", "zankv-viakafka-"); broker.err == nil {
			quick := map[string]string{"log.retention.check.interval.ms": "100", "log.initial.task.delay.ms": "100"}
			broker.Kafka, broker.err = processes.StartKafka(ctx,
				processes.KafkaOptions{Dir: broker.dir, Properties: quick})
		}
	})
	Must(t, broker.err)
	name, transport := fmt.Sprint("link", broker.topics.Add(1)), &kafkago.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return &Topic{
		Name: name, URI: "kafka://" + broker.Addr() + "/" + name,
		Admin: &kafkago.Client{Addr: kafkago.TCP(broker.Addr()), Transport: transport},
	}
}

// Create creates the topic with a suffix, and with settings such as "cleanup.policy=compact".
func (x *Topic) Create(t testing.TB, suffix string, partitions int, settings ...string) {
	t.Helper()
	topic := kafkago.TopicConfig{Topic: x.Name + suffix, NumPartitions: partitions, ReplicationFactor: 1}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		topic.ConfigEntries = append(topic.ConfigEntries, kafkago.ConfigEntry{ConfigName: name, ConfigValue: value})
	}
	r, err := x.Admin.CreateTopics(t.Context(), &kafkago.CreateTopicsRequest{Topics: []kafkago.TopicConfig{topic}})
	Must(t, err)
	Must(t, r.Errors[topic.Topic])
}

// Delete deletes the topics with these suffixes.
func (x *Topic) Delete(t testing.TB, suffixes ...string) {
	t.Helper()
	for _, suffix := range suffixes {
		r, err := x.Admin.DeleteTopics(t.Context(), &kafkago.DeleteTopicsRequest{Topics: []string{x.Name + suffix}})
		Must(t, err)
		Must(t, r.Errors[x.Name+suffix])
	}
}

// Set replaces the settings of the topic with a suffix by one.
func (x *Topic) Set(t testing.TB, suffix, name, value string) {
	t.Helper()
	r, err := x.Admin.AlterConfigs(t.Context(),
		&kafkago.AlterConfigsRequest{Resources: []kafkago.AlterConfigRequestResource{{
			ResourceType: kafkago.ResourceTypeTopic, ResourceName: x.Name + suffix,
			Configs: []kafkago.AlterConfigRequestConfig{{Name: name, Value: value}},
		}}})
	Must(t, err)
	for _, err := range r.Errors {
		Must(t, err)
	}
}

// Expire has retention remove the present records of a log's first partition.
func (x *Topic) Expire(t testing.TB, namespace string) {
	t.Helper()
	retain := func(ms string) { x.Set(t, ".log."+namespace, "retention.ms", ms) }
	all, err := newTopics(x.URI)
	Must(t, err)
	defer all.client.Close()
	look := func() *shelf {
		s, err := all.inspecting().shelf(t.Context(), address{kindLog, namespace}, 0, 1)
		Must(t, err)
		return s
	}
	end := look().End
	retain("1")
	testkit.Eventually(t, "the records to expire", func() bool { return look().First >= end })
	retain("-1")
}
