package partition

import (
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// TestPeek checks a command that waits without taking. One item wakes one such command; the next is woken
// when the item is taken and another is left, or when the first client doesn't come for it.
func TestPeek(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		peek := func(line string, n int) (reply func() string) {
			req := words(line)
			req.Peek = true
			done := m.pending(req)
			if n > 0 {
				m.blockedNow(n)
			}
			return func() string {
				answered(t, line, done)
				return string(req.Reply.Buf)
			}
		}
		last := m.replica.log.LastIndex()
		first, second, third := peek("blpop a b 0", 1), peek("brpop b 0", 2), peek("blmpop 0 2 a b left count 9", 3)
		m.run(words("rpush b 1 2"))
		expect(t, "the first", first(), popped("b", "1"))
		m.blockedNow(2)
		expect(t, "the list", m.run(words("lrange b 0 -1")), "*2\r\n$1\r\n1\r\n$1\r\n2\r\n")
		expect(t, "taking", m.run(words("lpop b")), "$1\r\n1\r\n")
		expect(t, "the second", second(), popped("b", "2"))
		expect(t, "the third, after a moment", third(), "*2\r\n$1\r\nb\r\n*1\r\n$1\r\n2\r\n")
		expect(t, "at once", peek("bzpopmin z 0.001", 0)(), "*-1\r\n")
		expect(t, "at once", peek("blpop a b 0", 0)(), popped("b", "2"))
		expect(t, "the list", m.run(words("llen b")), ":1\r\n")
		if n := len(m.events(last + 1)); n != 2 {
			t.Errorf("%d events, want those of RPUSH and LPOP", n)
		}
		m.nothingLeft()
		m.equalsItsLog()
	})
}

// TestFirstFilledKey checks that a transaction which fills several keys serves a waiting client from the one
// that it filled first, as in Redis.
func TestFirstFilledKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		for _, test := range []struct {
			wait, want string
			fill       []string
		}{
			{"blpop a b c 0", popped("c", "3"), []string{"rpush c 3", "rpush a 1"}},
			{"blmpop 0 3 a b c right", "*2\r\n$1\r\nb\r\n*1\r\n$1\r\n2\r\n", []string{"rpush b 2", "rpush a 1"}},
			{"bzpopmax a b c 0", "*3\r\n$1\r\nc\r\n$1\r\nm\r\n$1\r\n3\r\n", []string{"set a x", "zadd c 3 m", "zadd b 2 m"}},
		} {
			m.run(words("flushdb"))
			req := words(test.wait)
			done := m.pending(req)
			m.blockedNow(1)
			fill := exec()
			for _, line := range test.fill {
				fill.Queue = append(fill.Queue, command.Queued{Spec: words(line).Spec, Args: words(line).Args})
			}
			m.run(fill)
			answered(t, test.wait, done)
			expect(t, test.wait, string(req.Reply.Buf), test.want)
		}
		m.nothingLeft()
		m.equalsItsLog()
	})
}
