package faults

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func dialled(n *Node) *Conn {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	n.c.T.Cleanup(func() { conn.Close() })
	return conn
}

// greeted returns a connection that the node has served.
func greeted(n *Node) *Conn {
	conn := dialled(n)
	_, err := conn.Do(time.Second, "DEL", "absent")
	n.c.Must(err)
	n.c.Must(conn.SetDeadline(time.Time{}))
	return conn
}

// post sends inline commands, and doesn't wait for their replies.
func post(c *Cluster, conn *Conn, commands ...string) {
	_, err := io.WriteString(conn, strings.Join(commands, "\r\n")+"\r\n")
	c.Must(err)
}

var abandonedSeries = regexp.MustCompile(`(?m)^zankv_abandoned_commands_total (\d+)$`)

func abandoned(n *Node) int {
	var page string
	n.c.Must(n.Call(http.MethodGet, "/metrics", &page))
	count := -1
	if m := abandonedSeries.FindStringSubmatch(page); m != nil {
		count, _ = strconv.Atoi(m[1])
	}
	return count
}

func wantStored(n *Node, want string, command ...string) {
	n.c.T.Helper()
	if got := n.Must(command...); got != want {
		n.c.T.Errorf("%s: got %q, want %q", command, got, want)
	}
}

var roles = map[string]func(*Cluster) *Node{
	"leader":            func(c *Cluster) *Node { return c.Leader(0) },
	"follower":          func(c *Cluster) *Node { return c.Followers(0)[0] },
	"without a replica": withoutReplica,
}

func TestReturningNodeRunsNothingAbandoned(t *testing.T) {
	faults := map[string]func(*Node, bool){"unplugged": (*Node).Isolate, "cut off": (*Node).CutOff, "hung": hung(Whole)}
	for role, choose := range roles {
		for name, fault := range faults {
			for _, lasts := range []time.Duration{5500 * time.Millisecond, 9 * time.Second, time.Minute} {
				if name == "hung" && role != "leader" { // such a node forwards as usual
					continue
				}
				t.Run(fmt.Sprint(role, " ", name, " for ", lasts), func(t *testing.T) {
					t.Parallel()
					Run(t, Options{Nodes: 4}, func(c *Cluster) { abandonAt(c, choose(c), fault, lasts) })
				})
			}
		}
	}
}

// abandonAt lets clients give up their commands at a sick node, and write at another one.
func abandonAt(c *Cluster, sick *Node, fault func(*Node, bool), lasts time.Duration) {
	writer, busy, worker, waiter, bystander := greeted(sick), greeted(sick), greeted(sick), greeted(sick), c.Followers(0)[1]
	steady := greeted(bystander)
	post(c, waiter, "BRPOP jobs 0")
	c.Sleep(time.Second)
	fault(sick, true)
	ends := time.Now().Add(lasts)
	post(c, writer, "SET a paid")
	post(c, worker, "BRPOP jobs 2")
	post(c, busy, "SET b paid")
	c.Sleep(500 * time.Millisecond)
	post(c, busy, "SET c paid") // it waits in the socket
	c.Sleep(1500 * time.Millisecond)
	for _, conn := range []*Conn{writer, busy, worker, waiter} {
		conn.Close()
	}
	c.Must(steady.pipe("OK", []string{"MSET", "a", "shipped", "b", "shipped", "c", "shipped"},
		"3", []string{"RPUSH", "jobs", "1", "2", "3"}))
	c.Sleep(time.Until(ends))
	fault(sick, false)
	c.Await("the node's return", c.Settled)
	c.Sleep(stormCatchUp)
	wantStored(sick, "shipped shipped shipped", "MGET", "a", "b", "c")
	c.Must(steady.pipe("3", []string{"LLEN", "jobs"}))
}

// A node's ports are open while it reads its log.
func TestStartingNodeRunsNothingAbandoned(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		n, healthy := c.Followers(0)[0], c.Leader(0)
		n.Kill()
		n.Disk.Hang(Log)
		n.Start()
		c.Sleep(time.Second)
		conn := dialled(n)
		post(c, conn, "SET order paid")
		c.Sleep(time.Second)
		conn.Close()
		healthy.Must("SET", "order", "shipped")
		n.Disk.Thaw()
		c.Await("the node's return", c.Settled)
		if wantStored(n, "shipped", "GET", "order"); abandoned(n) != 1 {
			c.T.Errorf("%d commands count as dropped, want 1", abandoned(n))
		}
	})
}

func TestHeldWritesOfClosedConnectionsDontStart(t *testing.T) {
	// Each hold returns the client's node.
	for name, hold := range map[string]func(c *Cluster) *Node{
		"election": func(c *Cluster) *Node {
			n := c.Followers(0)[0]
			c.Leader(0).Kill()
			return n
		},
		"pause": func(c *Cluster) *Node {
			c.Nodes[0].Must("CLIENT", "PAUSE", "800", "WRITE")
			return c.Nodes[0]
		},
		"the leader's queue":           func(c *Cluster) *Node { return holdKey(c, c.Leader(0)) },
		"the leader's queue, from far": func(c *Cluster) *Node { return holdKey(c, c.Followers(0)[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				news := hearing(c.Followers(0)[1], "SUBSCRIBE", "news")
				c.Nodes[0].Must("SET", "kept", "1")
				n := hold(c)
				for _, commands := range [][]string{
					{"INCR n", "PUBLISH news m", "INCR n"},
					{"MULTI", "INCR n", "PUBLISH news m", "EXEC"},
					{`EVAL "return redis.call('INCR', KEYS[1])" 1 n`},
					{"DELPREFIX kept"},
				} {
					conn := dialled(n)
					post(c, conn, commands...)
					time.AfterFunc(300*time.Millisecond, func() { conn.Close() })
				}
				wantStored(n, "1", "INCR", "n")
				if heard := news(); heard != "" || abandoned(n) < 3 {
					c.T.Errorf("the subscriber got %q, and %d commands count as dropped", heard, abandoned(n))
				}
				wantStored(n, "1 1", "MGET", "n", "kept")
			})
		})
	}
}

// holdKey has a write of the key n in flight for two seconds. It returns at.
func holdKey(c *Cluster, at *Node) *Node {
	for _, n := range c.Nodes {
		n.Disk.Slow(Log, 2*time.Second)
	}
	post(c, dialled(c.Leader(0)), "SET n 0")
	c.Sleep(10 * time.Millisecond)
	return at
}

func TestDroppedCommandsAreAPipelinesLast(t *testing.T) {
	Run(t, Options{Partitions: 2}, func(c *Cluster) {
		dying := c.Followers(1)[0]
		makeLeader(c, dying)
		n := c.Leader(1)
		a, b, d, e := c.Key(0, "a"), c.Key(1, "b"), c.Key(0, "d"), c.Key(0, "e")
		f, g := c.Key(0, "f"), c.Key(1, "g")
		first, second := greeted(n), greeted(n)
		dying.Kill()
		c.Sleep(50 * time.Millisecond)
		post(c, first, "SET "+a+" 1", "SET "+b+" 1", "SET "+d+" 1")
		post(c, second, "MSET "+f+" 1 "+g+" 1")
		c.Sleep(300 * time.Millisecond)
		post(c, first, "SET "+e+" 1")
		first.Close()
		second.Close()
		c.Sleep(10 * time.Second)
		wantStored(n, "1 1 (nil) (nil) 1 1", "MGET", a, b, d, e, f, g)
		if got := abandoned(n); got != 2 {
			c.T.Errorf("%d commands count as dropped, want 2", got)
		}
	})
}

func TestClientThatClosesAtOnceGetsItsWrites(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		for _, n := range c.Nodes {
			n.SetLines(20*time.Millisecond, 0)
			n.Disk.Slow(Log, 20*time.Millisecond)
		}
		for _, n := range c.Nodes {
			conn := dialled(n)
			post(c, conn, "INCR once")
			conn.Close()

			// This one reads on, but late, and its commands take many seconds together.
			const rounds = 60
			conn = dialled(n)
			n.Must("HSET", "large", "f", strings.Repeat("v", 1<<20))
			post(c, conn, "HGETALL large"+strings.Repeat("\r\nINCR many\r\nHGETALL small", rounds))
			c.Must(conn.Conn.(interface{ CloseWrite() error }).CloseWrite())
			c.Sleep(3 * time.Second)
			for i := range 1 + 2*rounds {
				if _, err := conn.read(); err != nil {
					c.T.Fatalf("%s: reply %d: %v", n, i, err)
				}
			}
		}
		wantStored(c.Nodes[0], "4 240", "MGET", "once", "many")
	})
}

// The leader keeps its term, so only the deadline can keep the write from starting.
func TestUnknownWriteDoesntStartWhenItsLineIsBack(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		sender, leader := withoutReplica(c), c.Leader(0)
		do := connected(c, sender)
		do("SET", "order", "new")
		sender.CutOff(true)
		reply := do("SET", "order", "paid")
		leader.Must("SET", "order", "shipped")
		sender.CutOff(false)
		c.Sleep(5 * time.Second)
		if wantStored(sender, "shipped", "GET", "order"); !strings.HasPrefix(reply, "UNKNOWN") {
			c.T.Errorf("got %q, want UNKNOWN", reply)
		}
	})
}

// Such a write misses its first deadlines.
func TestWriteCrossesAVerySlowLine(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		sender := withoutReplica(c)
		do := connected(c, sender)
		do("INCR", "n")
		c.Network.Delay(sender.machine, c.Leader(0).machine, 1100*time.Millisecond)
		if got := do("INCR", "n"); got != "2" {
			c.T.Errorf("got %q, want 2", got)
		}
	})
}
