package app

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/kafka"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/replay/viakafka"
)

// examine returns what doctor finds about the changefeeds and links of a cluster now, and an hour later
// if nothing more were confirmed. Both rest on one look at the changefeeds, whose states go on changing.
func examine(t *testing.T, s *pairtest.Side) (now, late doctor.Report) {
	t.Helper()
	service, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	all, err := service.List(pairtest.Context(t), "")
	if err != nil {
		t.Fatal(err)
	}
	nodes := client.Dial([]string{s.GRPC})
	defer nodes.Close()
	now = doctor.Run(pairtest.Context(t), nodes, all, time.Now)
	late = now
	late.Findings = slices.Clone(now.Findings)
	now.Links(pairtest.Context(t), nodes, all, time.Now(), client.Dial)
	late.Links(pairtest.Context(t), nodes, all, time.Now().Add(time.Hour), client.Dial)
	return now, late
}

//zankv:test release
func TestLinksThroughKafka(t *testing.T) {
	testkit.NeedsProcess(t)
	t.Parallel()
	broker, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Kill)
	at := "kafka://" + broker.Addr()
	t.Run("switches", func(t *testing.T) { switchesThroughKafka(t, at+"/of-a", at+"/of-b") })
	t.Run("stranded", func(t *testing.T) { strandedNamespaces(t, at+"/some") })
}

// Clients move from dc-a to dc-b over links through a real broker. Then dc-b dies, while its topic has
// writes that dc-a hasn't applied.
func switchesThroughKafka(t *testing.T, ofA, ofB string) {
	t.Parallel()
	a, b := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 1)
	b.SetClosed(t, true)
	pairtest.MustSet(t, a, "k", "1")
	pairtest.Sync(t, a.GRPC, ofA)
	pairtest.Sync(t, ofA, b.GRPC)
	stopProducer := pairtest.Sync(t, b.GRPC, ofB)
	stopConsumer := pairtest.Sync(t, ofB, a.GRPC)
	awaitStatus(t, "--clusters "+a.GRPC+","+b.GRPC, 0, func(s *status.Standing) bool {
		runs := func(w *status.Way, topic string) bool { return w.State == status.WayRuns && w.Topic == topic }
		return inStep(2)(s) && runs(way(t, s, "dc-a"), "of-a") && runs(way(t, s, "dc-b"), "of-b")
	})
	var now, late doctor.Report
	for _, s := range []*pairtest.Side{b, a} {
		testkit.Eventually(t, "doctor finds nothing in "+s.ID, func() bool {
			now, late = examine(t, s)
			return now.Well
		})
	}
	if late.Well || !strings.Contains(late.Findings[0].Reason, "confirmed") {
		t.Errorf("an hour without a confirmation: %+v", late)
	}

	dir := t.TempDir()
	said := must(t, "switchover --from "+a.GRPC+" --to "+b.GRPC+" --state "+dir+"/planned")
	if !strings.Contains(said, "topic of-a") || !strings.Contains(said, "topic of-b") {
		t.Error(said)
	}
	pairtest.MustSet(t, b, "k", "2")
	pairtest.Arrives(t, a, "k", "2")
	failover := "failover --to " + a.GRPC + " --state " + dir + "/unplanned"
	refused := func(words, why string) {
		t.Helper()
		if r := command(t, words); r.code != 3 || !strings.Contains(r.stderr, why) || !pairtest.ClosedTo(t, a) {
			t.Fatalf("%s: %+v", words, r)
		}
	}
	refused(failover, "dc-b still sends")

	stopConsumer()
	refused("switchover --from "+b.GRPC+" --to "+a.GRPC+" --state "+dir+"/back", "through Kafka topic of-b doesn't run")
	pairtest.MustSet(t, b, "last", "1")
	ends, err := b.Peer.Places(t.Context(), "default")
	if err != nil {
		t.Fatal(err)
	}
	s := awaitStatus(t, "--clusters "+a.GRPC, 0, func(s *status.Standing) bool {
		c, err := viakafka.Inspect(t.Context(), ofB)
		return err == nil && c.Namespaces["default"].Ends[0].LastEvent.Index >= ends[0].LastEvent.Index &&
			len(way(t, s, "dc-b").Unapplied) == 1
	})
	if out := way(t, s, "dc-a"); out.To != "dc-b" || out.Topic != "of-a" || out.Entries != -1 {
		t.Errorf("the way into a cluster that wasn't asked: %+v", out)
	}
	stopProducer()
	b.Stop()

	other := " --kafka " + ofB + "?tls=perhaps"
	awaitStatus(t, "--clusters "+a.GRPC+other, 5, func(s *status.Standing) bool { return len(s.Unchecked) == 1 })
	refused(failover+other, "changes may wait in Kafka")
	if r := command(t, failover+other+" --force --dry-run --from-nodes "+b.GRPC); r.code != 7 {
		t.Errorf("%+v", r)
	}
	refused(failover, "holds changes that dc-a hasn't applied")
	pairtest.Sync(t, ofB, a.GRPC)
	if r := command(t, failover); r.code != 0 || do(t, a, "get last") != "1" || pairtest.ClosedTo(t, a) {
		t.Errorf("%+v", r)
	}
}

// The standby lacks a namespace of the topic, and the producer may not create the topics of two databases.
// An administrator creates those of one. Then the source dies.
func strandedNamespaces(t *testing.T, uri string) {
	t.Parallel()
	a, b := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1)
	b.SetClosed(t, true)
	pairtest.MustSet(t, a.WithNamespace(t, "billing", ""), "invoice", "due")
	stop := pairtest.Sync(t, a.GRPC, uri)
	pairtest.Sync(t, uri, b.GRPC)
	pairtest.AllArrives(t, a, b)
	targetSays := func(namespace, why string) {
		t.Helper()
		awaitStatus(t, "--clusters "+b.GRPC, 1, func(s *status.Standing) bool {
			return slices.ContainsFunc(s.Ways, func(w status.Way) bool {
				return w.Namespace == namespace && w.State == status.WayMissing && strings.Contains(w.Problem, why)
			})
		})
	}
	targetSays("billing", "dc-b has no billing")
	awaitStatus(t, "--clusters "+a.GRPC, 1, func(s *status.Standing) bool {
		return slices.Equal(s.Unreplicated, []status.Unreplicated{{Cluster: "dc-a", Namespace: "billing"}})
	})

	stop()
	pairtest.MustSet(t, selecting(t, a, 1), "job", "before the start")
	stop = pairtest.Sync(t, a.GRPC, uri+"?create=false")
	pairtest.MustSet(t, selecting(t, a, 2), "job", "after the start")
	pairtest.AllArrives(t, a, b)
	bothName := func(namespace, topic string) {
		t.Helper()
		targetSays(namespace, topic)
		awaitStatus(t, "--clusters "+a.GRPC, 1, func(s *status.Standing) bool {
			return slices.ContainsFunc(s.Blocked, func(end status.Blocked) bool {
				return end.Namespace == namespace && strings.Contains(end.Reason, topic)
			})
		})
	}
	brokers, err := kafka.NewRawClient(uri)
	if err != nil {
		t.Fatal(err)
	}
	defer brokers.Close()
	for _, topic := range []string{"some.log.default_db1", "some.state.default_db1"} {
		bothName("default_db1", topic)
		if _, err := brokers.Open(t.Context(), kafka.RawNeeds{Topic: topic, Create: true}); err != nil {
			t.Fatal(err)
		}
	}
	pairtest.Arrives(t, selecting(t, b, 1), "job", "before the start")
	pairtest.AllArrives(t, selecting(t, a, 1), selecting(t, b, 1))
	bothName("default_db2", "some.log.default_db2")

	stop()
	a.Stop()
	failover := "failover --to " + b.GRPC + " --from-nodes " + a.GRPC + " --state " + t.TempDir()
	r := command(t, failover+"/all")
	if r.code != 7 || !strings.Contains(r.stderr, "dc-b has no billing") || strings.Contains(r.stderr, "db1") ||
		!strings.Contains(r.stderr, "topic some.log.default_db2 doesn't exist") || pairtest.ClosedTo(t, b) {
		t.Errorf("%+v", r)
	}
	r = command(t, failover+"/one --namespace default")
	if r.code != 7 || strings.Contains(r.stderr, "billing") || !strings.Contains(r.stdout, "billing in topic some") {
		t.Errorf("with --namespace: %+v", r)
	}
}
