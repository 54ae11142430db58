package shapes

import (
	"testing"
	"time"
)

func (w *world) expectReply(commands, want string, all ...*cluster) {
	w.t.Helper()
	for _, c := range all {
		if got := w.script(c, commands); got != want {
			w.t.Errorf("%s: %s gives %s, want %s", c, commands, got, want)
		}
	}
}

// Expired keys leave a pair within a minute. While a link is down they stay, so that a key which was
// prolonged meanwhile keeps its content.
func TestExpiredKeysLeave(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair(0)
		there := w.link(a, b, 0)
		w.link(b, a, 0)
		pass(15 * time.Second) // until the links have begun, keys are removed at once
		w.script(b, "set short 1 px 300,hset session f 1,expire session 70")
		pass(time.Minute)
		w.expectReply("dbsize", "1", a, b)
		there.stop()
		w.script(a, "persist session")
		w.script(b, "set short 1 px 300")
		pass(3 * time.Minute)
		w.expectReply("dbsize", "2", b)
		w.start(there)
		pass(time.Minute)
		w.expectReply("dbsize", "1", a, b)
		w.expectReply("hget session f", "1", a, b)
	})
}

// A cluster with a slow clock prolongs a key after the other one's watermark has passed the expiry.
func TestSlowClockProlongs(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		slow, fast := w.pair(55 * time.Second)
		w.link(slow, fast, 0)
		w.link(fast, slow, 0)
		w.script(fast, "hset session f 1,expire session 10")
		for range 60 {
			w.script(fast, "incr n") // it pulls the other hybrid clock along
			pass(time.Second)
		}
		w.expectReply("persist session", "1", slow)
		pass(5 * time.Second)
		w.expectReply("hget session f", "1", slow, fast)
	})
}

// A cluster joins after its sender has removed an expired key, and creates that key at once. A third
// cluster still has the expired row, and must not let the new content expire with it.
func TestNewClusterRecreatesExpiredKey(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair(0)
		c := w.add(a.setup)
		w.link(a, b, 0)
		late := w.link(a, c, 0)
		pass(15 * time.Second)
		w.script(a, "hset session old 1,expire session 10,rpush queue old,expire queue 10,incr n,expire n 10")
		pass(2 * time.Second)
		late.stop()
		pass(3 * time.Minute)
		w.expectReply("dbsize", "0", b)
		w.expectReply("dbsize", "3", c)

		d := w.add(a.setup)
		w.link(d, c, 0)
		w.link(b, d, 0)
		pass(3 * time.Second)
		w.script(d, "hset session new 2,rpush queue new")
		d.restart()
		w.script(d, "incr n")
		w.start(late)
		pass(3 * time.Minute)
		w.expectReply("hkeys session", "[new]", c, d)
		w.expectReply("lrange queue 0 -1", "[new]", c, d)
		w.expectReply("get n", "1", c, d)
	})
}
