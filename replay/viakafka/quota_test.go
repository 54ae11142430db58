package viakafka_test

import (
	"fmt"
	"strings"
	"testing"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
)

// limitedBroker starts a broker with a quota, and returns the URI of a link.
func limitedBroker(t *testing.T, quota string, perSecond float64) string {
	testkit.NeedsProcess(t)
	broker, err := processes.StartKafka(t.Context(),
		processes.KafkaOptions{Dir: t.TempDir(), Properties: map[string]string{"quota.window.num": "3"}})
	must(t, err)
	t.Cleanup(broker.Kill)
	transport := &kafkago.Transport{}
	defer transport.CloseIdleConnections()
	admin := &kafkago.Client{Addr: kafkago.TCP(broker.Addr()), Transport: transport}
	set, err := admin.AlterClientQuotas(t.Context(), &kafkago.AlterClientQuotasRequest{
		Entries: []kafkago.AlterClientQuotaEntry{{
			Entities: []kafkago.AlterClientQuotaEntity{{EntityType: "client-id", EntityName: "zankv-cdc"}},
			Ops:      []kafkago.AlterClientQuotaOps{{Key: quota, Value: perSecond}},
		}},
	})
	must(t, err)
	must(t, set.Entries[0].Error)
	return "kafka://" + broker.Addr() + "/link"
}

// The broker serves 600 kB in its window of 2 s, which is less than a consumer's usual fetch.
//
//zankv:test system
func TestLinkUnderReadQuota(t *testing.T) {
	t.Parallel()
	uri := limitedBroker(t, "consumer_byte_rate", 300_000)
	a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
	start(t, a.GRPC, uri+"?compression=none&max-message-bytes=100000")
	consumer := start(t, uri, b.GRPC)
	pairtest.AllArrives(t, a, b)
	fullSyncs, value := consumer.fullSyncs(), strings.Repeat("x", 10_000)
	for i := range 400 {
		pairtest.MustSet(t, a, fmt.Sprint("key", i), value)
	}
	push(t, a, "list", 10)
	testkit.Await(t, "the finding", func() error {
		p := consumer.Partitions()[0].Progress
		if e := p.Trouble; p.State != changefeed.Warning || e.Code != changefeed.CodeBrokerThrottled ||
			!strings.Contains(e.Action, "consumer_byte_rate") {
			return fmt.Errorf("it is %s, with %v", p.State, e)
		}
		return nil
	})
	same(t, a, b, "list")
	if log := consumer.logged(); consumer.fullSyncs() != fullSyncs || strings.Contains(log, "hit an error") {
		t.Errorf("the quota has interrupted the link:\n%s", log)
	}
}

// The producer's own stream has no lag while it writes a target's snapshot.
//
//zankv:test system
func TestFullSyncUnderWriteQuota(t *testing.T) {
	t.Parallel()
	uri := limitedBroker(t, "producer_byte_rate", 200_000)
	a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
	for i := range 1000 {
		pairtest.MustSet(t, a, fmt.Sprint("key", i), strings.Repeat("x", 10_000))
	}
	producer := start(t, a.GRPC, uri+"?compression=none&max-message-bytes=100000")
	start(t, uri, b.GRPC)
	testkit.Await(t, "the finding", func() error {
		if producer.fullSyncs() > 0 {
			t.Fatal("the snapshot is in the topic, and the quota was never named")
		}
		if e := producer.Progress().Trouble; e == nil || e.Code != changefeed.CodeBrokerThrottled {
			return fmt.Errorf("the producer reports %v", e)
		}
		return nil
	})
}
