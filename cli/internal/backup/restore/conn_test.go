package restore

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		line   string
		op     op
		counts Counts
		passes bool // the error, if there is one
		err    string
	}{
		{"+OK", op{counts: true}, Counts{Restored: 1}, false, ""},
		{"+OK", op{}, Counts{}, false, ""},
		{"+OK", op{counts: true, unless: true}, Counts{Restored: 1}, false, ""},
		{"$-1", op{counts: true, unless: true}, Counts{Existing: 1}, false, ""},
		{"-BUSYKEY Target key name already exists.", op{counts: true, unless: true}, Counts{Existing: 1}, false, ""},
		{":7", op{counts: true, length: 7}, Counts{Restored: 1}, false, ""},
		{"-UNKNOWN the outcome", op{counts: true}, Counts{}, true, "UNKNOWN the outcome"},
		{"-ERR_CLUSTER_CHANGED: partition", op{unless: true}, Counts{}, true, "ERR_CLUSTER_CHANGED: partition"},
		{"-ERR invalid value size", op{counts: true}, Counts{}, false, "ERR invalid value size"},
		{":8", op{counts: true, length: 7}, Counts{}, false, "the list has 8 items and not 7: somebody else writes to it"},
		{"", op{}, Counts{}, false, "an empty answer"},
	} {
		var counts Counts
		err := judge([]byte(c.line), &c.op, &counts)
		_, passes := errors.AsType[*passing](err)
		if counts != c.counts || passes != c.passes || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%s for %+v: %+v, %v", c.line, c.op, counts, err)
		}
	}
}

func TestConn(t *testing.T) {
	s := pairtest.NewSide(t, "dc-a", 2)
	sender := startSender()
	defer sender.stop()
	c, err := dial(s.Client.Options().Addr, &Options{Namespace: pairtest.Namespace}, sender)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for i := range 3000 { // many batches
		c.command("SET", []byte{byte(i), byte(i >> 8)}, make([]byte, 100)).counts = true
		if len(c.next.data) > batchBytes {
			c.flush()
		}
	}
	if err := c.wait(); err != nil || c.take().Restored != 3000 {
		t.Fatal(err)
	}
	if there, err := c.exists([]byte{0, 1}); err != nil || !there {
		t.Error(there, err)
	}
	if there, err := c.exists([]byte("no")); err != nil || there {
		t.Error(there, err)
	}
	c.command("LPUSH", []byte{0, 1}, []byte("x"))
	if err := c.wait(); err == nil || err.Error() != `key "\x00\x01": WRONGTYPE Operation against a key holding the wrong kind of value` {
		t.Error(err)
	}
	// After an error nothing hangs.
	for range 3000 {
		c.command("SET", []byte("k"), make([]byte, 100))
		c.flush()
	}
	if err := c.wait(); err == nil {
		t.Error("the error was forgotten")
	}
	if _, err := dial(s.Client.Options().Addr, &Options{Namespace: "nope"}, sender); !errors.Is(err, errPassword) {
		t.Error(err)
	}
}

// A command that is still on its way could follow those of the next run. A silent node only delays the end.
func TestCloseAwaitsAnswers(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: closeWithin} {
		testkit.Bubble(t, func(t *testing.T) {
			ours, node := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, node) }()
			defer time.AfterFunc(delay, func() { _, _ = io.WriteString(node, ":1\r\n") }).Stop()
			sender := startSender()
			defer sender.stop()
			c, began := newConn(ours, sender), time.Now()
			c.command("RPUSH", []byte("list"), []byte("item"))
			c.flush()
			if c.close(); time.Since(began) != want {
				t.Errorf("with an answer after %s, it closes after %s", delay, time.Since(began))
			}
		})
	}
}
