package robustness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	feedID = "proof"
	// brokerDisk is the size of the broker's disk in bytes. It has room for everything that a run
	// writes.
	brokerDisk = 768 << 20
)

// TestChangefeedUnderFaults checks the promise of a changefeed on real processes. Faults hit its
// owners, the leaders that it reads and the broker while clients write. The topic must have every
// event once, in order and unaltered, and its fold must equal the store's content.
func TestChangefeedUnderFaults(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	s := testkit.Seed(t)
	dir := artifacts(t)
	f := startFeed(t, ctx, dir, built, processes.Options{Nodes: 3, Partitions: partitions, Replicas: 3})
	w := NewWorkload(s, clients, connector(f.Cluster))
	w.Pause = clientPause(t)
	f.Faults.Workload, f.Rand = w, rand.New(rand.NewPCG(s, 0))
	running, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	collections := NewCollections(w, clients/2)
	go func() {
		defer close(ended)
		more := make(chan struct{})
		go func() { defer close(more); collections.Run(running) }()
		w.Run(running)
		<-more
	}()
	err := f.Round(ctx)
	stop()
	<-ended
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, f.Cluster.Logs(), f.Broker.LogTail())
	}
	t.Logf("%d commands answered; what clients met:\n%s", w.acked.Load(), w.Troubles())
	f.checkTopic(t, ctx)
	if err := f.Cluster.Stop(ctx); err != nil {
		t.Error(err)
	}
	if err := f.Cluster.Alarms(); err != nil {
		t.Error(err)
	}
}

// startFeed runs a cluster, a broker with its own disk behind a proxy, and a changefeed to that
// broker. It reads the topic from the beginning.
func startFeed(t *testing.T, ctx context.Context, dir string, build func() (processes.Binaries, error), o processes.Options) *FeedFaults {
	t.Helper()
	broker := startBroker(t, ctx, dir)
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	o.Binaries, o.Dir, o.Namespace = bin, dir, namespace
	c, err := processes.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	f := &FeedFaults{Faults: &Faults{Cluster: c, Logf: t.Logf}, ID: feedID, Broker: broker}
	bound := patientClient(c.Nodes[0], namespace)
	defer bound.Close()
	if f.Markers, err = MarkerKeys(ctx, bound, c.Partitions); err != nil {
		t.Fatal(err)
	}
	if _, err := f.operator(nil).Create(ctx, feedID, namespace, sinkURI(broker), "--heartbeat", "1s"); err != nil {
		t.Fatal(err)
	}
	if f.Topic, err = FollowTopic(ctx, topicURI(c, broker), "", ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Topic.cancel(); f.Topic.running.Wait() })
	return f
}

func startBroker(t *testing.T, ctx context.Context, dir string) *processes.Kafka {
	t.Helper()
	disk, err := processes.NewDisk(filepath.Join(dir, "broker"), brokerDisk)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Close() })
	proxy, err := processes.NewProxy()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Close() })
	broker, err := processes.StartKafka(ctx, processes.KafkaOptions{Dir: filepath.Join(dir, "kafka"), Disk: disk, Proxy: proxy})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Kill)
	return broker
}

func sinkURI(k *processes.Kafka) string {
	return fmt.Sprintf("kafka://%s/{cluster}.{namespace}", k.Addr())
}

// topicURI names the topic that sinkURI's template expands to.
func topicURI(c *processes.Cluster, k *processes.Kafka) string {
	return fmt.Sprintf("kafka://%s/%s.%s", k.Addr(), c.Nodes[0].Config.ClusterID, namespace)
}

// checkTopic checks the topic's promises and compares its content with the store's. Clients must
// have stopped writing.
func (f *FeedFaults) checkTopic(t *testing.T, ctx context.Context) {
	t.Helper()
	took, err := f.ComesOn(ctx, f.Cluster.Nodes[0])
	if err != nil {
		t.Fatalf("%v\n%s", err, f.Cluster.Logs())
	}
	t.Logf("caught up %v after the last write", took.Round(time.Millisecond))
	now := time.Now()
	content, err := ReadStore(ctx, f.Cluster.Nodes[len(f.Cluster.Nodes)-1].Bound(namespace))
	if err != nil {
		t.Fatal(err)
	}
	folds, err := f.Topic.Stop()
	if err != nil {
		t.Error(err)
	}
	if err := CompareFold(folds, content, now); err != nil {
		t.Error(err)
	}
	report, err := f.operator(nil).Verify(ctx, topicURI(f.Cluster, f.Broker))
	if err != nil {
		t.Error(err)
	}
	t.Logf("%d keys in the store; zankv-cdc verify:\n%s", len(content), report)
	for p, s := range f.Topic.Partitions {
		if events, _, snapshots := s.Counts(); snapshots != 0 {
			t.Errorf("partition %d: %d snapshots, though its place in the log wasn't to be lost", p, snapshots)
		} else {
			t.Logf("partition %d: %d events", p, events)
		}
	}
}
