package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// transact sends a transaction with one command in each line, and returns EXEC's reply.
func transact(c *client, lines ...string) (reply string) {
	in := encode("MULTI")
	for _, line := range lines {
		in += encode(strings.Fields(line)...)
	}
	c.send(in + encode("EXEC"))
	for range len(lines) + 2 {
		reply = c.reply()
	}
	return reply
}

// TestSpreadTransaction checks a transaction with keys in four partitions on two nodes: replies come in
// the order of the commands, also those of commands that spread themselves.
func TestSpreadTransaction(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 2, nil, ns)
		var k [4]string
		for p := range k {
			k[p] = keyIn(ns, p, "k")
		}
		c := cl.nodes[0].dial(NamespacePort)
		c.want("+OK\r\n", "SET", k[2], "old")
		lines := []string{
			"INCR " + k[3], "PING", "MSET " + k[0] + " a " + k[1] + " b", "MGET " + k[1] + " " + k[2] + " " + k[0], "DEL " + k[2] + " " + k[1],
			"INCR " + k[0], "DBSIZE", "INCR " + k[3], "KEYS *", "FLUSHDB", "RANDOMKEY", "SET " + k[1] + " last", "RANDOMKEY",
		}
		got := transact(c, lines...)
		keys := [2]string{fmt.Sprintf("$%d\r\n%s\r\n", len(k[0]), k[0]), fmt.Sprintf("$%d\r\n%s\r\n", len(k[3]), k[3])}
		want := "*13\r\n:1\r\n+PONG\r\n+OK\r\n*3\r\n$1\r\nb\r\n$3\r\nold\r\n$1\r\na\r\n:2\r\n-" + command.ErrNotInteger + "\r\n:2\r\n:2\r\n" +
			"*2\r\n" + keys[0] + keys[1] + "+OK\r\n$-1\r\n+OK\r\n" + fmt.Sprintf("$%d\r\n%s\r\n", len(k[1]), k[1])
		if got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
		c.want("$4\r\nlast\r\n", "GET", k[1])
		seen := ""
		for cursor := "0"; ; {
			page := transact(c, "SCAN "+cursor)
			seen += page
			if cursor = strings.Split(page, "\r\n")[3]; cursor == "0" {
				break
			}
		}
		if strings.Count(seen, k[1]) != 1 {
			t.Errorf("SCAN: %q", seen)
		}

		// Watched keys can only be compared in one partition.
		c.want("+OK\r\n", "WATCH", k[0])
		if got := transact(c, "SET "+k[0]+" 1", "SET "+k[1]+" 1"); got != "-"+crossSlot+"\r\n" {
			t.Errorf("watching: %q", got)
		}
		c.want("+OK\r\n", "WATCH", k[0], k[1])
		if got := transact(c); got != "-"+crossSlot+"\r\n" {
			t.Errorf("watching two: %q", got)
		}
		c.want("$4\r\nlast\r\n", "GET", k[1])
	})
}

// TestSpreadTransactionFails checks that the client learns which commands took effect: those of a
// partition that refused its share, or whose outcome is unknown, each get that error.
func TestSpreadTransactionFails(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(3)
		cl := newCluster(t, 2, nil, ns)
		a, b, b2 := keyIn(ns, 0, "a"), keyIn(ns, 1, "b"), keyIn(ns, 1, "b2")
		c := cl.nodes[0].dial(NamespacePort)
		unknown := func(*command.Request) command.Outcome { return command.Unknown }
		lines := []string{"INCR " + b, "INCR " + a, "INCR " + b2, "MGET " + a + " " + b, "PING"}
		text := "-" + unknownOutcome + "\r\n"

		cl.parts[ns.Name][1].fault.Store(&unknown)
		if got := transact(c, lines...); got != "*5\r\n"+text+":1\r\n"+text+text+"+PONG\r\n" {
			t.Errorf("one is unknown: %q", got)
		}
		cl.parts[ns.Name][0].fault.Store(&unknown)
		if got := transact(c, lines...); got != text {
			t.Errorf("all are unknown: %q", got)
		}
		if got := transact(c, "GET "+a, "GET "+b); got != text {
			t.Errorf("reads: %q", got)
		}
		cl.parts[ns.Name][0].fault.Store(nil)
		cl.parts[ns.Name][1].fault.Store(nil)
		c.want("*3\r\n$1\r\n2\r\n$1\r\n2\r\n$1\r\n2\r\n", "MGET", a, b, b2)
	})
}
