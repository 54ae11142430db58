package resp

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// stuck makes the partition's writes hang at their leader until release is called. entered is closed
// when the first one has begun.
func (p *fakePartition) stuck(t *testing.T) (entered chan struct{}, release func()) {
	entered, free := make(chan struct{}), make(chan struct{})
	begun, release := sync.OnceFunc(func() { close(entered) }), sync.OnceFunc(func() { close(free) })
	t.Cleanup(release)
	fault := func(*command.Request) command.Outcome {
		begun()
		<-free
		return command.Answered
	}
	p.fault.Store(&fault)
	return entered, release
}

// ended checks that the server has closed the connection, and that nothing more comes.
func (c *client) ended() {
	c.t.Helper()
	if b, err := io.ReadAll(c.rd); len(b) > 0 || err != nil && !errors.Is(err, syscall.ECONNRESET) {
		c.t.Errorf("want the end, got %q, %v", b, err)
	}
}

// TestHungLeader checks that commands forwarded to a leader that hangs end when another leader is
// known: reads go there, and a write that the log doesn't decide isn't sent again.
func TestHungLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 3, func(o *Options) { o.ForwardTimeout = time.Hour }, ns)
		part := cl.parts[ns.Name][0]
		part.leader.Store(2)
		writer, reader := cl.nodes[0].dial(NamespacePort), cl.nodes[0].dial(NamespacePort)
		reader.want("+OK\r\n", "SET", "k", "1")
		entered, release := part.stuck(t)
		writer.send(encode("SET", "w", "1"))
		<-entered
		reader.send(encode("GET", "k")) // it waits for the partition's lock
		testkit.Eventually(t, "both are forwarded", func() bool { return cl.nodes[0].srv.Stats().Forwarded == 3 })
		part.leader.Store(3)
		cl.nodes[0].srv.LeaderChanged(ns.Name, 0)
		testkit.Within(t, 2*time.Second, "the write", func() {
			if got := writer.reply(); got != "-"+shortLogText+"\r\n" {
				t.Errorf("write: %q", got)
			}
		})
		release()
		testkit.Within(t, time.Second, "the read", func() {
			if got := reader.reply(); got != "$1\r\n1\r\n" {
				t.Errorf("read: %q", got)
			}
		})
		if part.mu.Lock(); len(part.log) > 2 {
			t.Errorf("the write was sent again: %q", part.log)
		}
		part.mu.Unlock()
	})
}

// TestNodeLeaves closes nodes one after the other, each after it has handed its partition over. No
// write that other nodes forwarded to it may fail or happen twice.
func TestNodeLeaves(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 4, nil, ns)
		part := cl.parts[ns.Name][0]
		part.leader.Store(2)
		slowly := func(*command.Request) command.Outcome {
			time.Sleep(time.Millisecond) // so that writes are under way whenever a node closes
			return command.Answered
		}
		part.fault.Store(&slowly)
		stop := make(chan struct{})
		var clients sync.WaitGroup
		for i := range 8 {
			c, key := cl.nodes[0].dial(NamespacePort), fmt.Sprint("k", i)
			clients.Go(func() {
				for n := 1; ; n++ {
					select {
					case <-stop:
						return
					default:
					}
					if got, want := c.do("APPEND", key, "x"), fmt.Sprintf(":%d\r\n", n); got != want {
						t.Errorf("client %d, write %d: %q", i, n, got)
						return
					}
				}
			})
		}
		served := func(n *fakeNode) func() bool { return func() bool { return n.srv.Stats().Served > 100 } }
		for i, n := range cl.nodes[1:3] {
			testkit.Eventually(t, "it serves", served(n))
			part.lead(uint64(i + 3))
			if err := n.srv.Close(); err != nil {
				t.Error(err)
			}
		}
		testkit.Eventually(t, "the last one serves", served(cl.nodes[3]))
		close(stop)
		clients.Wait()
	})
}

// TestClosingAnswers checks that a closing server runs and answers everything that a client has sent,
// even if the rest of a command arrives late.
func TestClosingAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 1, nil, ns)
		part := cl.parts[ns.Name][0]
		entered, release := part.stuck(t)
		c, idle := cl.nodes[0].dial(NamespacePort), cl.nodes[0].dial(NamespacePort)
		idle.want("+PONG\r\n", "PING")
		last := encode("SET", "c", strings.Repeat("v", 3*firstBuffer))
		c.send(encode("SET", "a", "1") + encode("SET", "b", "2") + last[:len(last)/2])
		<-entered
		closed := make(chan error)
		go func() { closed <- cl.nodes[0].srv.Close() }()
		idle.ended()
		c.send(last[len(last)/2:])
		release()
		for i := range 3 {
			if got := c.reply(); got != "+OK\r\n" {
				t.Errorf("reply %d: %q", i, got)
			}
		}
		c.ended()
		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}

// TestClosingWithBlockedClients checks that a client whose wait ends with the server gets no answer,
// and that nothing was popped for it. A client of another node waits on at the next leader.
func TestClosingWithBlockedClients(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 2, nil, ns)
		part := cl.parts[ns.Name][0]
		here, there := cl.nodes[0].dial(NamespacePort), cl.nodes[1].dial(NamespacePort)
		here.send(encode("DELIFEQ", "k", "0"))
		there.send(encode("DELIFEQ", "k", "0"))
		testkit.Eventually(t, "they wait", func() bool { return part.waiting() == 2 })
		closed := make(chan error)
		go func() { closed <- cl.nodes[0].srv.Close() }()
		here.ended()
		if err := <-closed; err != nil {
			t.Error(err)
		}
		part.lead(2)
		cl.nodes[1].srv.LeaderChanged(ns.Name, 0)
		testkit.Eventually(t, "it waits again", func() bool { return part.waiting() == 1 })
		cl.nodes[1].dial(NamespacePort).want("+OK\r\n", "SET", "k", "v")
		if got := there.reply(); got != popped("k", "v") {
			t.Errorf("got %q", got)
		}
	})
}

// TestHungLeaderOfLargeRead checks the same for a read whose reply comes in parts: until the first one
// has come, another leader can give all of them.
func TestHungLeaderOfLargeRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 3, func(o *Options) { o.ForwardTimeout = time.Hour }, ns)
		part := cl.parts[ns.Name][0]
		part.leader.Store(2)
		k := new(call)
		k.Spec, k.Args, k.ns = command.Lookup([]byte("get")), [][]byte{[]byte("get"), []byte("k")}, ns
		part.mu.Lock() // reads hang
		done := make(chan bool)
		go func() {
			answered, err := cl.nodes[0].srv.forwarder.read(cl.nodes[1].node, k, func([]byte) error { return nil })
			done <- answered || err != nil
		}()
		testkit.Eventually(t, "the other node has it", func() bool { return cl.nodes[1].srv.Stats().Served == 1 })
		part.leader.Store(3)
		cl.nodes[0].srv.LeaderChanged(ns.Name, 0)
		testkit.Within(t, time.Second, "giving up", func() {
			if <-done {
				t.Error("it was answered")
			}
		})
		part.mu.Unlock()
	})
}
