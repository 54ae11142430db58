package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

const (
	groupWait = "xreadgroup group g c block 0 streams s >"
	groupGone = "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option\r\n"
)

// runLines runs command lines that are separated by semicolons, and returns the last reply.
func (m *member) runLines(lines string) (reply string) {
	m.t.Helper()
	for line := range strings.SplitSeq(lines, ";") {
		if reply = m.run(streamRequest(line)); reply[0] == '-' {
			m.t.Fatalf("%s: %q", line, reply)
		}
	}
	return reply
}

// streamWaiter submits a command and waits until n are blocked. reply waits for its answer.
func (m *member) streamWaiter(line string, peek bool, n int) (reply func() string) {
	m.t.Helper()
	req := streamRequest(line)
	req.Peek = peek
	done := m.pending(req)
	m.blockedNow(n)
	return func() string {
		m.t.Helper()
		answered(m.t, line, done)
		return string(req.Reply.Buf)
	}
}

func oneEntry(key, id string) string {
	return fmt.Sprintf("*1\r\n*2\r\n$1\r\n%s\r\n*1\r\n*2\r\n$3\r\n%s\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n", key, id)
}

// A waiting XREADGROUP gets Redis's error, however its group goes. In a partition that replicates,
// FLUSHDB works in pages, and expired keys stay.
func TestWaitingConsumersLoseTheirGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, replicates := range []bool{false, true} {
			c := newCluster(t, 1, named("dc-a", nil))
			m := c.leader()
			if replicates {
				_, err := m.replica.ConfirmPeer(t.Context(), "dc-b", 0)
				must(t, err)
			}
			lines := func(text string) func() { return func() { m.runLines(text) } }
			for name, change := range map[string]func(){
				"flush":   lines("flushdb"),
				"expiry":  lines("pexpire s 300"),
				"delete":  lines("del s"),
				"rename":  lines("rename s t"),
				"replace": lines("xadd t 1-1 f v;rename t s"),
				"string":  lines("set s x"),
				"script":  lines("eval return(redis.call('flushdb')) 0"),
				"exec":    func() { m.run(exec("set a 1", "flushdb")) },
				"pages": func() {
					m.run(request("eval", "for i = 1, 5200 do redis.call('set', 't' .. i, 1) end", "0"))
					m.runLines("flushdb")
				},
				"restore": func() {
					_, dump, _ := strings.Cut(m.runLines("xadd t 1-1 f v;dump t"), "\r\n")
					m.run(request("restore", "s", "0", strings.TrimSuffix(dump, "\r\n"), "replace"))
				},
			} {
				m.runLines("flushdb;xgroup create s g $ mkstream")
				direct, forwarded := m.streamWaiter(groupWait, false, 1), m.streamWaiter(groupWait, true, 2)
				change()
				want := groupGone
				if name == "string" {
					want = "-" + command.ErrWrongType + "\r\n"
				}
				name = fmt.Sprint(name, ", replicates: ", replicates)
				expect(t, name, direct(), want)
				expect(t, name, forwarded(), want)
				m.nothingLeft()
			}
		}
	})
}

func TestAnotherClusterRemovesTheGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b, _, _ := two(t, 1, 1)
		s := a.flows(b)
		a.leader().runLines("xgroup create s g $ mkstream;xgroup createconsumer s g c")
		s.catchUp()
		reply := b.leader().streamWaiter(groupWait, false, 1)
		a.leader().runLines("flushdb")
		s.catchUp()
		expect(t, "the reply", reply(), groupGone)
	})
}

// A stream's expiry ends a wait when it is due, and leaves an earlier or later timeout as it is.
func TestWaitFollowsTheExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := newCluster(t, 1, nil).leader()
		for _, test := range []struct {
			block, change, want string
			after               time.Duration
		}{
			{"0", "exists s", groupGone, 2 * time.Second},
			{"9000", "pexpire s 3000", groupGone, 3 * time.Second},
			{"1000", "exists s", "*-1\r\n", time.Second},
			{"4000", "persist s", "*-1\r\n", 4 * time.Second},
			{"1000", "pexpireat s 9223372036854775807", "*-1\r\n", time.Second},
		} {
			m.runLines("del s;xgroup create s g $ mkstream;pexpire s 2000")
			start := time.Now()
			reply := m.streamWaiter("xreadgroup group g c block "+test.block+" streams s >", false, 1)
			m.runLines(test.change)
			expect(t, test.change, reply(), test.want)
			if took := time.Since(start); took.Round(time.Second) != test.after {
				t.Errorf("%+v: took %v", test, took)
			}
			m.nothingLeft()
		}
	})
}

// To an XREAD that waits, a key of another type is like an absent one.
func TestWaitingReadersIgnoreOtherTypes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := newCluster(t, 1, nil).leader()
		one := m.streamWaiter("xread block 0 streams s $", false, 1)
		last := m.streamWaiter("xread block 0 streams s +", true, 2)
		both := m.streamWaiter("xread block 0 streams s t 0 0", false, 3)
		timed := m.streamWaiter("xread block 5000 streams s 0", false, 4)
		m.runLines("set s x;del s;rpush s x;xadd t 1-1 f v")
		expect(t, "two keys", both(), oneEntry("t", "1-1"))
		expect(t, "the timeout", timed(), "*-1\r\n")
		expect(t, "a new command", m.run(streamRequest("xread block 0 streams s $")), "-"+command.ErrWrongType+"\r\n")
		m.run(exec("del s", "xadd s 1-1 f v", "xadd s 2-1 f v"))
		expect(t, "the last entry", last(), oneEntry("s", "2-1"))
		expect(t, "all entries", one(), m.runLines("xread streams s 0"))
		m.nothingLeft()
	})
}

// An XREADGROUP that finds nothing creates its consumer, before it waits. That is its only event.
func TestEmptyReadCreatesTheConsumer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		m := c.leader()
		m.runLines("xgroup create s g $ mkstream")
		from := m.replica.log.LastIndex() + 1
		check := func(what string, consumers, events int) {
			t.Helper()
			expect(t, what, m.runLines("xinfo consumers s g")[:2], fmt.Sprint("*", consumers))
			expect(t, what, fmt.Sprint(len(m.events(from)), " events"), fmt.Sprint(events, " events"))
		}
		for range 3 {
			expect(t, "a poll", m.runLines("xreadgroup group g a streams s >"), "*-1\r\n")
			expect(t, "a timeout", m.runLines("xreadgroup group g b block 10 streams s >"), "*-1\r\n")
			check("polls", 2, 2)
		}
		reply := m.streamWaiter(groupWait, false, 1)
		check("a wait", 3, 3)
		m.runLines("xgroup delconsumer s g c")
		m.blockedNow(1)
		check("a wait of a deleted consumer", 2, 4)
		m.runLines("xadd s 1-1 f v")
		expect(t, "the reply", reply(), oneEntry("s", "1-1"))
		check("a delivery", 3, 5)
		m.nothingLeft()
		c.equal()
		m.equalsItsLog()
	})
}

// No write wakes a reader that waits for a pending entry to become idle.
func TestWaitingReaderClaimsAnIdleEntry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := newCluster(t, 1, nil).leader()
		m.runLines("xadd s 1-1 f v;xgroup create s g 0;xreadgroup group g dead streams s >")
		start := time.Now()
		reply := m.streamWaiter("xreadgroup group g c block 9000 claim 2000 streams s >", false, 1)()
		if took := time.Since(start); !strings.Contains(reply, "1-1") || took.Round(time.Second) != 2*time.Second {
			t.Errorf("got %q after %v, want the entry after 2s", reply, took)
		}
		m.nothingLeft()
	})
}
