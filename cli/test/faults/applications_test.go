package faults

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
)

// connected returns a function that sends commands on one connection. It returns an error as its text.
func connected(c *Cluster, n *Node) func(args ...string) string {
	return connectedTo(c, n, namespacePort)
}

func connectedTo(c *Cluster, n *Node, port int) func(args ...string) string {
	line, err := c.dial(c.T.Context(), address(n.firstPort+port))
	c.Must(err)
	conn := newConn(line)
	c.T.Cleanup(func() { conn.Close() })
	return func(args ...string) string {
		reply, err := conn.Do(time.Minute, args...)
		if err != nil {
			return err.Error()
		}
		return reply
	}
}

func TestScansContinueOnOtherNodes(t *testing.T) {
	const page = "redis.call('INCR', 'pages') return redis.call('HSCAN', KEYS[1], ARGV[1], 'COUNT', 1)"
	Run(t, Options{}, func(c *Cluster) {
		const fields = 1200
		c.Nodes[0].Must("EVAL", "for i = 1, ARGV[1] do redis.call('HSET', 'h', 1e4 + i, 1) end", "0", fmt.Sprint(fields))
		cursor, found := "0", 0
		next := func(reply string) {
			c.T.Helper()
			words := strings.Fields(reply)
			if cursor, found = words[0], found+1; words[1] != strconv.Itoa(10000+found) {
				c.T.Fatalf("page %d is %q", found, reply)
			}
		}
		for _, n := range c.Nodes {
			next(n.Must("HSCAN", "h", cursor, "COUNT", "1"))
			next(n.Must("EVAL", page, "1", "h", cursor))
		}
		old := c.Leader(0)
		old.Must("EVAL", "local c = '0' repeat c = redis.call('HSCAN', 'h', c, 'COUNT', 1)[1] until c == '0'", "0")
		old.Isolate(true)
		c.Sleep(5 * time.Second)
		old.Isolate(false)
		c.Sleep(2 * time.Second)
		leader := c.Leader(0)
		next(leader.Must("EVAL", page, "1", "h", cursor))
		if pages := leader.Must("GET", "pages"); pages != "4" || leader == old {
			c.T.Errorf("4 scripts have counted to %s; the leader was %s, and is %s", pages, old, leader)
		}

		leader.Stop()
		old.Must("EVAL", page, "1", "h", "0")
		if got := connected(c, old)("EVAL", page, "1", "h", cursor); !strings.HasSuffix(got, " 10001 1") {
			c.T.Errorf("the cursor of a stopped node gives %q", got)
		}
	})
}

func TestWatchOfManyAbsentKeys(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		do, watch := connected(c, c.Nodes[0]), []string{"WATCH"}
		for i := range 10000 {
			watch = append(watch, fmt.Sprint("new:", i))
		}
		for key, want := range map[string]string{"other": "OK", "new:0": Nil} {
			do(watch...)
			c.Nodes[0].Must("SET", key, "1")
			c.Nodes[0].Must("DEL", key)
			do("MULTI")
			if do("SET", "x", "1"); do("EXEC") != want {
				c.T.Errorf("after %s was created and removed, want %s", key, want)
			}
		}
	})
}

func TestManyAdditionsToSketches(t *testing.T) {
	small := func(_ *Node, o *datanode.Options) { o.Limits.Event, o.Limits.Script = 1<<20, time.Minute }
	Run(t, Options{Node: small}, func(c *Cluster) {
		do, all := connected(c, c.Leader(0)), []string{"PFADD", "at once"}
		do("MULTI")
		for i := range 2500 {
			all = append(all, strconv.Itoa(i))
			do("PFADD", "day", strconv.Itoa(i))
			do("PFADD", "week", strconv.Itoa(i))
		}
		if got := do("EXEC"); len(strings.Fields(got)) != 5000 {
			c.T.Fatalf("EXEC: %.200s", got)
		}
		do(all...)
		for _, n := range c.Nodes {
			if want := do("GET", "at once"); n.Must("GET", "day") != want || n.Must("GET", "week") != want {
				c.T.Errorf("the sketches differ at %s", n)
			}
		}

		do("MULTI")
		do("PFADD", "kept", "a")
		do("EVAL", "redis.call('PFADD', 'kept', 'b') while true do redis.call('APPEND', 'kept', '') end", "0")
		if got := do("EXEC"); !strings.Contains(got, "max_event_bytes") || do("PFCOUNT", "kept") != "1" {
			c.T.Errorf("a script that ended with %q has left %s elements, want 1", got, do("PFCOUNT", "kept"))
		}
	})
}

func TestClusterCommandsInUnusedDatabases(t *testing.T) {
	for _, standalone := range []bool{false, true} {
		Run(t, Options{Nodes: 1, Namespace: func(ns *meta.Namespace) { ns.Standalone = standalone }}, func(c *Cluster) {
			do := connected(c, c.Nodes[0])
			ask := func() (replies []string) {
				for _, line := range []string{"INFO", "SLOTS", "NODES", "KEYSLOT k", "COUNTKEYSINSLOT 1"} {
					got := do(strings.Fields("CLUSTER " + line)...)
					refused := standalone && line != "KEYSLOT k"
					if replies = append(replies, got); strings.HasPrefix(got, "ERR") != refused {
						c.T.Errorf("standalone %v: CLUSTER %s is %q", standalone, line, got)
					}
				}
				return replies
			}
			ask()
			do("SELECT", "2")
			before := ask()
			if do("SET", "k", "1"); !slices.Equal(before, ask()) {
				c.T.Errorf("before the first write %q, after it %q", before, ask())
			}
		})
	}
}

func TestIdleClientStays(t *testing.T) {
	for timeout, stays := range map[time.Duration]bool{0: true, time.Minute: false} {
		tune := func(_ *Node, o *datanode.Options) { o.IdleTimeout = timeout }
		Run(t, Options{Nodes: 1, NoDriver: true, Node: tune}, func(c *Cluster) {
			do := connected(c, c.Nodes[0])
			do("PING")
			c.Sleep(6 * time.Minute)
			if got := do("PING"); (got == "PONG") != stays {
				c.T.Errorf("with the timeout %v: %s", timeout, got)
			}
		})
	}
}

func TestWatchOfADocument(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		do := connected(c, c.Nodes[0])
		do("JSON.SET", "d", "$", `{"n":0}`)
		for line, want := range map[string]string{
			"JSON.SET d $.n 0": Nil, "JSON.NUMINCRBY d $.n 0": Nil,
			"JSON.NUMINCRBY d $.none 1": "PONG", "JSON.DEL d $.none": "PONG", "JSON.CLEAR d $.none": "PONG",
		} {
			do("WATCH", "d")
			c.Nodes[0].Must(strings.Fields(line)...)
			do("MULTI")
			if do("PING"); do("EXEC") != want {
				c.T.Errorf("after %s, want %s", line, want)
			}
		}
	})
}

func TestScriptTimeIsASetting(t *testing.T) {
	short := func(_ *Node, o *datanode.Options) { o.Limits.Script = 20 * time.Millisecond }
	Run(t, Options{Nodes: 1, Node: short}, func(c *Cluster) {
		got := connected(c, c.Nodes[0])("EVAL", "while true do end", "0")
		if !strings.Contains(got, "20ms (max_script_seconds)") {
			c.T.Errorf("got %q", got)
		}
	})
}

// The second client waits while the first one's database is created.
func TestFirstWritesAtOnce(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		var clients sync.WaitGroup
		for _, database := range []string{"1", "1", "2", "3"} {
			do := connected(c, c.Nodes[0])
			do("SELECT", database)
			clients.Go(func() {
				if got := do("SET", "k", "v"); got != "OK" {
					c.T.Errorf("database %s: %s", database, got)
				}
			})
		}
		clients.Wait()
	})
}
