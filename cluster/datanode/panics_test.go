package datanode

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// bugWord is the argument with which the commands below panic. With any other, they work as usual.
const bugWord = "planted-bug"

func hasBug(args [][]byte) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == bugWord })
}

// The command table never changes after initialization, so the bugs are planted here.
func init() {
	for _, name := range []string{"hset", "strlen", "blmove", "lmpop"} {
		spec := command.Lookup([]byte(name))
		run := spec.Run
		spec.Run = func(c *command.Context) error {
			err := run(c) // it has emitted its mutations and written its reply
			if hasBug(c.Args) && !c.Block.Wanted {
				c.Reply.Hold(1 << 20)
				panic("planted")
			}
			return err
		}
	}
	sort := command.Lookup([]byte("sort"))
	moreKeys := sort.MoreKeys
	sort.MoreKeys = func(dst []int, args [][]byte) []int {
		if hasBug(args) {
			panic("planted")
		}
		return moreKeys(dst, args)
	}
}

func internal(name string) string { return "ERR internal error in '" + name + "'; nothing was changed" }

// sharedLog is the log of all nodes of a cluster.
type sharedLog struct {
	sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) count(text string) int {
	l.Lock()
	defer l.Unlock()
	return strings.Count(l.text.String(), text)
}

// withRecovery runs a test on three nodes that recover from panics. Afterwards the first leader must still lead, the
// replicas must be equal, and the memory for clients must be free.
func withRecovery(t *testing.T, test func(t *testing.T, c *testCluster, log *sharedLog)) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		log := new(sharedLog)
		c := startTuned(t, 3, 1, 3, 0, func(o *Options) {
			o.Logger = slog.New(slog.NewTextHandler(log, nil))
			o.Panics = panics.NewRecorder(o.Logger)
		})
		leader, _ := c.leads(0)
		term := leader.replica("default", 0).Progress().Term
		test(t, c, log)
		if got := leader.replica("default", 0).Progress().Term; got != term {
			t.Errorf("the term has changed from %d to %d", term, got)
		}
		if sums := c.sums(meta.PartitionID{Namespace: "default"}, c.nodes...); len(slices.Compact(sums)) != 1 {
			t.Errorf("the replicas differ: %v", sums)
		}
		time.Sleep(5 * time.Second) // idle connections free their buffers
		for _, n := range c.nodes {
			if used := n.front.Stats().BufferBytes; used != 0 {
				t.Errorf("node %d: %d bytes of the memory for clients are still in use", n.id, used)
			}
		}
	})
}

func TestPanicRevertsItsRequest(t *testing.T) {
	withRecovery(t, func(t *testing.T, c *testCluster, _ *sharedLog) {
		leader, follower := c.leads(0)
		listener := talk(t, leader, leader.bound, "SUBSCRIBE news")
		defer listener.conn.Close()
		const writes = "redis.call('set', 'lost', 1) redis.call('publish', 'news', 'lost') " +
			"pcall(redis.call, 'hset', 'h', 'lost', '" + bugWord + "')"
		talk(t, leader, leader.bound).want("f", "FUNCTION LOAD "+library("f", "(function() "+writes+" end)()"))
		for i, n := range []*testNode{leader, follower} {
			client := talk(t, n, n.bound, "DEL h n")
			client.want("1|"+internal("hset")+"|1|a 1 b 2",
				"HSET h a 1", "HSET h lost "+bugWord, "HSET h b 2", "HGETALL h")
			client.want("OK|QUEUED|QUEUED|QUEUED|"+internal("hset"),
				"MULTI", "SET lost 1", "HSET h lost "+bugWord, "DEL h", "EXEC")
			client.want("OK|QUEUED|QUEUED|"+internal("hset")+"|1",
				"MULTI", "FLUSHDB", "HSET h lost "+bugWord, "EXEC", "INCR n")
			client.want(internal("hset")+"|2", `EVAL "`+writes+`" 0`, `EVAL "return redis.call('incr', 'n')" 0`)
			client.want(internal("hset")+"|"+internal("hset"), "FCALL f 0", "FCALL f 0")
			client.want("1|"+internal("strlen")+"|1", "STRLEN n", "STRLEN "+bugWord, "STRLEN n")
			client.want("a 1 b 2|0", "HGETALL h", "EXISTS lost")
			client.do(fmt.Sprint("PUBLISH news ", i))
			if got, want := listener.next(), fmt.Sprint("message news ", i); got != want {
				t.Errorf("the subscriber has got %q, want %q", got, want)
			}
		}
		events := talk(t, follower, follower.bound).do("XRANGE " + events0 + " - +")
		if strings.Contains(events, "lost") || strings.Contains(events, "flushdb") ||
			strings.Count(events, `"command":"hset"`) != 4 {
			t.Errorf("the feed has %s", events)
		}
	})
}

func TestPanicSparesOtherWriters(t *testing.T) {
	withRecovery(t, func(t *testing.T, c *testCluster, log *sharedLog) {
		const clients, rounds = 6, 30
		if _, err := c.admin(c.nodes[0]).Create(t.Context(), spec("f")); err != nil {
			t.Fatal(err)
		}
		var group sync.WaitGroup
		for i := range clients {
			n := c.nodes[i%3]
			client := talk(t, n, n.bound)
			group.Go(func() {
				for round := range rounds {
					if i%2 == 0 {
						client.want(internal("hset"), "HSET h total 0 lost "+bugWord)
					} else if got := client.do("HINCRBY h total 1"); strings.HasPrefix(got, "ERR") {
						t.Errorf("round %d: %s", round, got)
					}
				}
			})
		}
		group.Wait()
		leader, follower := c.leads(0)
		talk(t, follower, follower.bound).want(fmt.Sprint("total ", clients/2*rounds), "HGETALL h")
		gapless(t, c.sink.until(t, "the changefeed has caught up", 0, caughtUp(c.applied(0))))

		c.reports(leader, "200 command-panic.")
		c.reports(follower, "200.")
		c.fires("[CommandPanic]", c.nodes...)
		report := get(t, leader, "/health")
		if !strings.Contains(report, "in HSET;") || strings.Contains(report, bugWord) {
			t.Errorf("want the command's name without arguments in %s", report)
		}
		eventuallyHas(t, "metrics", func() string { return get(t, leader, "/metrics") },
			fmt.Sprintf("zankv_command_panics_total %d\n", clients/2*rounds))
		lines, stacks := log.count(panics.Message), log.count("command.(*Context).Evaluate")
		if lines != 1 || stacks != 1 {
			t.Errorf("the logs have %d lines and %d stacks, want one", lines, stacks)
		}
	})
}

func TestPanicOfAWaiterSparesThePusher(t *testing.T) {
	withRecovery(t, func(t *testing.T, c *testCluster, _ *sharedLog) {
		leader, _ := c.leads(0)
		var waiters []*talker
		for _, destination := range []string{bugWord, "done"} {
			w := talk(t, leader, leader.bound)
			fmt.Fprintf(w.conn, "BLMOVE jobs %s LEFT LEFT 0\r\n", destination)
			c.settle()
			waiters = append(waiters, w)
		}
		pusher := talk(t, leader, leader.bound)
		pusher.want("1", "RPUSH jobs job")
		if first, second := waiters[0].next(), waiters[1].next(); first != internal("blmove") || second != "job" {
			t.Errorf("the waiters have got %q and %q", first, second)
		}
		pusher.want("done", "KEYS *")
	})
}

func TestPanicInAnUnusedDatabase(t *testing.T) {
	withRecovery(t, func(t *testing.T, c *testCluster, _ *sharedLog) {
		talk(t, c.nodes[0], c.nodes[0].bound, "SELECT 3").want(internal("strlen")+"|"+internal("strlen")+"|0",
			"STRLEN "+bugWord, `EVAL "return redis.call('strlen', '`+bugWord+`')" 0`, "STRLEN k")
	})
}

func TestPanicInTheFrontEndClosesItsConnection(t *testing.T) {
	withRecovery(t, func(t *testing.T, c *testCluster, _ *sharedLog) {
		_, n := c.leads(0)
		other := talk(t, n, n.bound)
		failure := "-" + internal("sort") + "\r\n"
		for _, scene := range []struct{ sent, want string }{
			{"SORT bug", failure},
			{"INCR n|GET n|SORT bug|INCR n", ":1\r\n$1\r\n1\r\n" + failure},
			{"SUBSCRIBE news|SORT bug", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n" + failure},
			{"WATCH n|MULTI|INCR n|SORT bug|EXEC", "+OK\r\n+OK\r\n+QUEUED\r\n" + failure},
			{"CLIENT REPLY SKIP|SORT bug|PING", ""},
			{"INCR m|LMPOP 0 bug LEFT", ":1\r\n-" + internal("lmpop") + "\r\n"},
			{"MULTI|PING|LMPOP 0 bug LEFT|EXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+PONG\r\n"},
		} {
			client := talk(t, n, n.bound)
			fmt.Fprint(client.conn, strings.NewReplacer("|", "\r\n", "bug", bugWord).Replace(scene.sent)+"\r\n")
			if got, err := io.ReadAll(client.in); err != nil || string(got) != scene.want {
				t.Errorf("%s: got %q and %v, want %q and the end", scene.sent, got, err, scene.want)
			}
			client.conn.Close()
		}
		c.settle()
		other.want("1", "GET n")
		other.wantPart("connected_clients:1\r", "INFO clients")
		eventuallyHas(t, "the finding", func() string { return get(t, n, "/health") }, "LMPOP, SORT;")
	})
}
