package kafka

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/message"
	"github.com/zankv/zankv/cdc/sink/sinktest"
)

// Whoever keeps the last record of each key has the store's content, also after FLUSHDB and snapshots,
// and wherever the records go.
//
//zankv:test system
func TestGoneKeysGetTombstones(t *testing.T) {
	b := shared(t)
	k := sinktest.Kind{Open: func(s *changefeed.Spec) (changefeed.Sink, error) { return OpenSpec(s, nil) }}
	for name, c := range map[string]struct {
		spec     changefeed.Spec
		template string
		tables   []string
		first    uint32
	}{
		"compacted": {template: "?topic-config.cleanup.policy=compact", tables: []string{""}, first: 3},
		"murmur2": {spec: changefeed.Spec{Partitioner: changefeed.Murmur2, Format: changefeed.Debezium, Schemas: true},
			tables: []string{""}},
		"tables": {template: ".{table}", tables: []string{"._", ".a", ".b", ".secret"}, first: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topic := topicOf(t)
			c.spec.SinkURI = "kafka://" + b.addr + "/" + topic + c.template
			k.States(t, c.spec, func() [][]byte {
				last := map[string][]byte{}
				for _, table := range c.tables {
					for n := c.first; n < 4; n++ {
						for _, m := range partitionOf(t, b, topic+table, "", n) {
							if m.Key == nil {
								t.Fatalf("a %s without a key", m.Kind)
							}
							if last[string(m.Key)] = m.Value; m.Value == nil {
								delete(last, string(m.Key))
							}
						}
					}
				}
				return slices.Collect(maps.Values(last))
			})
		})
	}
}

// A listing says when retention has removed records that readers may have.
func TestListingAfterRetention(t *testing.T) {
	b, ctx, topic := shared(t), within(t, testkit.Patience), topicOf(t)
	s, _, err := newSink(t, b, topic, "").open(ctx, target(1))
	if err != nil {
		t.Fatal(err)
	}
	list := func() (keys []string, lacks string, err error) {
		records, err := s.List(ctx)
		if err == nil {
			lacks, err = records(ctx, func(m *message.Message) error { keys = append(keys, string(m.Key)); return nil })
		}
		return keys, lacks, err
	}
	if err := s.Append(ctx, batch(state("a", "1"))); err != nil {
		t.Fatal(err)
	}
	if keys, lacks, err := list(); err != nil || lacks != "" || !slices.Equal(keys, []string{"a"}) {
		t.Fatalf("%q, lacks %q: %v", keys, lacks, err)
	}
	r, err := b.admin().AlterConfigs(ctx, &kafkago.AlterConfigsRequest{Resources: []kafkago.AlterConfigRequestResource{{
		ResourceType: kafkago.ResourceTypeTopic, ResourceName: topic, Configs: []kafkago.AlterConfigRequestConfig{{Name: "retention.ms", Value: "1"}}}}})
	if err != nil || errors.Join(slices.Collect(maps.Values(r.Errors))...) != nil {
		t.Fatal(err, r)
	}
	testkit.Eventually(t, "the listing to name the retention", func() bool {
		_, lacks, err := list()
		return err == nil && strings.Contains(lacks, "retention")
	})
}
