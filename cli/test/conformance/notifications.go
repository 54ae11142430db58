package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/commandtest"
)

// Listener is a Target with a subscriber of its keyspace notifications.
type Listener interface {
	Target
	// Listen sets notify-keyspace-events.
	Listen(classes string)
	// Heard returns the channels and messages since its last call.
	Heard() []string
}

// RunNotifications compares the notifications of all cases and of random command lines, with random values of
// notify-keyspace-events. Those of expired keys are left out, because they don't come with a command.
func RunNotifications(t *testing.T, ours, oracle Listener, seed uint64, rounds int) {
	p := &notified{tb: t, ours: ours, oracle: oracle, draw: rand.New(rand.NewPCG(seed, 3))}
	for _, f := range families {
		if f.alone || f.templates == "" {
			continue
		}
		for _, name := range f.names() {
			p.reset()
			for _, line := range f.cases[name] {
				p.any(commandtest.Words(line))
			}
		}
		g := newGenerator(seed, []*family{f})
		for range rounds {
			p.reset()
			for range 300 {
				p.any(g.next())
			}
		}
	}
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return strings.EqualFold(string(arg), word) })
}

// unlikeRedis reports whether a command's notifications may differ from those of Redis 7.0.
func unlikeRedis(name string, args [][]byte) bool {
	switch name {
	case "zmpop", "bzmpop": // zrem, because the event doesn't tell from which end the members came
		return true
	case "zadd": // zadd instead of zincr, for the same reason
		return hasWord(args, "incr")
	}
	return false
}

// RunNotificationLines compares the notifications of some lines, which may be those of a transaction.
func RunNotificationLines(t *testing.T, ours, oracle Listener, lines []string) {
	p := &notified{tb: t, ours: ours, oracle: oracle, draw: rand.New(rand.NewPCG(0, 0))}
	p.reset()
	ours.Listen("KEAn")
	oracle.Listen("KEAn")
	for _, line := range lines {
		p.do(commandtest.Words(line))
	}
}

type notified struct {
	tb           testing.TB
	ours, oracle Listener
	draw         *rand.Rand
	history      []string
}

// reset empties both key spaces and chooses other classes.
func (p *notified) reset() {
	classes := "KEA"
	if p.draw.IntN(2) == 0 {
		classes = ""
		for _, letter := range "KEEg$lshztdn" {
			if p.draw.IntN(2) == 0 {
				classes += string(letter)
			}
		}
	}
	p.history = []string{classes}
	for _, side := range []Listener{p.ours, p.oracle} {
		side.Do([]byte("flushdb"))
		side.Listen(classes)
		side.Heard()
	}
}

func isNotification(heard string) bool { return strings.HasPrefix(heard, "__key") }

// racesTheClock reports whether a command's repetition is a write only if a millisecond has passed.
func racesTheClock(args [][]byte) bool {
	return strings.HasSuffix(strings.ToLower(string(args[0])), "expire") && hasWord(args, "gt")
}

// any is do, except for commands that would lead to different contents. It repeats a write, which then often changes
// nothing.
func (p *notified) any(args [][]byte) {
	p.tb.Helper()
	if !slices.Contains([]string{"spop", "eval", "fcall"}, strings.ToLower(string(args[0]))) {
		p.do(args)
		if len(writtenKeys(args)) > 0 && !racesTheClock(args) {
			p.do(args)
		}
	}
}

func (p *notified) do(args [][]byte) {
	p.tb.Helper()
	name := strings.ToLower(string(args[0]))
	p.history = append(p.history, fmt.Sprintf("%.200q", args))
	p.ours.Do(args...)
	if reply := p.oracle.Do(args...); reply[0] != '-' && string(reply) != "+QUEUED\r\n" {
		p.createConsumer(name, args)
	}
	got, want := p.ours.Heard(), p.oracle.Heard()
	if name == "bitfield" && hasWord(args, "fail") { // the string may grow, of which Redis tells nobody
		return
	}
	if unlikeRedis(name, args) {
		got, want = slices.DeleteFunc(got, isNotification), slices.DeleteFunc(want, isNotification)
	}
	if !slices.Equal(got, want) {
		p.tb.Errorf("%s: notifies %q, and Redis %q; after\n  %s", p.history[len(p.history)-1], got, want, strings.Join(tail(p.history, 6), "\n  "))
	}
}

// createConsumer creates the consumer of a command that has succeeded on the oracle. Since 7.2 Redis
// does that itself, even if the consumer gets no entry.
func (p *notified) createConsumer(name string, args [][]byte) {
	create := func(key, group, consumer []byte) {
		p.oracle.Do([]byte("xgroup"), []byte("createconsumer"), key, group, consumer)
	}
	switch name {
	case "xclaim", "xautoclaim":
		create(args[1], args[2], args[3])
	case "xreadgroup": // GROUP comes first in all lines
		for _, i := range command.Lookup(args[0]).KeyPositions(nil, args) {
			create(args[i], args[2], args[3])
		}
	}
}

// ConnListener is a Listener at the other end of TCP connections.
type ConnListener struct {
	*Conn
	events *Conn // the subscriber
}

// DialListener connects to a server until the test ends.
func DialListener(tb testing.TB, addr string, first ...string) *ConnListener {
	l := &ConnListener{Conn: Dial(tb, addr, first...), events: Dial(tb, addr, first...)}
	l.events.Do(commandtest.Words("psubscribe __key*")...)
	return l
}

// Do implements Target. A command that might wait gets a transaction of its own, in which it doesn't.
func (l *ConnListener) Do(args ...[]byte) []byte {
	spec := command.Lookup(args[0])
	if spec != nil && spec.Flags&command.Blocking != 0 && (spec.Group != "stream" || hasWord(args, "block")) {
		return transacted{l.tb, l.Conn}.Do(args...)
	}
	return l.Conn.Do(args...)
}

// Listen implements Listener.
func (l *ConnListener) Listen(classes string) {
	if r := l.Do(commandtest.Words("config set notify-keyspace-events " + strconv.Quote(classes))...); r[0] == '-' {
		l.tb.Fatalf("conformance: notify-keyspace-events %q: %q", classes, r)
	}
}

// Heard implements Listener.
func (l *ConnListener) Heard() (all []string) {
	l.tb.Helper()
	l.events.send(commandtest.Words("ping"))
	for {
		reply, err := readReply(nil, l.events.in)
		if err != nil {
			l.tb.Fatalf("conformance: waiting for notifications: %v", err)
		}
		n, _ := parseReply(reply)
		switch {
		case n.parts[0].text == "pong":
			return all
		case !strings.Contains(string(reply), "expired"):
			all = append(all, n.parts[2].text+" "+n.parts[3].text)
		}
	}
}
