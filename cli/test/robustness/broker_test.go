package robustness

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// broker is a real broker, and its administrator. Topics without an ACL are open to all.
type broker struct {
	*processes.Kafka
	admin *kgo.Client
}

func newBroker(t *testing.T, dir string) *broker {
	k, err := processes.StartKafka(patiently(t), processes.KafkaOptions{
		Dir: dir, Host: processes.Home, Properties: map[string]string{
			"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found": "true",
			// With the usual short session, the controller fences the broker on a busy machine.
			"broker.heartbeat.interval.ms": "2000", "broker.session.timeout.ms": "6000",
		},
	})
	succeeds(t, err)
	t.Cleanup(k.Kill)
	admin, err := kgo.NewClient(kgo.SeedBrokers(k.Addr()))
	succeeds(t, err)
	t.Cleanup(admin.Close)
	b := &broker{Kafka: k, admin: admin}
	// The first requests load classes. On a busy machine a syncer wouldn't wait for that.
	b.create(t, "first", 1, "delete")
	b.write(t, "first", "record")
	b.ends(t, "first")
	return b
}

func (b *broker) uri(topic string) string { return "kafka://" + b.Addr() + "/" + topic }

// ask sends a request whose response has the type R.
func ask[R kmsg.Response](t *testing.T, b *broker, request kmsg.Request) R {
	t.Helper()
	response, err := b.admin.Request(patiently(t), request)
	succeeds(t, err)
	return response.(R)
}

// topics returns the topics whose names have a prefix.
func (b *broker) topics(t *testing.T, prefix string) map[string]kmsg.MetadataResponseTopic {
	t.Helper()
	all := map[string]kmsg.MetadataResponseTopic{}
	for _, topic := range ask[*kmsg.MetadataResponse](t, b, kmsg.NewPtrMetadataRequest()).Topics {
		if strings.HasPrefix(*topic.Topic, prefix) {
			all[*topic.Topic] = topic
		}
	}
	return all
}

// ends returns the end offset of each partition of the topics whose names have a prefix.
func (b *broker) ends(t *testing.T, prefix string) map[string][]int64 {
	t.Helper()
	const latest = -1
	ends := map[string][]int64{}
	for name, topic := range b.topics(t, prefix) {
		ends[name] = make([]int64, len(topic.Partitions))
		for n := range ends[name] {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = int32(n), latest
			r := kmsg.NewPtrListOffsetsRequest()
			r.Topics = []kmsg.ListOffsetsRequestTopic{
				{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
			}
			testkit.Await(t, "a leader of "+name, func() error {
				got := ask[*kmsg.ListOffsetsResponse](t, b, r).Topics[0].Partitions[0]
				ends[name][n] = got.Offset
				return kerr.ErrorForCode(got.ErrorCode)
			})
		}
	}
	return ends
}

// expire removes the records before these offsets, as retention does.
func (b *broker) expire(t *testing.T, before map[string][]int64) {
	t.Helper()
	r := kmsg.NewPtrDeleteRecordsRequest()
	for name, offsets := range before {
		topic := kmsg.DeleteRecordsRequestTopic{Topic: name}
		for n, offset := range offsets {
			p := kmsg.DeleteRecordsRequestTopicPartition{Partition: int32(n), Offset: offset}
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	for _, topic := range ask[*kmsg.DeleteRecordsResponse](t, b, r).Topics {
		for _, p := range topic.Partitions {
			succeeds(t, kerr.ErrorForCode(p.ErrorCode))
		}
	}
}

// remove deletes the topics whose names have a prefix. There must be some.
func (b *broker) remove(t *testing.T, prefix string) {
	t.Helper()
	old := b.topics(t, prefix)
	if len(old) == 0 {
		t.Fatalf("no topic's name begins with %s", prefix)
	}
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.TopicNames = slices.Collect(maps.Keys(old))
	for _, name := range r.TopicNames {
		r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	for _, topic := range ask[*kmsg.DeleteTopicsResponse](t, b, r).Topics {
		succeeds(t, kerr.ErrorForCode(topic.ErrorCode))
	}
	testkit.Await(t, "the deletion", func() error {
		for name, topic := range b.topics(t, prefix) {
			if topic.TopicID == old[name].TopicID {
				return fmt.Errorf("%s is still there", name)
			}
		}
		return nil
	})
}

// create makes a topic with a cleanup policy.
func (b *broker) create(t *testing.T, name string, partitions int32, policy string) {
	t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: partitions, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: &policy}},
	}}
	succeeds(t, kerr.ErrorForCode(ask[*kmsg.CreateTopicsResponse](t, b, r).Topics[0].ErrorCode))
	testkit.Eventually(t, "topic "+name, func() bool { return len(b.topics(t, name)[name].Partitions) > 0 })
}

// write appends a record to a topic.
func (b *broker) write(t *testing.T, topic, value string) {
	t.Helper()
	succeeds(t, b.admin.ProduceSync(patiently(t), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

// allow gives all clients rights to the topics whose names have a prefix. With the first call they
// lose all other rights there.
func (b *broker) allow(t *testing.T, prefix string, operations ...kmsg.ACLOperation) {
	t.Helper()
	r := kmsg.NewPtrCreateACLsRequest()
	for _, operation := range operations {
		r.Creations = append(r.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: prefix,
			ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
			Principal:           "User:ANONYMOUS", Host: "*", Operation: operation,
			PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	for _, result := range ask[*kmsg.CreateACLsResponse](t, b, r).Results {
		succeeds(t, kerr.ErrorForCode(result.ErrorCode))
	}
	for _, operation := range operations {
		testkit.Eventually(t, "the ACL", func() bool {
			return len(ask[*kmsg.DescribeACLsResponse](t, b, &kmsg.DescribeACLsRequest{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &prefix,
				ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed,
				Operation:           operation, PermissionType: kmsg.ACLPermissionTypeAllow,
			}).Resources) > 0
		})
	}
}
