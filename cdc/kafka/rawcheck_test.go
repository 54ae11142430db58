package kafka

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestRawURIRefused(t *testing.T) {
	for uri, want := range map[string]string{
		"kafka://b:1":                                           "no topic",
		"kafka://b:1/{cluster}":                                 "letters",
		"kafka://b:1/t?tombstones=true":                         "only for changefeeds",
		"kafka://b:1/t?heartbeat-topic=h":                       "only for changefeeds",
		"kafka://b:1/t?topic-config.cleanup.policy=compact":     "compaction",
		"kafka://b:1/t?password=hunter2":                        "password-file",
		"kafka://b:1/t?acks=1":                                  "always all",
		"kafka://b:1/t?sasl=plain&user=u&password-env=NOT_HERE": "NOT_HERE",
	} {
		_, err := NewRawClient(uri)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", uri, err, want)
		}
	}
}

func TestRawTopicRefused(t *testing.T) {
	b, ctx := shared(t), within(t, testkit.Patience)
	for query, want := range map[string]string{
		"create=false":                   "create it with 2 partitions",
		"replication=3":                  "number of brokers",
		"topic-config.retention.ms=long": "topic-config",
		"tls=true":                       "tls",
	} {
		c := rawClient(t, b, topicOf(t), query)
		failsWith(t, c.Check(ctx, allOf(c, 2)), ErrRefused, want)
	}
	c := rawClient(t, b, topicOf(t), "")
	succeeds(t, c.Check(ctx, allOf(c, 1)))
	_, err := c.Open(ctx, RawNeeds{Topic: c.Topic(), Read: true})
	failsWith(t, err, ErrNoTopic, "doesn't exist") // so Check created nothing
	rawTopic(t, c, allOf(c, 1))
	_, err = c.Open(ctx, allOf(c, 2))
	failsWith(t, err, ErrRefused, "--partitions 2")
	for _, s := range [][2]string{{"max.message.bytes", "100"}, {"cleanup.policy", "compact,delete"}} {
		setTopic(t, c.Topic(), s[0], s[1])
		testkit.Eventually(t, "the refusal of "+s[0], func() bool {
			err = c.Check(ctx, allOf(c, 1))
			return err != nil && strings.Contains(err.Error(), s[0]+"="+s[1])
		})
		failsWith(t, err, ErrRefused)
	}
}

func TestRawNoBroker(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := rawClient(t, &broker{addr: "one:1,two:1"}, "t", "")
		c.cluster.dialer.network = func(_ context.Context, network, addr string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: network + " " + addr, Err: syscall.ECONNREFUSED}
		}
		failsWith(t, c.Check(t.Context(), allOf(c, 1)), nil, "one:1", "two:1", "advertised.listeners")
		c.cluster.dialer.network = (&script{raw: []byte("HTTP/1.1 400 Bad Request\r\n")}).dial
		failsWith(t, c.Check(t.Context(), allOf(c, 1)), ErrRefused, "correct the address")
	})
}

// TestRawRights grants one right after the other, until the check passes. These rights must suffice.
//
//zankv:test release
func TestRawRights(t *testing.T) {
	const login = "sasl=plain&password-env=RAW_PASSWORD&user="
	t.Setenv("RAW_PASSWORD", "secret")
	b := startBroker(t, login+"admin", `sasl.enabled.mechanisms=PLAIN
listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  user_admin="secret" user_syncer="secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
`, "--protocol", "SASL_PLAINTEXT")
	ctx, admin := within(t, testkit.Patience), b.admin()
	admin.Transport = &kafkago.Transport{SASL: plain.Mechanism{Username: "admin", Password: "secret"}}
	for query, want := range map[string]string{
		login + "nobody": "Authentication failed",
		"sasl=scram-sha-256&password-env=RAW_PASSWORD&user=syncer": "it has [PLAIN]",
		"": "sasl",
	} {
		c := rawClient(t, b, "t", query)
		failsWith(t, c.Check(ctx, allOf(c, 1)), ErrRefused, want)
	}

	c := rawClient(t, b, "t", login+"syncer")
	needs := []RawNeeds{allOf(c, 1), {Topic: "t.acks", Read: true}}
	failsWith(t, c.Check(ctx, needs...), ErrRefused, "kafka-acls.sh", "user syncer lacks Describe, DescribeConfigs, "+
		"Read, Write, Create (unless the topic exists) on topic t; Describe, DescribeConfigs, Read on topic t.acks")
	for _, step := range []struct {
		grant kafkago.ACLOperationType
		lacks string
	}{
		{kafkago.ACLOperationTypeDescribe, "DescribeConfigs, Read, Write, Create on topic t; DescribeConfigs, Read on"},
		{kafkago.ACLOperationTypeRead, "DescribeConfigs, Write, Create on topic t; DescribeConfigs on topic t.acks:"},
		{kafkago.ACLOperationTypeDescribeConfigs, "Write, Create on topic t:"},
		{kafkago.ACLOperationTypeCreate, "Write on topic t:"},
		{kafkago.ACLOperationTypeWrite, ""},
	} {
		_, err := c.Open(ctx, needs[0])
		failsWith(t, err, ErrRefused)
		r, err := admin.CreateACLs(ctx, &kafkago.CreateACLsRequest{ACLs: []kafkago.ACLEntry{{
			ResourceType: kafkago.ResourceTypeTopic, ResourceName: "t", ResourcePatternType: kafkago.PatternTypePrefixed,
			Principal: "User:syncer", Host: "*", Operation: step.grant, PermissionType: kafkago.ACLPermissionTypeAllow}}})
		succeeds(t, err)
		succeeds(t, errors.Join(r.Errors...))
		testkit.Await(t, "the effect of "+step.grant.String(), func() error {
			err := c.Check(ctx, needs...)
			switch {
			case step.lacks == "":
				return err
			case err == nil:
				t.Fatalf("the check passes without %s", step.lacks)
			case strings.Contains(err.Error(), "lacks "+step.lacks):
				return nil
			}
			return err
		})
	}
	_, err := c.Open(ctx, RawNeeds{Topic: "t", Read: true})
	failsWith(t, err, ErrNoTopic) // the refused calls created nothing
	topic := rawTopic(t, c, needs[0])
	succeeds(t, writeNumbered(ctx, topic, 0, 0, 3, ""))
	succeeds(t, readNumbered(ctx, topic.Reader(0, 0, 0), 0, 3, ""))
}
