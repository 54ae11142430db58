package faults

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
)

const createIndex = "FT.CREATE x PREFIX 1 t: SCHEMA n NUMERIC"

// converse sends the command lines of a dialogue on one connection. Each line is followed by its reply as
// Conn.Do returns it, or by a minus and the beginning of its error.
func converse(n *Node, port int, dialogue ...string) {
	t := n.c.T
	t.Helper()
	conn := connectTo(n, port)
	defer conn.Close()
	for ; len(dialogue) > 0; dialogue = dialogue[2:] {
		got, err := conn.Do(time.Minute, strings.Split(dialogue[0], " ")...)
		want := dialogue[1]
		if err != nil {
			got = "-" + err.Error()
		}
		if got != want && (err == nil || want == "" || !strings.HasPrefix(got, want)) || strings.Contains(got, "ft.step") {
			t.Errorf("%s: %s: got %.200q, want %q", n, dialogue[0], got, want)
		}
	}
}

func connectTo(n *Node, port int) *Conn {
	conn, err := n.c.Host.Dial(n.c.T.Context(), address(n.firstPort+port))
	n.c.Must(err)
	return newConn(conn)
}

//zankv:test race
func TestOneOfConcurrentIndexChangesWins(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		c.Nodes[0].Must("HSET", "t:1", "n0", "1", "n1", "1", "n2", "1")
		var created, dropped atomic.Int64
		race := func(creates, drops bool) {
			var group sync.WaitGroup
			try := func(n *Node, won *atomic.Int64, lost string, args ...string) {
				if _, err := n.Do(args...); err == nil {
					won.Add(1)
				} else if err.Error() != lost {
					t.Errorf("%v: %v", args, err)
				}
			}
			for i, n := range c.Nodes {
				if creates {
					group.Go(func() {
						try(n, &created, "Index already exists", "FT.CREATE", "x", "SCHEMA", fmt.Sprint("n", i), "AS", "n", "NUMERIC")
					})
				}
				if drops {
					group.Go(func() { try(n, &dropped, "Unknown index name", "FT.DROPINDEX", "x") })
				}
			}
			group.Wait()
			answer, ok := map[int64]string{0: "-Unknown index name", 1: "1 t:1"}[created.Load()-dropped.Load()]
			if !ok || creates != drops && creates != (answer == "1 t:1") {
				c.T.Fatalf("%d creations and %d deletions have succeeded", created.Load(), dropped.Load())
			}
			for _, n := range c.Nodes {
				converse(n, namespacePort, "FT.SEARCH x @n:[1] NOCONTENT", answer)
			}
		}
		for range 10 {
			race(true, false)
			race(true, true)
			race(false, true)
			race(true, true)
		}
		c.Await("equal replicas", c.Equal)
	})
}

func TestInterruptedIndexChangeIsCompleted(t *testing.T) {
	Run(t, Options{Nodes: 2, Partitions: 2, Replicas: 1, NoDriver: true}, func(c *Cluster) {
		first, second, key := c.Leader(0), c.Leader(1), c.Key(1, "k")
		interrupt := func(line string) {
			second.Disk.Hang(Log)
			var group sync.WaitGroup
			group.Go(func() { converse(first, namespacePort, line, "-") })
			c.Sleep(100 * time.Millisecond)
			second.Kill()
			group.Wait()
			second.Disk.Thaw()
			second.Start()
			c.Await("all replicas", c.Settled)
			// The first node has waited for the second in vain, and refuses its commands until it is connected again.
			c.Await("the line to "+second.Name, func() error {
				_, err := first.Do("EXISTS", key)
				return err
			})
		}
		first.Must("HSET", key, "n", "1")
		interrupt("FT.CREATE x SCHEMA n NUMERIC")
		converse(second, namespacePort,
			"FT.SEARCH x * NOCONTENT", "1 "+key, "FT.CREATE x SCHEMA n TAG", "-Index already exists")
		interrupt("FT.DROPINDEX x")
		converse(second, namespacePort, "FT._LIST", "", "FT.SEARCH x *", "-Unknown index name")

		// A closed cluster can't complete the change, and gives no part of an answer.
		interrupt("FT.CREATE x SCHEMA n NUMERIC")
		c.Must(first.Call(http.MethodPost, "/synceronly?enable=true", nil))
		converse(second, namespacePort, "FT.SEARCH x *", `-ERR index "x" isn't ready: state Init, 50% done`)
		c.Must(first.Call(http.MethodPost, "/synceronly?enable=false", nil))
		converse(second, namespacePort, "FT.SEARCH x * NOCONTENT", "1 "+key)
	})
}

func TestIndexCommandsAmongOthers(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		const closed, unknown = "-The cluster is only allowing syncer write", "-Unknown index name"
		n := c.Nodes[0]
		converse(n, namespacePort, createIndex, "OK", "HSET t:1 n 1", "1", "SET t:text v", "OK", "HSET u:1 n 1", "1",
			"MULTI", "OK", "FT.SEARCH x *", "-ERR", "EXEC", "-EXECABORT",
			"EVAL return(redis.call('FT.SEARCH','x','*')) 0", "-ERR This Redis command is not allowed from script",
			"FT.STEP \x03", "-ERR unknown command",
			"SELECT 1", "OK", createIndex, "-Cannot create index on db != 0", "FT._LIST", "",
			"HSET t:2 n 2", "1", "FT.SEARCH x *", unknown, "FT.DROPINDEX x DD", unknown, "FLUSHDB", "OK",
			"SELECT 0", "OK", "FLUSHDB wrongly", "-ERR syntax", "FT.SEARCH x *", "1 t:1 n 1")

		c.Must(n.Call(http.MethodPost, "/synceronly?enable=true", nil))
		converse(n, namespacePort, "FT.CREATE y SCHEMA n TAG", closed, "FT.DROPINDEX x", closed,
			"FT.DROPINDEX x DD", closed, "FLUSHDB", closed, "FT._LIST", "x", "FT.SEARCH x *", "1 t:1 n 1")
		c.Must(n.Call(http.MethodPost, "/synceronly?enable=false", nil))

		n.Must("EVAL", "for i = 1, 2500 do redis.call('HSET', KEYS[1] .. i, 'other', i) end", "1", "t:{a}")
		converse(n, clusterPort, "FT.SEARCH x * LIMIT 0 0", "2501", "FT.DROPINDEX x DD", "OK", "FT.INFO x", unknown)
		converse(n, namespacePort, "DBSIZE", "2", "EXISTS t:text u:1", "2",
			createIndex, "OK", "FLUSHDB", "OK", "FT._LIST", "",
			createIndex, "OK", "SELECT 2", "OK", "FLUSHALL", "OK", "SELECT 0", "OK", "FT._LIST", "")
	})
}

func TestMissingAndEmptyFields(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		converse(c.Nodes[0], namespacePort,
			`JSON.SET j1 $ {}`, "OK", `JSON.SET j2 $ {"t":"x"}`, "OK", `JSON.SET j3 $ {"t":""}`, "OK",
			"HSET h1 other 1", "1", "HSET h2 t x other 1", "2", "HSET h3 t ", "1",
			"FT.CREATE j ON JSON SCHEMA $.t AS t TAG INDEXMISSING INDEXEMPTY", "OK",
			"FT.CREATE h SCHEMA t TAG INDEXMISSING INDEXEMPTY", "OK",
			"FT.CREATE plain ON JSON SCHEMA $.t AS t TAG", "OK",
			"FT.SEARCH j ismissing(@t) NOCONTENT", "1 j1", `FT.SEARCH j @t:{""} NOCONTENT`, "1 j3",
			"FT.SEARCH h ismissing(@t) NOCONTENT", "1 h1", `FT.SEARCH h @t:{""} NOCONTENT`, "1 h3",
			"FT.SEARCH plain ismissing(@t)", "-ERR 'ismissing' requires",
			"FT.SEARCH plain * SORTBY t", `3 j3 t  $ {"t":""} j2 t x $ {"t":"x"} j1 $ {}`,
			"FT.SEARCH plain * SORTBY t DESC NOCONTENT", "3 j2 j3 j1",
			"JSON.DEL j2 $.t", "1", "JSON.SET j1 $.t null", "OK", "HPEXPIRE h2 10 FIELDS 1 t", "1")
		c.Sleep(20 * time.Millisecond)
		converse(c.Nodes[1], namespacePort,
			"FT.SEARCH j ismissing(@t) NOCONTENT", "1 j2", "FT.SEARCH h ismissing(@t) NOCONTENT", "2 h1 h2")
		if info := c.Nodes[2].Must("FT.INFO", "h"); !strings.Contains(info, "SEPARATOR , INDEXEMPTY INDEXMISSING") {
			c.T.Errorf("FT.INFO: %s", info)
		}
		c.Await("equal replicas", c.Equal)
	})
}

func TestIndexCommandsInAPipeline(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		conn := connectTo(c.Nodes[0], namespacePort)
		defer conn.Close()
		_, err := io.WriteString(conn, strings.Join([]string{
			"HSET t:1 n 1", createIndex, "HSET t:2 n 2", "FT.SEARCH x * NOCONTENT", "DEL t:1", "FT.SEARCH y *",
			"CLIENT REPLY OFF", "FT.SEARCH x *", "FT.SEARCH x (", "CLIENT REPLY ON",
			"CLIENT REPLY SKIP", "FT.INFO x", "HIDX.FROM t WHERE n>0", "",
		}, "\r\n"))
		c.Must(err)
		for _, want := range []string{"1", "OK", "1", "2 t:1 t:2", "1", "Unknown index name", "OK", "2 2"} {
			if got, err := conn.read(); got != want && fmt.Sprint(err) != want {
				c.T.Fatalf("got %q, %v, want %q", got, err, want)
			}
		}
		stats := c.Nodes[0].Must("INFO", "errorstats", "commandstats")
		for _, want := range []string{
			"errorstat_ERR:count=1\r", "errorstat_Unknown:count=1\r", "cmdstat_ft.search:calls=4,",
		} {
			if !strings.Contains(stats, want) {
				c.T.Errorf("want %q in\n%s", want, stats)
			}
		}
	})
}

func TestHidxFromOnTheSharedPortNeedsThePassword(t *testing.T) {
	Run(t, Options{Partitions: 2, Namespace: func(ns *meta.Namespace) { ns.Password = "secret" }}, func(c *Cluster) {
		const from = "HIDX.FROM default:t WHERE n=1"
		converse(c.Nodes[0], namespacePort, "FT._LIST", "-NOAUTH", "AUTH secret", "OK", createIndex, "OK",
			"HSET t:k n 1", "1", from, "k 1", "HIDX.FROM other:t WHERE n=1", "-ERR table")
		converse(c.Nodes[1], redisPort, from, "-NOAUTH", "AUTH secret", "OK", from, "k 1",
			"HIDX.FROM t WHERE n=1", "-", "HIDX.FROM other:t WHERE n=1", "-", "FT.SEARCH x *", "-",
			"AUTH default secret", "OK", "FT.SEARCH x * NOCONTENT", "1 t:k")
	})
}

func TestIndexesNeedTheirEventFormat(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		placement := c.Etcd.Store().View().Namespaces[Namespace].Partitions[0].Placement
		placement.Partition.Namespace = "old"
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas, ns.MagicCode, ns.EventFormat = "old", 1, 1, 1, event.IndexFormat-1
		_, err := c.Etcd.Store().CreateNamespace(c.T.Context(), ns, []meta.Placement{placement})
		c.Must(err)
		old := c.Nodes[0].library(redisPort, redis.Options{Username: "old", Password: "none"})
		c.Await("the namespace", func() error { return old.HSet(c.T.Context(), "t:1", "n", 1).Err() })
		converse(c.Nodes[0], redisPort, "AUTH old none", "OK",
			createIndex, "-ERR secondary indexes need a newer event format",
			"FT._LIST", "", "FT.SEARCH x *", "-Unknown index name", "FLUSHDB", "OK")
	})
}

// A query waits for an election, also if its namespace forwards no other command.
func TestQueryWaitsForALeader(t *testing.T) {
	Run(t, Options{Namespace: func(ns *meta.Namespace) { ns.Forward = false }}, func(c *Cluster) {
		leader, follower := c.Leader(0), c.Followers(0)[0]
		converse(leader, namespacePort, createIndex, "OK", "HSET t:1 n 1", "1")
		leader.Kill()
		converse(follower, namespacePort, "FT.SEARCH x *", "1 t:1 n 1")
	})
}

// A query that has found an index unbuilt may learn only late that it is ready.
func TestLateQueryGetsAReadyIndex(t *testing.T) {
	Run(t, Options{Nodes: 2, Partitions: 2, Replicas: 1, NoDriver: true}, func(c *Cluster) {
		first, second := c.Leader(0), c.Leader(1)
		c.Must(indexTables(c, "t")[0].Pad(c.libraries(namespacePort)[0], 200))
		first.Disk.Crawl(100 * time.Millisecond)
		converse(first, namespacePort, createIndex, "OK")
		second.Kill()
		var group sync.WaitGroup
		group.Go(func() { converse(first, namespacePort, "FT.SEARCH x *", "0") })
		c.Sleep(10 * time.Millisecond)
		first.Disk.Thaw()
		c.Sleep(1500 * time.Millisecond)
		second.Start()
		group.Wait()
	})
}

func TestLargePages(t *testing.T) {
	Run(t, Options{Nodes: 2, Partitions: 16, Replicas: 1, NoDriver: true}, func(c *Cluster) {
		const large = 7 << 20 // more than a partition's share of any query
		all := c.libraries(namespacePort)
		converse(c.Nodes[0], namespacePort, createIndex, "OK")
		for i := range 10 {
			c.Nodes[i%2].Must("HSET", fmt.Sprint("t:", i), "n", fmt.Sprint(i), "body", strings.Repeat(fmt.Sprint(i), large))
		}
		for i, n := range c.Nodes {
			want := fmt.Sprintf("10 t:%[1]d body %[2]s n %[1]d t:%[3]d body %[4]s n %[3]d",
				8-i, strings.Repeat(fmt.Sprint(8-i), large), 7-i, strings.Repeat(fmt.Sprint(7-i), large))
			if got := n.Must("FT.SEARCH", "x", "*", "SORTBY", "n", "DESC", "LIMIT", fmt.Sprint(1+i), "2"); got != want {
				c.T.Errorf("%s: got %d bytes, %.40q, want %d bytes, %.40q", n, len(got), got, len(want), want)
			}
		}
		converse(c.Nodes[0], namespacePort, "FT.SEARCH x *", "-ERR the results up to the page's end take more than 64 MiB",
			"FT.SEARCH x @n<2 RETURN 1 n", "2 t:0 n 0 t:1 n 1")

		// The names alone exceed the share of the one partition that has them all.
		const keys = 4500
		c.Nodes[0].Must("EVAL", "for i = 1, ARGV[1] do redis.call('HSET', KEYS[1] .. i, 'n', -1) end",
			"1", "t:{a}"+strings.Repeat("k", 1000), fmt.Sprint(keys))
		got, err := all[0].Do(c.T.Context(), "FT.SEARCH", "x", "@n<0", "NOCONTENT", "LIMIT", 0, keys).Slice()
		if len(got) != 1+keys || err != nil {
			c.T.Errorf("got %d elements, %v, want %d", len(got), err, 1+keys)
		}
	})
}

func TestNodeStopsWhileAQueryWaits(t *testing.T) {
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.Nodes[0]
		c.Must(indexTables(c, "t")[0].Pad(c.libraries(namespacePort)[0], 1000))
		n.Disk.Crawl(200 * time.Millisecond)
		converse(n, namespacePort, createIndex, "OK", "HSET t:1 n 1", "1")
		var group sync.WaitGroup
		group.Go(func() { converse(n, namespacePort, "FT.SEARCH x *", "-ERR") })
		c.Sleep(10 * time.Millisecond)
		n.Stop()
		group.Wait()
		n.Disk.Thaw()
		n.Start()
		c.Await("all replicas", c.Settled)
		converse(n, namespacePort, "FT.SEARCH x *", "1 t:1 n 1")
	})
}
