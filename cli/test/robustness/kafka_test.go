package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestThroughKafka replicates between clusters that have no route to each other. Its subtests share
// one broker, and each has its own clusters and topics.
func TestThroughKafka(t *testing.T) {
	t.Parallel()
	_, err := built() // here, so that the process apart doesn't build them at the same time
	succeeds(t, err)
	pattern := "^TestThroughKafka$"
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		pattern += "/" + subtests
	}
	if apart, err := processes.Apart(pattern, t.Output()); !apart {
		succeeds(t, err)
		return
	}
	w := startWorld(t, "dc-a", "dc-b", "dc-c", "dc-d", "dc-e", "dc-f", "dc-g")
	var others sync.WaitGroup // they need a broker that stays up
	defer others.Wait()
	others.Go(func() { t.Run("ways", w.testWays) })
	others.Go(func() { t.Run("refusals", w.testRefusals) })
	t.Run("faults", func(t *testing.T) { w.testFaults(t, others.Wait) })
}

// star is a source A whose topic feeds B and, later, C. Clients write to A.
type star struct {
	*world
	*load
	t       *testing.T
	a, b, c *centre
	// producer writes A's topic, and intoB and intoC read it.
	producer, intoB, intoC *processes.Process
}

// starTopic is the name of A's topic, and the prefix of the others that belong to it.
const starTopic = "dc-a"

// testFaults takes one link through all that can happen to it. It calls alone before it kills the
// broker.
func (w *world) testFaults(t *testing.T, alone func()) {
	s := &star{world: w, t: t, a: w.start(t, "dc-a", 3, 2), b: w.start(t, "dc-b", 3, 3)}
	s.load = s.a.newLoad(namespace)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the first sync", s.firstSync},
		{"kills of syncers and nodes", s.kills},
		{"a database and a library", s.databaseAndLibrary},
		{"a late target", s.lateTarget},
		{"retention overruns a target", s.overrun},
		{"the topics are deleted", s.deletion},
		{"a kill of the broker", func() { alone(); s.killBroker() }},
		{"the source is rebuilt", s.rebuild},
	} {
		began := time.Now()
		t.Log(step.name)
		step.run()
		t.Logf("took %v", time.Since(began).Round(time.Millisecond))
	}
	t.Log(s.Summary())
	for _, p := range []*processes.Process{s.producer, s.intoB, s.intoC} {
		succeeds(t, p.Stop(patiently(t)))
	}
}

// streams runs do under load, and checks that B gets all changes without a full sync.
func (s *star) streams(what string, do func()) {
	s.t.Helper()
	if s.b.syncsFully(func() {
		s.during(do)
		s.a.reaches(namespace, s.b)
	}) {
		s.t.Errorf("B took a full sync for %s", what)
	}
}

// setLarge writes a value that needs several of Kafka's records.
func (s *star) setLarge(key string) {
	succeeds(s.t, s.a.client(namespace).Set(s.t.Context(), key, large(3<<19), 0).Err())
}

func (s *star) firstSync() {
	s.setLarge("large:state")
	s.during(func() {
		s.writes()
		s.producer = s.a.produce(s.broker.uri(starTopic))
		s.intoB = s.b.consume(s.broker.uri(starTopic))
		s.a.reaches(namespace, s.b)
	})
	s.isExactIn(s.b)
}

// crash kills a process while changes are on their way, and starts it after more were written.
func (s *star) crash(p *processes.Process) {
	s.t.Helper()
	s.writes()
	succeeds(s.t, p.Alive())
	p.Kill()
	s.writes()
	succeeds(s.t, p.Start())
}

func (s *star) kills() {
	random := rand.New(rand.NewPCG(s.Seed, 0))
	leaderOf := func(c *centre) func() {
		return func() {
			n, err := (&Faults{Cluster: c.Cluster, Rand: random}).leader(s.t.Context())
			succeeds(s.t, err)
			s.crash(n.Process)
			for _, n := range c.Nodes {
				succeeds(s.t, c.Ready(patiently(s.t), n))
			}
		}
	}
	victims := []struct {
		name string
		kill func()
	}{
		{"the producer", func() { s.crash(s.producer) }}, {"the consumer", func() { s.crash(s.intoB) }},
		{"a leader of A", leaderOf(s.a)}, {"a leader of B", leaderOf(s.b)},
	}
	s.setLarge("large:log")
	for range testkit.Rounds(s.t, 1) {
		for _, i := range random.Perm(len(victims)) {
			s.streams("a kill of "+victims[i].name, victims[i].kill)
		}
	}
	s.isExactIn(s.b)
}

func (s *star) killBroker() {
	s.streams("a kill of the broker", func() {
		s.crash(s.broker.Process)
		succeeds(s.t, s.broker.Serving(patiently(s.t)))
	})
	s.isExactIn(s.b, s.c)
}

const (
	laterDatabase = 3
	greeting      = "#!lua name=greeting\n" +
		"redis.register_function{function_name='greet', callback=function() return '%s' end, flags={'no-writes'}}"
)

func (c *centre) database(number int) *redis.Client {
	options := *c.client(namespace).Options()
	client := redis.NewClient(&redis.Options{Addr: options.Addr, DB: number, ReadTimeout: options.ReadTimeout})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// greet writes a word into a database and into a library of A.
func (s *star) greet(word string) {
	ctx := s.t.Context()
	succeeds(s.t, s.a.database(laterDatabase).Set(ctx, "greeting", word, 0).Err(),
		s.a.client(namespace).FunctionLoadReplace(ctx, fmt.Sprintf(greeting, word)).Err())
}

// greets waits until a cluster's database and library have the word.
func (c *centre) greets(word string) {
	c.t.Helper()
	database, home := c.database(laterDatabase), c.client(namespace)
	testkit.Await(c.t, "the database and the library in "+c.ClusterID, func() error {
		value, called := database.Get(c.t.Context(), "greeting"), home.FCallRO(c.t.Context(), "greet", []string{"k"})
		if value.Val() != word || called.Val() != word {
			return fmt.Errorf("%v; %v; want %s", value, called, word)
		}
		return nil
	})
}

func (s *star) databaseAndLibrary() {
	for _, word := range []string{"hello", "again"} {
		s.greet(word)
		s.b.greets(word)
	}
}

func (s *star) lateTarget() {
	s.c = s.start(s.t, "dc-c", 1, 1)
	s.streams("C's first sync", func() {
		s.intoC = s.c.consume(s.broker.uri(starTopic))
		s.a.reaches(namespace, s.c)
		s.c.greets("again")
	})
	s.isExactIn(s.b, s.c)
}

// overrun removes records that B has read and C hasn't, among them a deletion and a library.
func (s *star) overrun() {
	s.intoC.Kill()
	succeeds(s.t, s.a.client(namespace).Del(s.t.Context(), "large:state", "large:log").Err())
	s.greet("overrun")
	s.b.greets("overrun")
	s.streams("C's gap", func() {
		s.writes()
		s.a.reaches(namespace, s.b)
		read := s.broker.ends(s.t, starTopic)
		s.a.reaches(namespace, s.b)
		s.broker.expire(s.t, read)
		if !s.c.syncsFully(func() {
			succeeds(s.t, s.intoC.Start())
			s.a.reaches(namespace, s.c)
		}) {
			s.t.Error("C passed a gap without a full sync")
		}
	})
	s.c.greets("overrun")
	s.isExactIn(s.b, s.c)
}

// deletion deletes all topics while B reads them, and C has yet to read their last records.
func (s *star) deletion() {
	s.intoC.Kill()
	s.during(func() {
		s.writes()
		s.broker.remove(s.t, starTopic)
		s.greet("deleted")
		s.a.reaches(namespace, s.b)
		succeeds(s.t, s.intoC.Start())
		s.a.reaches(namespace, s.c)
	})
	s.b.greets("deleted")
	s.c.greets("deleted")
	s.isExactIn(s.b, s.c)
}

// rebuild loses A, whose last writes are in the topic and not in C. The new A must not write over
// them. It gets its content back from B, through B's topic.
func (s *star) rebuild() {
	t := s.t
	s.intoC.Kill()
	s.during(s.writes)
	s.greet("last")
	s.b.greets("last")
	s.a.reaches(namespace, s.b)
	succeeds(t, s.a.Rebuild(patiently(t)), s.a.client(namespace).RPush(t.Context(), "rebuilt", 1, 2, 3).Err())
	s.a.awaitFeed("sync-default-via-"+starTopic, func(f *Feed) bool {
		return f.Trouble != nil && f.Trouble.Code == "history-mismatch"
	})
	s.refuses(s.a, starTopic+".log.",
		refusal{s.a.nodes(), s.broker.uri(starTopic), failure.ExitConflict, "history.*\n.*delete"})
	succeeds(t, s.intoC.Start())
	succeeds(t, s.Check(s.b.equals(namespace, s.c)))
	s.c.greets("last")

	s.broker.remove(t, starTopic+".log.")
	s.b.produce(s.broker.uri("dc-b"))
	s.a.consume(s.broker.uri("dc-b"))
	s.a.reaches(namespace, s.b, s.c)
	s.b.reaches(namespace, s.a)
	s.a.greets("last")
	s.isExactIn(s.b) // the markers may have come in the middle of A's full sync
	s.during(s.writes)
	s.a.reaches(namespace, s.b, s.c)
	for _, c := range []*centre{s.b, s.c} {
		if list := c.client(namespace).LRange(t.Context(), "rebuilt", 0, -1); fmt.Sprint(list.Val()) != "[1 2 3]" {
			t.Errorf("%s: the first write of the new A: %v", c.ClusterID, list)
		}
	}
	s.isExactIn(s.b, s.c)
}
