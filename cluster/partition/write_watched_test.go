package partition

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

func TestWatchedKeysAreBounded(t *testing.T) {
	w := watchedKeys{generation: 100}
	key := func(i int) []byte { return fmt.Append(nil, i) }
	var number uint64
	for i := range 1000 {
		number = w.watch(key(i))
	}
	if n := len(w.young) + len(w.old); n > 200 || w.writtenSince(key(0), number) {
		t.Errorf("%d keys are kept, or a forgotten one counts as written without any write", n)
	}
	if w.written(key(0)); !w.writtenSince(key(0), number) {
		t.Error("the write of a forgotten key is missed")
	}
	for i := range 20 * watchBuckets {
		w.written(key(-i))
	}
	if w.writtenSince(key(999), number) {
		t.Error("the writes of other keys count for a recent key")
	}
	w.forget()
	if w.watch(key(0)); !w.writtenSince(key(0), number) {
		t.Error("a write is missed after forget")
	}
}

// A buyer who watches while another's transaction is in flight still reads the old number of seats.
func TestWatchBehindAWriteInFlight(t *testing.T) {
	for _, guard := range []struct {
		key   string
		lines []string
		want  string
	}{
		{"show", []string{"hset show state open"}, "*-1\r\n"},
		{"lock", []string{"set lock 1", "del lock"}, "*-1\r\n"},
		{"show", []string{"hsetnx show state open"}, "*1\r\n:-1\r\n"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			m := c.leader()
			m.run(exec("hset show state open", "set seats 1"))
			pause(100)
			c.isolate(m, true)
			done := make(chan struct{})
			first := exec(append(guard.lines, "decr seats")...)
			m.replica.Submit([]*command.Request{first}, func() { close(done) })
			pause(1)
			second := exec("decr seats")
			second.Watched = m.watch(guard.key)
			expect(t, "seats", m.run(request("get", "seats")), "$1\r\n1\r\n")
			c.isolate(m, false)
			<-done
			expect(t, guard.lines[0], m.run(second), guard.want)
		})
	}
}
