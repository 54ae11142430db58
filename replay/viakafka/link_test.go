package viakafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/replay/syncer"
	"github.com/zankv/zankv/replay/viakafka"
)

var must = viakafka.Must

// process is a running syncer and its log.
type process struct {
	*syncer.Syncer
	stop func()

	mu  sync.Mutex
	log strings.Builder
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.Write(b)
}

func (p *process) logged() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

func (p *process) fullSyncs() (n int) {
	for _, one := range p.Partitions() {
		n += int(one.Meter.Snapshots.Load())
	}
	return n
}

func open(t *testing.T, source, target string, log *slog.Logger, from changefeed.Source) (*syncer.Syncer, error) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	return syncer.Open(ctx, syncer.Options{
		Source: []string{source}, Target: []string{target}, MemoryBytes: syncer.MinMemory, Logger: log,
		Name: fmt.Sprintf("%p", log), Feed: from,
	})
}

func start(t *testing.T, source, target string) *process {
	t.Helper()
	return startReading(t, source, target, nil)
}

func startReading(t *testing.T, source, target string, from changefeed.Source) *process {
	t.Helper()
	p := &process{}
	var err error
	p.Syncer, err = open(t, source, target, slog.New(slog.NewTextHandler(p, nil)), from)
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	p.stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ended, p.Close()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		if p.stop(); t.Failed() {
			t.Logf("%s to %s:\n%s", source, target, p.logged())
		}
	})
	return p
}

func refused(t *testing.T, source, target string, kind syncer.Kind, words string) {
	t.Helper()
	s, err := open(t, source, target, nil, nil)
	if err == nil {
		s.Close()
	}
	e, ok := errors.AsType[*syncer.Error](err)
	if !ok || e.Kind != kind || !strings.Contains(e.Error(), words) || e.Action == "" ||
		strings.Contains(e.Error(), "\n") {
		t.Errorf("%s to %s: got %#v, want kind %d and %q", source, target, err, kind, words)
	}
}

func places(t *testing.T, s *pairtest.Side, partitions uint32) (all []*replaypb.PlacesResponse) {
	t.Helper()
	c := client.New(client.Options{Nodes: []string{s.GRPC}})
	defer c.Close()
	for n := range partitions {
		must(t, c.AtLeader(t.Context(), client.Call{Namespace: "default", Partition: n},
			func(ctx context.Context, node client.Node) error {
				r, err := replaypb.NewReplayClient(node.Conn).Places(ctx,
					&replaypb.PlacesRequest{Namespace: "default", Partition: n})
				if err == nil {
					all = append(all, r)
				}
				return err
			}))
	}
	return all
}

// unapplied returns what a target of one partition lacks of the topic.
func unapplied(t *testing.T, x *viakafka.Topic, target *pairtest.Side) string {
	t.Helper()
	all, err := viakafka.Inspect(t.Context(), x.URI)
	must(t, err)
	return strings.Join(all.Namespaces["default"].Unapplied(all.Source, "crc16", places(t, target, 1)), "\n")
}

// push adds items to a list, where a repeated or missing change shows. It returns the new length.
func push(t *testing.T, s *pairtest.Side, key string, items int) (length int64) {
	t.Helper()
	for i := range items {
		var err error
		length, err = s.Client.RPush(t.Context(), key, i).Result()
		must(t, err)
	}
	return length
}

// same waits until two clusters have the same list.
func same(t *testing.T, from, to *pairtest.Side, key string) {
	t.Helper()
	want, err := from.Client.LRange(t.Context(), key, 0, -1).Result()
	must(t, err)
	testkit.Await(t, key+" in "+to.ID, func() error {
		got, err := to.Client.LRange(t.Context(), key, 0, -1).Result()
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("it is %v, want %v", got, want)
		}
		return err
	})
}

// inTopic waits until the topic has all events of a source with one partition.
func inTopic(t *testing.T, x *viakafka.Topic, source *pairtest.Side) {
	t.Helper()
	last := places(t, source, 1)[0]
	testkit.Await(t, "the events in the topic", func() error {
		all, err := viakafka.Inspect(t.Context(), x.URI)
		if err != nil {
			return err
		}
		if end := all.Namespaces["default"].Ends[0]; uint64(end.History) != last.History ||
			end.LastEvent.Index != last.LastEvent.Index {
			return fmt.Errorf("it ends with %+v", end)
		}
		return nil
	})
}

func load(t *testing.T, s *pairtest.Side, name string) {
	t.Helper()
	code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)\n--%s", name,
		strings.Repeat("-", 20<<10))
	must(t, s.Client.FunctionLoad(t.Context(), code).Err())
}

// A and B replicate each other, and C reads B's topic too. So A's changes reach C through two
// links.
func TestThreeClusters(t *testing.T) {
	t.Parallel()
	a, b, c := pairtest.NewSide(t, "dc-a", 2), pairtest.NewSide(t, "dc-b", 3), pairtest.NewSide(t, "dc-c", 1)
	ofA, ofB := viakafka.NewTopic(t), viakafka.NewTopic(t)
	large := strings.Repeat("0123456789", 300<<10) // more than a share of the memory, and many records
	pairtest.MustSet(t, a, "large:before", large)
	push(t, a, "list:a", 5)
	load(t, a, "before")
	for range 2 {
		start(t, a.GRPC, ofA.URI+"?max-message-bytes=8192")
	}
	consumer := start(t, ofA.URI, b.GRPC)
	start(t, ofA.URI, b.GRPC)
	start(t, b.GRPC, ofB.URI)
	start(t, ofB.URI, a.GRPC)
	pairtest.AllArrives(t, a, b)
	pairtest.AllArrives(t, b, a)
	start(t, ofB.URI, c.GRPC)
	pairtest.AllArrives(t, b, c)
	synced := time.Now().UnixNano()
	pairtest.AllArrives(t, a, b)

	pairtest.MustSet(t, a, "large:after", large)
	push(t, a, "list:a", 20)
	push(t, b, "list:b", 20)
	load(t, a, "after")
	inDatabase := func(s *pairtest.Side, args ...any) *redis.Cmd {
		conn := s.Client.Conn()
		defer conn.Close()
		defer conn.Select(t.Context(), 0)
		must(t, conn.Select(t.Context(), 3).Err())
		return conn.Do(t.Context(), args...)
	}
	must(t, inDatabase(a, "set", "later", "v").Err())
	for _, to := range []*pairtest.Side{b, c} {
		same(t, a, to, "list:a")
		for _, key := range []string{"large:before", "large:after"} {
			testkit.Eventually(t, key, func() bool { return to.Client.Exists(t.Context(), key).Val() == 1 })
			if to.Client.Get(t.Context(), key).Val() != large {
				t.Errorf("%s differs in %s", key, to.ID)
			}
		}
		for _, name := range []string{"before", "after"} {
			testkit.Await(t, "library "+name, func() error {
				return to.Client.FCall(t.Context(), name, []string{"k"}).Err()
			})
		}
		testkit.Await(t, "database 3 in "+to.ID, func() error {
			if top, err := to.Peer.Topology(t.Context(), ""); err != nil ||
				!slices.Contains(top.Namespaces, "default_db3") {
				return fmt.Errorf("it is missing: %v", err)
			}
			return inDatabase(to, "get", "later").Err()
		})
	}
	same(t, b, a, "list:b")
	same(t, b, c, "list:b")

	testkit.Eventually(t, "both targets to confirm to B", func() bool {
		peers := places(t, b, 1)[0].Peers
		return len(peers) == 2 && peers[0].Confirmed > 0 && peers[1].Confirmed > 0
	})
	// Without this, C would refuse A's changes as too old after a pause of the link from A to B.
	testkit.Eventually(t, "C to learn how far B has A's changes", func() bool {
		return slices.ContainsFunc(places(t, c, 1)[0].Origins.GetOrigins(), func(o *replaypb.Origin) bool {
			return o.Cluster == "dc-a" && o.Time > synced
		})
	})
	for side, partitions := range map[*pairtest.Side]uint32{a: 2, b: 3, c: 1} {
		for n, p := range places(t, side, partitions) {
			if p.ConflictRows != 0 {
				t.Errorf("partition %d of %s has %d conflicts", n, side.ID, p.ConflictRows)
			}
		}
	}
	if all, err := viakafka.Inspect(t.Context(), ofB.URI); err != nil || len(all.Targets) != 2 ||
		len(all.Namespaces["default"].Libraries) != 2 {
		t.Errorf("B's topic has %+v, %v", all, err)
	}
	service, err := admin.Dial([]string{b.GRPC})
	must(t, err)
	defer service.Close()
	if s, err := service.Get(t.Context(), "sync-default-from-dc-a"); err != nil || s.Partitions != 2 {
		t.Errorf("B shows the consumer's changefeed with %d partitions, %v; want A's 2", s.Partitions, err)
	}
	page := httptest.NewRecorder()
	consumer.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/stats", nil))
	if want := fmt.Sprintf(`"memory_max":%d`, syncer.MinMemory); !strings.Contains(page.Body.String(), want) {
		t.Errorf("/stats lacks %s: %s", want, page.Body)
	}
}

// Only lost events cost a full sync. A change of the way and deleted topics don't.
func TestFullSyncOnlyAfterLoss(t *testing.T) {
	t.Parallel()
	a, b, x := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1), viakafka.NewTopic(t)
	arrives := func(p *process, fullSyncs int) {
		t.Helper()
		push(t, a, "list", 3)
		same(t, a, b, "list")
		testkit.Eventually(t, "the end of the full sync", func() bool { return p.fullSyncs() >= fullSyncs })
		if p.fullSyncs() != fullSyncs {
			t.Fatalf("%d full syncs, want %d", p.fullSyncs(), fullSyncs)
		}
	}
	direct := start(t, a.GRPC, b.GRPC)
	arrives(direct, 1)
	direct.stop()
	push(t, a, "list", 3)
	producer, consumer := start(t, a.GRPC, x.URI), start(t, x.URI, b.GRPC)
	arrives(consumer, 0)
	x.Delete(t, "", ".acks", ".log.default", ".state.default")
	arrives(consumer, 0)

	consumer.stop()
	pairtest.MustSet(t, a, "gone", "v")
	push(t, a, "list", 3)
	inTopic(t, x, a)
	producer.stop()
	if got := unapplied(t, x, b); !strings.Contains(got, "partition 0 of the target has it up to") {
		t.Errorf("behind the topic: %q", got)
	}
	consumer = start(t, x.URI, b.GRPC) // it needs no producer
	same(t, a, b, "list")
	if got := unapplied(t, x, b); got != "" {
		t.Errorf("in step: %q", got)
	}
	consumer.stop()

	// The topic continues after events that B never read.
	producer = start(t, a.GRPC, x.URI)
	must(t, a.Client.Del(t.Context(), "gone").Err())
	inTopic(t, x, a)
	x.Expire(t, "default")
	consumer = start(t, x.URI, b.GRPC)
	arrives(consumer, 1)
	if b.Client.Exists(t.Context(), "gone").Val() != 0 {
		t.Error("a key that was deleted within the gap is still there")
	}

	// The source's log loses events that the topic never got.
	producer.stop()
	push(t, a, "list", 3)
	whole, err := worker.NewFeedSource(worker.FeedSourceOptions{Cluster: a.ID, Nodes: []string{a.GRPC}})
	must(t, err)
	t.Cleanup(func() { whole.Close() })
	producer = startReading(t, a.GRPC, x.URI, truncated{whole, places(t, a, 1)[0].LastEvent.Index})
	arrives(consumer, 2)
	consumer.stop()
	producer.stop()
	arrives(start(t, a.GRPC, b.GRPC), 0)
}

// A running producer follows a lower limit in the log, in snapshots and in the catalog.
func TestTopicLimitLowered(t *testing.T) {
	t.Parallel()
	a, b, x := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1), viakafka.NewTopic(t)
	large := strings.Repeat("0123456789", 2<<10)
	pairtest.MustSet(t, a, "in:snapshot", large)
	start(t, a.GRPC, x.URI+"?compression=none")
	inTopic(t, x, a)
	for _, suffix := range []string{".state.default", ".log.default", ""} {
		x.Set(t, suffix, "max.message.bytes", "8192")
	}
	start(t, x.URI, b.GRPC)
	pairtest.Arrives(t, b, "in:snapshot", large)
	pairtest.MustSet(t, a, "in:log", large)
	load(t, a, "large")
	pairtest.Arrives(t, b, "in:log", large)
	testkit.Await(t, "the library", func() error { return b.Client.FCall(t.Context(), "large", []string{"k"}).Err() })
}

// truncated is a source whose log has lost the events up to an index.
type truncated struct {
	changefeed.Source
	index uint64
}

func (s truncated) Open(ctx context.Context, name string, n uint32, at changefeed.Place) (changefeed.Stream, error) {
	if at.From == "" && at.After.Index < s.index {
		return nil, &feed.Error{Kind: feed.Compacted}
	}
	return s.Source.Open(ctx, name, n, at)
}

// The topic keeps a dead source's last writes until somebody deletes it.
func TestRebuiltSource(t *testing.T) {
	t.Parallel()
	a, b, x := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1), viakafka.NewTopic(t)
	producer, consumer := start(t, a.GRPC, x.URI), start(t, x.URI, b.GRPC)
	stale := viakafka.NewTopic(t)
	other := start(t, a.GRPC, stale.URI)
	pairtest.AllArrives(t, a, b)
	inTopic(t, stale, a)
	other.stop()
	consumer.stop()
	pairtest.MustSet(t, a, "last", "old")
	inTopic(t, x, a)
	producer.stop()
	a.Stop()

	a = pairtest.NewSide(t, "dc-a", 1)
	pairtest.MustSet(t, a, "first", "new")
	refused(t, a.GRPC, x.URI, syncer.Differs, "it was rebuilt or restored")
	start(t, x.URI, b.GRPC)
	pairtest.Arrives(t, b, "last", "old")
	x.Delete(t, ".log.default")
	testkit.Eventually(t, "the topic to be gone", func() bool {
		return strings.Contains(unapplied(t, x, b), "no record of default-0")
	})
	start(t, a.GRPC, x.URI)
	pairtest.Arrives(t, b, "first", "new")
	pairtest.AllArrives(t, a, b)
	pairtest.Arrives(t, b, "last", "old")

	refused(t, stale.URI, b.GRPC, syncer.Differs, "the target follows a later one")
	refused(t, b.GRPC, x.URI, syncer.Differs, "belongs to cluster dc-a, not to dc-b")
	refused(t, x.URI, a.GRPC, syncer.SameCluster, "the target itself")
	compacted, plain := viakafka.NewTopic(t), viakafka.NewTopic(t)
	compacted.Create(t, "", 1, "cleanup.policy=compact")
	plain.Create(t, "", 1)
	testkit.Await(t, "a line of JSON in the topic", func() error {
		line := kafkago.NewRecordReader(kafkago.Record{Value: kafkago.NewBytes([]byte(`{"cluster":"dc-b"}`))})
		r, err := plain.Admin.Produce(t.Context(),
			&kafkago.ProduceRequest{Topic: plain.Name, RequiredAcks: kafkago.RequireAll, Records: line})
		if err == nil {
			err = r.Error
		}
		return err
	})
	for x, words := range map[*viakafka.Topic]string{compacted: "is compacted", plain: "has another format"} {
		refused(t, b.GRPC, x.URI, syncer.Differs, words)
		refused(t, x.URI, a.GRPC, syncer.Differs, words)
		all, err := x.Admin.Metadata(t.Context(), &kafkago.MetadataRequest{})
		must(t, err)
		if slices.ContainsFunc(all.Topics,
			func(made kafkago.Topic) bool { return strings.HasPrefix(made.Name, x.Name+".") }) {
			t.Errorf("topics of %s were created before it was refused", x.Name)
		}
	}
}
