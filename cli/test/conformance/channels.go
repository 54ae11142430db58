package conformance

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/commandtest"
)

// channels has templates like those of the other families. %c is a channel, %p a pattern of channels.
var channels = family{
	templates: `subscribe %c|subscribe %c %c|psubscribe %p|psubscribe %p %p|ssubscribe %c|unsubscribe %c|unsubscribe|punsubscribe %p|punsubscribe|sunsubscribe %c|sunsubscribe|publish %c %v|publish %c %v|publish %c %v|spublish %c %v|ping|ping %v|get k|reset|hello 3|hello 2|pubsub channels|pubsub channels %p|pubsub numsub %c %c|pubsub numpat|pubsub shardchannels|pubsub shardnumsub %c|pubsub x|client reply on|eval %s 0 %c %v`,
	domains: map[byte][]string{
		'c': {"a", "b", "ab", "{a}b", ""},
		'p': {"*", "a*", "?", "[a-b]", ""},
		's': {"return redis.call('publish',ARGV[1],ARGV[2])", "return redis.call('spublish',ARGV[1],ARGV[2])", "redis.call('publish',ARGV[1],1) redis.call('nosuch')"},
	},
}

// RunChannels sends random commands about channels from several clients, and compares what each of
// them receives. connect returns a new client of our server, oracle one of Redis.
func RunChannels(t *testing.T, connect, oracle func() *Conn, seed uint64) {
	const clients, steps = 4, 500
	var sides [2][]*Conn
	for range clients {
		sides[0], sides[1] = append(sides[0], connect()), append(sides[1], oracle())
	}
	g := newGenerator(seed, []*family{&channels})
	var history []string
	for step := range steps {
		who, line := g.IntN(clients), g.next()
		history = append(history, fmt.Sprintf("client %d: %.200q", who, line))
		for i := range clients {
			client := (who + i) % clients // the sender comes first
			if i > 0 {
				line = nil
			}
			marker := fmt.Sprint("marker", step)
			got, want := sides[0][client].until(marker, line), sides[1][client].until(marker, line)
			if !slices.Equal(got, want) {
				t.Fatalf("client %d gets\n  %q\nand from Redis\n  %q\nafter\n  %s", client, got, want, strings.Join(tail(history, 20), "\n  "))
			}
		}
	}
}

// until sends a command, if there is one, and returns what comes up to the answer to a PING with the
// marker. The replies are in a canonical order, because Redis visits channels and patterns in that of
// a hash table.
func (c *Conn) until(marker string, line [][]byte) (got []string) {
	c.tb.Helper()
	if line != nil {
		c.send(line)
	}
	c.send(commandtest.Words("ping " + marker))
	for {
		reply, err := readReply(nil, c.in)
		if err != nil {
			c.tb.Fatalf("conformance: waiting for the answer to PING after %.100q: %v", line, err)
		}
		if bytes.Contains(reply, []byte(marker)) {
			slices.Sort(got)
			return got
		}
		got = append(got, canonical(reply)...)
	}
}

// canonical splits the reply to UNSUBSCRIBE into the name and the number that is left, and sorts lists
// of channels. The reply to HELLO has each server's version and ids.
func canonical(reply []byte) []string {
	parts := strings.SplitAfter(string(reply), "\r\n")
	if slices.Contains(parts, "version\r\n") {
		return []string{parts[0]}
	}
	if strings.HasSuffix(strings.TrimSpace(parts[min(2, len(parts)-1)]), "unsubscribe") {
		return []string{strings.Join(parts[:len(parts)-2], ""), parts[2] + parts[len(parts)-2]}
	}
	if !strings.HasPrefix(parts[0], "*") {
		return []string{string(reply)}
	}
	slices.Sort(parts)
	return []string{strings.Join(parts, "")}
}
