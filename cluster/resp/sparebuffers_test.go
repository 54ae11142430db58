package resp

import (
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func heapAndStacks() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// The sockets are real, because those of memnet keep their buffers on the heap.
func TestIdleConnectionsHoldLittle(t *testing.T) {
	const clients = 200
	n := startOurs(t, nil, oneNamespace(4))
	connect := func() *client {
		c := n.dial(NamespacePort)
		c.nc.SetDeadline(time.Time{})
		return c
	}
	first, page := connect(), strings.Repeat("x", 50000)
	before := heapAndStacks()
	for i := range clients {
		c := connect()
		c.do("HELLO", "3")
		c.do("SET", "page", page)
		c.do("GET", "page")
		c.do(strings.Fields("EXISTS" + strings.Repeat(" a b c", 500))...)
		c.send(strings.Repeat(encode("SET", "k", "v"), 100))
		for range 100 {
			c.reply()
		}
		c.do("SUBSCRIBE", strconv.Itoa(i))
		first.do("PUBLISH", strconv.Itoa(i), page)
		c.reply()
		c.do("UNSUBSCRIBE")
		c.send("*2\r\n$4\r\nEC")
	}
	testkit.Eventually(t, "all rest", func() bool { return n.srv.Stats().BufferBytes == 0 })
	for _, p := range n.cluster.parts["default"] {
		p.mu.Lock()
		p.log = nil // it has the values
		p.mu.Unlock()
	}
	held := (heapAndStacks() - before) / clients
	counted, _ := strconv.Atoi(regexp.MustCompile(`mem_clients_normal:(\d+)`).FindStringSubmatch(first.do("INFO", "memory"))[1])
	t.Logf("each holds %d bytes, and INFO counts %d", held, counted/clients)
	if held > 32<<10 || int64(counted/clients) < held/2 {
		t.Error("want at most 32 KiB, all counted")
	}
}

// No time passes, so no connection is idle for long enough to rest.
func TestPoolLeavesRoomForCommands(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, func(o *Options) { o.MemoryBudget = 4 << 20 }, oneNamespace(1)).nodes[0]
		page := strings.Repeat("x", 50000)
		for range 150 {
			c := n.dial(NamespacePort)
			c.want("+OK\r\n", "SET", "page", page)
			c.want("$50000\r\n"+page+"\r\n", "GET", "page")
		}
		if at := n.srv.LackedMemory(); !at.IsZero() {
			t.Error("a client lacked memory")
		}
	})
}

func TestRestChangesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, func(o *Options) { o.IdleTimeout = 10 * time.Second }, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.nc.SetDeadline(time.Time{})
		c.do("MULTI")
		for i, b := range encode("SET", "k", "v") + encode("EXEC") {
			time.Sleep(time.Duration(restAfter+int64(i%4)) * tickEvery) // some bytes come at the very tick
			c.send(string(b))
		}
		if got := c.reply() + c.reply(); got != "+QUEUED\r\n*1\r\n+OK\r\n" {
			t.Errorf("got %q", got)
		}
		began := time.Now()
		if _, err := c.rd.ReadByte(); err == nil || time.Since(began).Round(time.Second) != 10*time.Second {
			t.Errorf("closed with %v after %v, want IdleTimeout", err, time.Since(began))
		}
	})
}
