package kafka

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
)

// line is a relay that can be cut. It then drops all bytes, and closes nothing.
type line struct {
	addr string
	cut  atomic.Bool
}

func newLine(t *testing.T, to string) *line {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	succeeds(t, err)
	t.Cleanup(func() { listener.Close() })
	l := &line{addr: listener.Addr().String()}
	carry := func(from, to net.Conn) {
		defer from.Close()
		for buf := make([]byte, 1<<16); ; {
			n, err := from.Read(buf)
			if !l.cut.Load() {
				_, _ = to.Write(buf[:n]) // the other direction notices an end
			}
			if err != nil {
				to.Close()
				return
			}
		}
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			go carry(near, far)
			go carry(far, near)
		}
	}()
	return l
}

// patientController doesn't take a busy machine for a dead broker.
const patientController = "broker.session.timeout.ms=6000\n"

// join starts a further broker of first's cluster, which reaches the controller through the returned line.
func join(t *testing.T, first *broker, id int) (*broker, *line) {
	t.Helper()
	dir, toController := t.TempDir(), newLine(t, "127.0.0.1:"+first.option("--controller-port"))
	b, err := newBroker(dir, "", "", "--heap", "256m")
	succeeds(t, err)
	succeeds(t, os.WriteFile(b.option("--properties"), fmt.Appendf(nil,
		"process.roles=broker\nnode.id=%d\ncontroller.quorum.voters=1@%s\n"+
			"listeners=CLIENT://%s,INTERNAL://127.0.0.1:%s\n",
		id, toController.addr, b.addr, b.option("--internal-port")), 0o600))
	formatted, err := os.ReadFile(filepath.Join(first.option("--dir"), "log", "meta.properties"))
	succeeds(t, err)
	_, cluster, _ := strings.Cut(string(formatted), "cluster.id=")
	cluster, _, _ = strings.Cut(cluster, "\n")
	logs := filepath.Join(b.option("--dir"), "log")
	succeeds(t, os.MkdirAll(logs, 0o700))
	succeeds(t, os.WriteFile(filepath.Join(logs, "meta.properties"),
		fmt.Appendf(nil, "version=1\nnode.id=%d\ncluster.id=%s\n", id, cluster), 0o600))
	t.Cleanup(b.kill)
	succeeds(t, b.start())
	return b, toController
}

// createOn creates a topic of one partition on some brokers, of which the first leads it.
func createOn(t *testing.T, b *broker, topic string, replicas ...int) {
	t.Helper()
	r, err := b.admin().CreateTopics(t.Context(), &kafkago.CreateTopicsRequest{Topics: []kafkago.TopicConfig{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignments: []kafkago.ReplicaAssignment{{Replicas: replicas}},
		ConfigEntries:      []kafkago.ConfigEntry{{ConfigName: "unclean.leader.election.enable", ConfigValue: "true"}},
	}}})
	succeeds(t, err)
	succeeds(t, r.Errors[topic])
}

// awaitLeader waits until the broker b names a topic's leader.
func awaitLeader(t *testing.T, b *broker, topic string, want *broker) {
	t.Helper()
	cl := newSink(t, b, topic, "").cluster
	testkit.Eventually(t, "the leader of "+topic, func() bool {
		m, err := cl.describe(t.Context(), topic)
		succeeds(t, err)
		found, _ := newRoute("", "", m).leader(place{topic: topic})
		return found.addr == want.addr
	})
}

func topicReader(t *testing.T, b *broker, topic string) *Reader {
	t.Helper()
	c, err := ParseURI(b.uri(topic, ""))
	succeeds(t, err)
	opened, err := OpenTopic(within(t, testkit.Patience), c, "", "")
	succeeds(t, err)
	t.Cleanup(func() { opened.Close() })
	return opened.Reader(0, -1, -1)
}

func readChanges(t *testing.T, r *Reader, from, to uint64) {
	t.Helper()
	for _, want := range changes(from, to) {
		got, err := r.Next(within(t, testkit.Patience))
		succeeds(t, err)
		if got.Position != want.Position {
			t.Fatalf("got %s, want %s", got.Position, want.Position)
		}
	}
}

// A broker loses its controller and goes on answering as the leader. It is the only one in the clients' URI.
//
//zankv:test system
func TestCutOffBroker(t *testing.T) {
	one := startBroker(t, "", patientController)
	open(t, newSink(t, one, "early", ""), 1) // puts the only replica of the coordinator's topic here
	two, toController := join(t, one, 2)
	for _, topic := range []string{"feed", "raw"} {
		createOn(t, one, topic, 2, 1)
		awaitLeader(t, two, topic, two)
	}
	ctx := within(t, 2*testkit.Patience)
	stream, _ := open(t, newSink(t, two, "feed", ""), 1)
	writing, reading := rawClient(t, two, "raw", ""), rawClient(t, two, "raw", "")
	writer, err := rawTopic(t, writing, allOf(writing, 1)).Writer(ctx, 0)
	succeeds(t, err)
	reader, rawReader := topicReader(t, two, "feed"), rawTopic(t, reading, allOf(reading, 1)).Reader(0, 0, 0)
	step := func(n int64) {
		t.Helper()
		appendTo(t, stream, changes(uint64(n)+1, uint64(n)+4)...)
		_, err := writer.Append(ctx, numbered(n, n+3, "")...)
		succeeds(t, err)
		readChanges(t, reader, uint64(n)+1, uint64(n)+4)
		succeeds(t, readNumbered(ctx, rawReader, n, n+3, ""))
	}
	step(0)

	toController.cut.Store(true)
	awaitLeader(t, one, "feed", one)
	awaitLeader(t, one, "raw", one)
	awaitLeader(t, two, "raw", two)
	elected := time.Now()
	step(3)
	t.Logf("two writers and two readers have followed, one after the other, in %v", time.Since(elected))

	// The old leader's word changes nothing, even if nobody else can be asked.
	router := reading.cluster.router("raw")
	if err := router.ask(ctx, two.addr, time.Now()); !strings.Contains(fmt.Sprint(err), errStale.Error()) {
		t.Errorf("a lower leader epoch gives %v", err)
	}
	// New clients know no epoch, and a new topic has none on the old leader.
	if got := contents(t, two, "feed", ""); len(got) != 6 {
		t.Errorf("a new reader finds %d of 6 changes", len(got))
	}
	createOn(t, one, "late", 1)
	awaitLeader(t, one, "late", one)
	open(t, newSink(t, two, "late", "create=false"), 1)

	// The URI's only broker is gone.
	two.kill()
	for _, cl := range []*cluster{stream.sink.cluster, writing.cluster, reading.cluster} {
		cl.drop(one.addr)
	}
	step(6)
}

// A replica that lacks acknowledged records becomes the leader, and gives their offsets to others.
//
//zankv:test system
func TestUncleanElection(t *testing.T) {
	one := startBroker(t, "", patientController)
	two, _ := join(t, one, 2)
	three, _ := join(t, one, 3)
	createOn(t, one, "raw", 2, 3)
	ctx, c := within(t, 3*testkit.Patience), rawClient(t, one, "raw", "")
	topic := rawTopic(t, c, allOf(c, 1))
	succeeds(t, writeNumbered(ctx, topic, 0, 0, 3, "kept"))
	three.kill()
	succeeds(t, writeNumbered(ctx, topic, 0, 3, 6, "lost"))
	before, beyondEnd, overtaken := topic.Reader(0, 0, 1), topic.Reader(0, 3, 0), topic.Reader(0, 3, 0)
	succeeds(t, readNumbered(ctx, before, 0, 3, "kept"))
	succeeds(t, readNumbered(ctx, beyondEnd, 3, 6, "lost"))
	succeeds(t, readNumbered(ctx, overtaken, 3, 6, "lost"))

	two.kill()
	succeeds(t, three.start())
	awaitLeader(t, one, "raw", three)
	_, err := beyondEnd.Next(ctx, testkit.Patience)
	failsWith(t, err, ErrNoTopic, "lost records", "unclean.leader.election.enable")
	succeeds(t, writeNumbered(ctx, topic, 0, 3, 6, "new"))
	succeeds(t, writeNumbered(ctx, topic, 0, 6, 9, "new"))
	_, err = overtaken.Next(ctx, testkit.Patience)
	failsWith(t, err, ErrNoTopic, "lost records")
	succeeds(t, readNumbered(ctx, before, 3, 9, "new"))
}

// All brokers get new addresses, and another cluster gets the old ones. Only the URI's name leads to ours.
//
//zankv:test system
func TestBrokersReplaced(t *testing.T) {
	b, stranger, topic := startBroker(t, "", ""), shared(t), topicOf(t)
	var leadsTo atomic.Pointer[map[string]string]
	leadsTo.Store(&map[string]string{"bootstrap:1": b.addr, b.addr: b.addr})
	s := newSink(t, &broker{addr: "bootstrap:1"}, topic, "")
	s.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, (*leadsTo.Load())[addr])
	}
	stream, _ := open(t, s, 1)
	appendTo(t, stream, changes(1, 4)...)

	b.kill()
	ports, err := freeport.Find(1)
	succeeds(t, err)
	old := b.addr
	b.moveTo(ports[0])
	succeeds(t, b.start())
	leadsTo.Store(&map[string]string{
		"bootstrap:1": b.addr, b.addr: b.addr, old: stranger.addr, stranger.addr: stranger.addr,
	})
	appendTo(t, stream, changes(4, 7)...)
	same(t, contents(t, b, topic, ""), changes(1, 7))
}

// Sessions end while a reader polls and a writer pauses. Neither repeats a request.
//
//zankv:test system
func TestReauthentication(t *testing.T) {
	const login = "sasl=plain&password-env=SESSION_PASSWORD&user=syncer"
	t.Setenv("SESSION_PASSWORD", "secret")
	b := startBroker(t, login, `sasl.enabled.mechanisms=PLAIN
connections.max.reauth.ms=2000
listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  user_syncer="secret";
`, "--protocol", "SASL_PLAINTEXT")
	ctx, c := within(t, testkit.Patience), rawClient(t, b, "t", login)
	var logins atomic.Int64
	c.cluster.dialer.network = func(ctx context.Context, network, addr string) (net.Conn, error) {
		logins.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	topic := rawTopic(t, c, allOf(c, 1))
	w, err := topic.Writer(ctx, 0)
	succeeds(t, err)
	r := topic.Reader(0, 0, 0)
	var retries uint64
	for n := range int64(3) {
		_, err := w.Append(ctx, numbered(n, n+1, "")...)
		succeeds(t, err)
		if n == 0 {
			retries = w.meter.Retries.Load() // the new topic may have lacked its leader
		}
		succeeds(t, readNumbered(ctx, r, n, n+1, ""))
		if got, err := r.Next(ctx, 2500*time.Millisecond); got != nil || err != nil {
			t.Fatalf("at the end: %v, %v", got, err)
		}
	}
	if n := w.meter.Retries.Load() - retries; n != 0 || logins.Load() < 3 {
		t.Errorf("%d writes were repeated, after %d logins", n, logins.Load())
	}
}
