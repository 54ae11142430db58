package datanode

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/meta"
)

// talker is a client that shows each reply as its values, with blanks between them.
type talker struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// talk connects to a port of a node, and sends commands whose replies don't matter.
func talk(t *testing.T, n *testNode, addr string, first ...string) *talker {
	conn, err := n.dial(t.Context(), addr)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(limit))
	c := &talker{t: t, conn: conn, in: bufio.NewReader(conn)}
	for _, command := range first {
		c.do(command)
	}
	return c
}

func (c *talker) next() string {
	c.t.Helper()
	line, err := c.in.ReadString('\n')
	must(c.t, err)
	text := strings.TrimSpace(line[1:])
	n, _ := strconv.Atoi(text)
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return "nil"
		}
		b := make([]byte, n+2)
		_, err := io.ReadFull(c.in, b)
		must(c.t, err)
		return string(b[:n])
	case '_':
		return "nil"
	case '%':
		n *= 2
		fallthrough
	case '*', '>', '~':
		var values []string
		for range n {
			values = append(values, c.next())
		}
		return strings.Join(values, " ")
	}
	return text
}

// do sends inline commands at once, and returns their replies with bars between them.
func (c *talker) do(commands ...string) string {
	c.t.Helper()
	fmt.Fprint(c.conn, strings.Join(commands, "\r\n")+"\r\n")
	replies := make([]string, len(commands))
	for i := range replies {
		replies[i] = c.next()
	}
	return strings.Join(replies, "|")
}

func (c *talker) want(want string, commands ...string) {
	c.t.Helper()
	if got := c.do(commands...); got != want {
		c.t.Errorf("%q: got %q, want %q", commands, got, want)
	}
}

func (c *talker) wantPart(want, command string) {
	c.t.Helper()
	if got := c.do(command); !strings.Contains(got, want) {
		c.t.Errorf("%s: no %q in %q", command, want, got)
	}
}

// library returns a quoted library whose one function has its name and returns a Lua expression.
func library(name, result string) string {
	const code = "#!lua name=%s\nredis.register_function('%[1]s', function() return %s end)"
	return strconv.Quote(fmt.Sprintf(code, name, result))
}

const noFunction, noScript = "ERR Function not found", "NOSCRIPT No matching script. Please use EVAL."

// TestScriptsInAllDatabases has one replica of each partition, so that both nodes forward.
func TestScriptsInAllDatabases(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 1, 0)
		in := func(node, database int) *talker {
			return talk(t, c.nodes[node], c.nodes[node].bound, "SELECT "+strconv.Itoa(database))
		}
		zero, one, two, unused := in(0, 0), in(0, 1), in(1, 2), in(1, 3)
		// everywhere runs a command in both partitions of three databases.
		everywhere := func(want, command string) {
			t.Helper()
			for _, client := range []*talker{zero, one, two} {
				client.want(want+"|"+want, command+" 1 a", command+" 1 b")
			}
		}
		sha := func(n int) string { return script.SHA([]byte("return " + strconv.Itoa(n))) }

		unused.want("f|"+sha(1), "FUNCTION LOAD "+library("f", "1"), "SCRIPT LOAD 'return 1'")
		unused.want("1 0", "SCRIPT EXISTS "+sha(1)+" "+sha(2))
		for range 2 { // before databases 1 and 2 are created, and after it
			everywhere("1", "FCALL f")
			everywhere("1", "EVALSHA "+sha(1))
			everywhere(noScript, "EVALSHA "+sha(2))
			one.want("OK", "SET k v")
			two.want("OK", "SET k v")
		}
		one.want("2|"+sha(3), "EVAL 'return 2' 0", "SCRIPT LOAD 'return 3'")
		everywhere("2", "EVALSHA "+sha(2))
		everywhere("3", "EVALSHA "+sha(3))
		two.want("OK", "SCRIPT FLUSH")
		everywhere(noScript, "EVALSHA "+sha(1))

		one.want("ERR Library 'f' already exists", "FUNCTION LOAD "+library("f", "2"))
		one.want("1|f|2", "FCALL f 0", "FUNCTION LOAD REPLACE "+library("f", "2"), "FCALL f 0")
		everywhere("2", "FCALL f")
		dump := zero.do("FUNCTION DUMP")
		for _, client := range []*talker{two, unused} {
			client.want(dump, "FUNCTION DUMP")
			client.wantPart("library_name f", "FUNCTION LIST")
		}
		two.want("OK|ERR Library not found", "FUNCTION DELETE f", "FUNCTION DELETE f")
		everywhere(noFunction, "FCALL f")
		must(t, c.database(1).FunctionRestore(t.Context(), dump).Err())
		two.want("OK|QUEUED|QUEUED|QUEUED|QUEUED|2 g "+sha(4)+" 4", "MULTI", "FCALL f 1 a",
			"FUNCTION LOAD "+library("g", "3"), "SCRIPT LOAD 'return 4'", "EVALSHA "+sha(4)+" 1 b", "EXEC")
		everywhere("3", "FCALL g")
		everywhere("4", "EVALSHA "+sha(4))
		if c.store.View().Namespaces["default_db3"] != nil {
			t.Error("SCRIPT or FUNCTION has created a database")
		}

		// A client of the database's own name stores libraries as earlier releases did for any client.
		earlier := talk(t, c.nodes[0], c.nodes[0].redis, "AUTH default_db1 x")
		for _, name := range []string{"f", "h", "i"} {
			earlier.want(name, "FUNCTION LOAD "+library(name, "9"))
		}
		one.want("9|3|9", "FCALL f 0", "FCALL g 0", "FCALL h 0")
		two.want("2|"+noFunction, "FCALL f 0", "FCALL h 0")
		one.wantPart("libraries_count 4", "FUNCTION STATS")
		one.want("ERR Library 'h' already exists", "FUNCTION LOAD "+library("h", "5"))
		zero.want(noFunction+"|f", "FCALL h 0", "FUNCTION LOAD REPLACE "+library("f", "5"))
		everywhere("5", "FCALL f")
		one.want("OK|"+noFunction+"|9", "FUNCTION DELETE h", "FCALL h 0", "FCALL i 0")
		two.want("OK", "FUNCTION FLUSH")
		everywhere(noFunction, "FCALL i")
		everywhere(noFunction, "FCALL f")

		// A node of an earlier release would look for the library in the selected database.
		older := c.store.View().Nodes[c.nodes[0].id].Node
		older.ID, older.RaftAddr, older.SharesLibraries = meta.NodeID(99), "127.0.0.1:1", false
		_, err := c.store.RegisterNode(t.Context(), older)
		must(t, err)
		c.settle()
		one.want("j|6", "FUNCTION LOAD "+library("j", "6"), "FCALL j 0")
		earlier.wantPart("library_name j", "FUNCTION LIST")
	})
}

// TestAroundScripts checks INFO, MONITOR and tracking for scripts, through the leader and a follower.
func TestAroundScripts(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 2, 0)
		leader, follower := c.leads(0)
		writer := talk(t, leader, leader.bound, "SET u 0", "FUNCTION LOAD "+library("get", "redis.call('GET', 'u')"))
		talk(t, follower, follower.bound, "SUBSCRIBE news")
		for _, n := range []*testNode{leader, follower} {
			client := talk(t, n, n.bound)
			call := func(args string) string { return `EVAL "return redis.call(` + args + `)" 0` }
			for _, part := range []string{"redis_version:", "role:master", "db0:keys=1,", "rdb_last_save_time:"} {
				client.wantPart(part, call("'INFO', 'everything'"))
			}
			client.want("news 1|news", call("'PUBSUB', 'NUMSUB', 'news'"), call("'PUBSUB', 'CHANNELS'"))
			client.want(writer.do("LASTSAVE"), call("'LASTSAVE'"))
			checkMonitor(t, n)
			checkUndeclaredReads(t, n, writer, n == leader)
		}
		// The FCALL in the transaction must not leave the leader with the former libraries.
		writer.do("MULTI", "FUNCTION LOAD "+library("late", "1"), "FCALL get 0", "EXEC")
		writer.want("1", "FCALL late 0")
	})
}

func checkMonitor(t *testing.T, n *testNode) {
	monitor, client := talk(t, n, n.bound, "MONITOR"), talk(t, n, n.bound)
	shown := func(want ...string) {
		t.Helper()
		for _, end := range want {
			if line := monitor.next(); !strings.Contains(line, end) {
				t.Errorf("MONITOR shows %q, want %q", line, end)
			}
		}
	}
	client.do(`EVAL "redis.call('get', 'u') redis.pcall('nope') redis.call('echo', 1)" 0`, "PING")
	shown(`"EVAL"`, ` [0 lua] "get" "u"`, ` [0 lua] "echo" "1"`, `"PING"`)
	client.do("MULTI", "FCALL get 0", "EXEC")
	shown(`"MULTI"`, `"FCALL"`, `"EXEC"`, ` [0 lua] "GET" "u"`)
	client.do(`EVAL "redis.call('ping') redis.call('echo', ('x'):rep(2^20)) redis.call('ping')" 0`)
	shown(`"EVAL"`, ` [0 lua] "ping"`, ` [0 lua] "... (2 more commands)"`)
	monitor.conn.Close()
}

func checkUndeclaredReads(t *testing.T, n *testNode, writer *talker, leads bool) {
	const read = `EVAL_RO "return redis.call('GET', 'u')" 0`
	for _, commands := range [][]string{{read}, {"FCALL get 0"}, {"MULTI", read, "EXEC"}} {
		client := talk(t, n, n.bound, "HELLO 3", "CLIENT TRACKING ON OPTIN")
		client.do(append([]string{"CLIENT CACHING YES"}, commands...)...)
		if leads { // the value stays in the cache
			client.want("PONG", "PING")
		}
		writer.do("INCR u")
		if got := client.next(); got != "invalidate u" {
			t.Errorf("after %q: %q", commands, got)
		}
	}
	// The key changes before the node hears that the script has read it. The change may be told several
	// times, but only a message after the script's reply removes the value from a cache.
	client := talk(t, n, n.bound, "HELLO 3", "CLIENT TRACKING ON")
	old := writer.do("GET u")
	fmt.Fprint(client.conn, read+"\r\nINCR u\r\n")
	for got := client.next(); got != old; got = client.next() {
		if got != "invalidate u" {
			t.Fatalf("before the script's reply %s: %q", old, got)
		}
	}
	if a, b := client.next(), client.next(); a != "invalidate u" && b != "invalidate u" {
		t.Errorf("after a change in the same pipeline: %q, %q", a, b)
	}
	client = talk(t, n, n.bound, "HELLO 3", "CLIENT TRACKING ON")
	client.do(`EVAL_RO "for i = 1, 200 do redis.call('GET', ('k'):rep(8000) .. i) end" 0`)
	if got := client.next(); got != "invalidate nil" {
		t.Errorf("after too many reads: %.40q", got)
	}
}

// gatedEngine counts its flushes, and holds them up while there is a gate.
type gatedEngine struct {
	engine.Engine
	flushes *atomic.Int64
	gate    *atomic.Pointer[chan struct{}]
}

func (e gatedEngine) Flush() error {
	if gate := e.gate.Load(); gate != nil {
		<-*gate
	}
	e.flushes.Add(1)
	return e.Engine.Flush()
}

func TestSave(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		var flushes atomic.Int64
		var gate atomic.Pointer[chan struct{}]
		c := startTuned(t, 1, 2, 1, 0, func(o *Options) {
			open := o.OpenEngine
			o.OpenEngine = func(dir string) (engine.Engine, error) {
				e, err := open(dir)
				return gatedEngine{e, &flushes, &gate}, err
			}
		})
		client := talk(t, c.nodes[0], c.nodes[0].bound, "MSET a 1 b 2")
		later := func() string {
			time.Sleep(2 * time.Second)
			return strconv.FormatInt(time.Now().Unix(), 10)
		}
		const unsaved = "rdb_changes_since_last_save:%d\r\n"
		client.wantPart(fmt.Sprintf(unsaved, 2), "INFO persistence")
		saved, before := later(), flushes.Load()
		client.want("OK|"+saved+"|ERR syntax error", "SAVE", "LASTSAVE", "BGSAVE now")
		if n := flushes.Load() - before; n != 2 {
			t.Errorf("SAVE flushed %d stores, want 2", n)
		}

		client.wantPart(fmt.Sprintf(unsaved, 0), "INFO persistence")
		client.do("DEL a", "DEL none", "GET b")
		client.wantPart(fmt.Sprintf(unsaved, 1), "INFO persistence")

		began, open := later(), make(chan struct{})
		gate.Store(&open)
		const busy = "|ERR Background save already in progress"
		client.want("Background saving started"+busy+busy+"|"+saved, "BGSAVE", "BGSAVE", "SAVE", "LASTSAVE")
		client.wantPart("rdb_bgsave_in_progress:1", "INFO persistence")
		later()
		close(open)
		c.settle()
		client.want(began, "LASTSAVE")
		client.wantPart("rdb_bgsave_in_progress:0", "INFO persistence")
		client.wantPart(fmt.Sprintf(unsaved, 0), "INFO persistence")
	})
}

// TestScriptsRefuseTableScans uses one partition, where scripts may call commands on the whole namespace.
func TestScriptsRefuseTableScans(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		const refusal = "ERR This Redis command is not allowed from script"
		c := startCluster(t, 2, 1, 1, 0)
		for _, n := range c.nodes {
			for _, database := range []string{"0", "1"} { // the second one doesn't exist
				client := talk(t, n, n.bound, "SELECT "+database)
				for _, scan := range []string{"REVSCAN", "ADVSCAN", "ADVREVSCAN", "FULLSCAN"} {
					call := "redis.call('" + scan + "', 'users:', 'KV')"
					if scan == "REVSCAN" {
						call = "redis.call('REVSCAN', 'users:')"
					}
					client.wantPart(refusal, `EVAL "return `+call+`" 0`)
					client.want("f", "FUNCTION LOAD REPLACE "+library("f", call))
					client.wantPart(refusal, "FCALL f 0")
					client.wantPart("noscript no_multi", "COMMAND INFO "+scan)
				}
			}
		}
	})
}
