package faults

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// pipelined connects, and returns a function that sends commands at once and returns their replies or errors. A
// semicolon separates the commands, and a space their arguments.
func pipelined(n *Node) func(commands ...string) string {
	conn, err := n.Connect(time.Second)
	n.c.Must(err)
	n.c.T.Cleanup(func() { conn.Close() })
	return func(commands ...string) string {
		var out []byte
		var replies []string
		lines := strings.Split(strings.Join(commands, ";"), ";")
		for _, line := range lines {
			out = appendCommand(out, strings.Fields(line))
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute)) // can't fail in memory
		if _, err := conn.Write(out); err != nil {
			return err.Error()
		}
		for range lines {
			reply, err := conn.read()
			if err != nil {
				reply = err.Error()
			}
			replies = append(replies, reply)
		}
		return strings.Join(replies, ";")
	}
}

// gauge returns a node's metric of the first partition.
func gauge(n *Node, name string) int {
	var page string
	n.c.Must(n.Call(http.MethodGet, "/metrics", &page))
	m := regexp.MustCompile(`(?m)^zankv_partition_` + name + `\{partition="default-0"\} (\S+)$`).FindStringSubmatch(page)
	if m == nil {
		n.c.T.Fatalf("%s has no metric %s", n, name)
	}
	value, err := strconv.ParseFloat(m[1], 64)
	n.c.Must(err)
	return int(value)
}

var sessionData = strings.Repeat("v", 50_000)

const readAndRenew = "EVAL redis.call('EXPIRE',KEYS[1],1800)return(redis.call('GET',KEYS[1])) 1 s"

// largeReads read a session, and change little.
var largeReads = []string{
	"GETEX s EX 1800", "GETEX s PERSIST", "GETEX s EX 1800;GETEX s EX 900;GETEX s EX 1800", "HGETEX h EX 1800 FIELDS 1 data",
	"GET s;EXPIRE s 1800", "EXPIRE s 1800;GET s;EXPIRE s 1801", "MULTI;HGETALL h;EXPIRE h 1800;EXEC", readAndRenew,
	"MULTI;HGETALL h;HEXPIRE h 1800 FIELDS 1 seen;EXEC",
	"GET s;INCR n", "GET s;DEL s", "GET s;PEXPIRE s 0", "GET s;EXPIRE h 60 NX", "GETEX s EX 1800;SET s small",
	"GET s;EXPIRE s 1800;SET s small", "GET s;MULTI;INCR n;EXEC", "GET s;EVAL return(redis.call('INCR','n')) 0",
	"EVAL return(redis.call('GET','s')) 0;INCR n", "GET s;MULTI;DBSIZE;INCR n;EXEC",
}

func resetSession(c *Cluster) {
	got := pipelined(c.Leader(0))("FLUSHDB;SCRIPT FLUSH;SET s " + sessionData + " EX 1000;HSET h seen 1 data " + sessionData)
	if got != "OK;OK;OK;2" {
		c.T.Fatalf("storing the session: got %q", got)
	}
}

func TestValuesThatAreOnlyReadArentLogged(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, follower := c.Leader(0), c.Followers(0)[0]
		run := func(n *Node, commands string) (replies string, logged int) {
			resetSession(c)
			before := gauge(leader, "log_bytes")
			replies = pipelined(n)(commands)
			return replies, gauge(leader, "log_bytes") - before
		}
		for _, commands := range append(largeReads, "HGET h data;SCRIPT LOAD return(1)") {
			want, least := run(leader, commands)
			if got, logged := run(follower, commands); got != want || logged > least+2048 {
				c.T.Errorf("%s: got %.30q and logged %d bytes, but at the leader %.30q and %d",
					commands, got, logged, want, least)
			}
		}
		before := gauge(leader, "receipt_bytes_total")
		run(follower, "GETDEL s")
		counted := gauge(leader, "receipt_bytes_total") - before
		if counted < len(sessionData) || counted > len(sessionData)+50 {
			c.T.Errorf("the receipt of %d bytes counts as %d", len(sessionData), counted)
		}
	})
}

// Keeping replies out of the log must not cost a commit for every few commands.
func TestForwardedPipelinesShareACommit(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, do := c.Leader(0), pipelined(c.Followers(0)[0])
		small, page := strings.Repeat("s", 200), strings.Repeat("p", 2000)
		do("SET small "+small, "SET page "+page+" EX 10")
		for range 6 { // a connection's rounds and its buffer grow with use
			do(slices.Repeat([]string{"SET copy " + page + ";GET small"}, 8)...)
		}
		for i, unit := range []string{
			strings.Repeat("GET small;", 15) + "SET other #", "GET page;EXPIRE page #", "GETEX page EX #",
			"GET page;SET copy " + page, "EVAL return(redis.call('GET','page')) 0;INCRBY n 0",
		} {
			commands := []string{"INCR n"}
			for j := range 6 {
				commands = append(commands, strings.ReplaceAll(unit, "#", fmt.Sprint(100*(i+1)+j)))
			}
			before := gauge(leader, "events_total")
			do(commands...)
			if events := gauge(leader, "events_total") - before; events != 1 {
				c.T.Errorf("%.40s: took %d events, want 1", unit, events)
			}
		}
	})
}

// awaitEvent returns within 5 ms after a node has applied more than so many events.
func awaitEvent(n *Node, after int) {
	for deadline := time.Now().Add(time.Minute); gauge(n, "events_total") == after; n.c.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.c.T.Fatalf("%s applies no event", n)
		}
	}
}

// loseAnswerTo sends commands, and kills the leader when it has committed a change of theirs, before its answer has
// left. The cluster is whole again when it returns the replies.
func loseAnswerTo(c *Cluster, sender *Node, commands string) string {
	leader, do := c.Leader(0), pipelined(sender)
	do("DEL absent") // the node learns the term
	c.Network.Delay(sender.machine, leader.machine, 100*time.Millisecond)
	before, lost := gauge(leader, "events_total"), recalled(c)
	reply := later(do, commands)
	awaitEvent(leader, before)
	sender.Block(leader, true)
	leader.Kill()
	replies := reply()
	if sums := recalled(c); sums["ran"]+sums["not_run"] == lost["ran"]+lost["not_run"] {
		c.T.Errorf("%.60s: no answer was lost", commands)
	}
	c.Network.Delay(sender.machine, leader.machine, 0)
	sender.Block(leader, false)
	leader.Start()
	c.Await("the leader's return", c.Settled)
	return replies
}

func TestLargeRepliesSurviveALostAnswer(t *testing.T) {
	// These replies are the only copy of their data.
	taking := []string{
		"GETDEL s", "GETEX s PXAT 1", "GETEX s PX 500", "HGETEX h PX 500 FIELDS 1 data", "SET s small GET",
		"EVAL return{redis.call('GET','s'),redis.call('DEL','s')} 0",
		"EVAL return{redis.call('GET','s'),redis.call('INCR','n')} 0",
	}
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		sender := withoutReplica(c)
		for _, commands := range slices.Concat(largeReads, taking) {
			resetSession(c)
			want := pipelined(c.Leader(0))(commands)
			resetSession(c)
			if got := loseAnswerTo(c, sender, commands); got != want {
				c.T.Errorf("%s: got %.30q…%q, want %.30q", commands, got, got[max(0, len(got)-20):], want)
			}
		}
	})
}

// hearing subscribes to a channel. The result returns what has come since, and "closed" for the connection's end.
func hearing(n *Node, verb, channel string) func() string {
	next := waitIn(n, verb, channel)
	return func() string {
		var heard []string
		for {
			message, err := next(5 * time.Second)
			switch {
			case errors.Is(err, os.ErrDeadlineExceeded):
				return strings.Join(heard, " ")
			case errors.Is(err, io.EOF):
				return strings.Join(append(heard, "closed"), " ")
			}
			n.c.Must(err)
			heard = append(heard, message[strings.LastIndexByte(message, ' ')+1:])
		}
	}
}

func TestScriptsMessagesSurviveALostAnswer(t *testing.T) {
	const change, publish = "EVAL redis.call('INCR','n')", "redis.call('PUBLISH','news','%s')"
	first, second := fmt.Sprintf(publish, "first"), fmt.Sprintf(publish, "second")
	for name, scene := range map[string]struct{ commands, news, shard, other string }{
		"with a change":  {change + first + second + " 0", "first second", "", ""},
		"before a write": {"EVAL " + first + " 0;INCR n;EVAL " + second + " 0", "first second", "", ""},
		"in MULTI":       {"MULTI;EVAL " + first + " 0;INCR n;EXEC", "first", "", ""},
		"shard channel":  {change + "redis.call('SPUBLISH','news','first') 0", "", "first", ""},
		"large reply":    {change + first + "return(string.rep('r',2^20)) 0", "first", "", ""},
		"runs again":     {"EVAL " + first + readAndRenew[len("EVAL "):], "first", "", ""},
		"large message":  {change + "redis.call('PUBLISH','news',string.rep('m',2^20)) 0", "closed", "", ""},
		"large channels": {change + "redis.call('PUBLISH',string.rep('c',2^20),'m') 0", "closed", "closed", "closed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Nodes: 4}, func(c *Cluster) {
				resetSession(c)
				sender, far := withoutReplica(c), c.Followers(0)[0]
				subscribers := []func() string{
					hearing(sender, "SUBSCRIBE", "news"), hearing(far, "PSUBSCRIBE", "n*"),
					hearing(far, "SSUBSCRIBE", "news"), hearing(far, "SUBSCRIBE", "other"),
				}
				loseAnswerTo(c, sender, scene.commands)
				for i, want := range []string{scene.news, scene.news, scene.shard, scene.other} {
					if got := subscribers[i](); got != want {
						c.T.Errorf("subscriber %d got %.40q, want %q", i, got, want)
					}
				}
			})
		})
	}
}

// The script of the leader's own client gets UNKNOWN, and takes effect later.
func TestSubscribersLearnOfAScriptInDoubt(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, follower := c.Leader(0), c.Followers(0)[0]
		news, other := hearing(follower, "SUBSCRIBE", "news"), hearing(follower, "SUBSCRIBE", "other")
		const script = "EVAL redis.call('INCR','n')redis.call('PUBLISH','news','m') 0"
		do := pipelined(leader)
		do(script) // the first call also stores it
		leader.SetLines(100*time.Millisecond, 0)
		reply := later(do, script)
		c.Sleep(75 * time.Millisecond) // the followers have the entry
		leader.CutOff(true)
		code := strings.Fields(reply())[0]
		leader.CutOff(false)
		c.Await("the leader's return", c.Settled)
		got := []string{code, follower.Must("GET", "n"), news(), other()}
		if want := []string{"UNKNOWN", "2", "m closed", ""}; !slices.Equal(got, want) {
			c.T.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestInterruptedCommandInPages(t *testing.T) {
	const entries, unknown = 32_000, "UNKNOWN the command was interrupted"
	faults := map[string]func(c *Cluster, leader *Node){
		"killed":  func(_ *Cluster, leader *Node) { leader.Kill() },
		"cut off": func(_ *Cluster, leader *Node) { leader.CutOff(true) },
		"replaced": func(c *Cluster, leader *Node) {
			followers := c.Followers(0)
			for _, cut := range []bool{true, false} {
				for _, f := range followers {
					c.Network.Cut(leader.machine, f.machine, cut)
				}
				c.Sleep(3 * time.Second)
			}
		},
	}
	for _, scene := range []struct {
		command, fault string
		local          bool
		want           string
	}{
		{"XTRIM x MAXLEN ~ 0 LIMIT 31000", "killed", false, unknown},
		{"XTRIM x MAXLEN 0", "replaced", false, unknown},
		{"XTRIM x MAXLEN 0", "replaced", true, unknown},
		{"XADD x MAXLEN ~ 1 LIMIT 31000 99999-1 f v", "killed", false, unknown},
		{"XADD x MAXLEN 1 99999-1 f v", "killed", false, "99999-1"},
		{"XADD x MAXLEN 1 99999-1 f v", "replaced", true, "99999-1"},
		{"XADD x MAXLEN 1 99999-1 f v", "cut off", true, unknown},
	} {
		t.Run(fmt.Sprint(scene), func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Nodes: 4}, func(c *Cluster) {
				leader, client := c.Leader(0), withoutReplica(c)
				leader.Must("EVAL", fmt.Sprintf("for i = 1, %d do redis.call('XADD', 'x', i, 'f', 'v') end", entries), "0")
				if scene.local {
					client = leader
				}
				leader.SetLines(100*time.Millisecond, 0)
				before := gauge(leader, "events_total")
				reply := later(pipelined(client), "INCR n;"+scene.command+";INCR n")
				awaitEvent(leader, before)
				faults[scene.fault](c, leader)
				got := reply()
				if !strings.HasPrefix(got, "1;"+scene.want) || strings.HasSuffix(got, ";2") == (scene.fault == "cut off") {
					c.T.Errorf("got %q, want %q between 1 and, if a leader is in reach, 2", got, scene.want)
				}
			})
		})
	}
}
