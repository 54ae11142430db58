package resp

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

var kilobyte = strings.Repeat("x", 1000)

func echoes(n int) string { return strings.Repeat(encode("ECHO", kilobyte), n) }

func (c *client) wantEchoes(n int) {
	c.t.Helper()
	for i := range n {
		if got := c.reply(); got != "$1000\r\n"+kilobyte+"\r\n" {
			c.t.Fatalf("reply %d: %.40q", i, got)
		}
	}
}

func TestPipelineIsSentBeforeItIsRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, n := range newCluster(t, 2, nil, oneNamespace(1)).nodes {
			c, began := n.dial(NamespacePort), time.Now()
			c.send(echoes(2000) + encode("SET", "k", "v") + echoes(2000))
			c.wantEchoes(2000)
			if got := c.reply(); got != "+OK\r\n" {
				t.Errorf("SET: %q", got)
			}
			c.wantEchoes(2000)
			if took := time.Since(began); took >= tickEvery {
				t.Errorf("took %v", took)
			}
			testkit.Eventually(t, "all is given back", func() bool { return n.srv.Stats().BufferBytes == 0 })
		}
	})
}

// Each round is so short that it sets no timer, and the pipeline takes longer than OutputTimeout.
func TestPipelineIsSentSlowly(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, func(o *Options) { o.OutputTimeout = 2 * time.Second }, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		for range 3000 {
			c.send(echoes(1))
			time.Sleep(2 * time.Millisecond)
		}
		c.wantEchoes(3000)
	})
}

// The server reads a pipeline as fast as it comes, so the round whose reply gets stuck may be a short one.
func TestPipelineStallsInAShortRound(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, began := newCluster(t, 1, nil, oneNamespace(1)).nodes[0].dial(NamespacePort), time.Now()
		c.send(echoes(20))
		for range 2000 {
			synctest.Wait()
			c.send(echoes(1))
		}
		if took := time.Since(began); took >= tickEvery {
			t.Errorf("sending took %v", took)
		}
		c.wantEchoes(2020)
	})
}

func TestPipelineBehindAStuckMessage(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.do("HELLO", "3")
		c.do("SUBSCRIBE", "news")
		n.dial(NamespacePort).want(":1\r\n", "PUBLISH", "news", strings.Repeat(kilobyte, 1000))
		synctest.Wait()
		c.send(echoes(2000))
		if got := c.reply(); got[0] != '>' {
			t.Errorf("the message: %.40q", got)
		}
		c.wantEchoes(2000)
	})
}

func TestLargestPipelineEndsAtTheBudget(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log bytes.Buffer
		n := newCluster(t, 1, func(o *Options) {
			o.MemoryBudget, o.Logger = 8<<20, slog.New(slog.NewTextHandler(&log, nil))
		}, oneNamespace(1)).nodes[0]
		began := time.Now()
		if _, err := io.WriteString(n.dial(NamespacePort).nc, echoes(9000)); err == nil || time.Since(began) >= tickEvery {
			t.Errorf("beyond the budget: %v after %v", err, time.Since(began))
		}
		greedy, modest := n.dial(NamespacePort), n.dial(NamespacePort)
		greedy.send(echoes(5500) + encode("INCR", "n"))
		modest.want("+OK\r\n", "SET", "k", strings.Repeat(kilobyte, 1000))
		modest.send(echoes(2000))
		modest.wantEchoes(2000)
		if _, err := io.Copy(io.Discard, greedy.nc); err != nil {
			t.Errorf("the greedy client isn't disconnected: %v", err)
		}
		modest.want("$-1\r\n", "GET", "n")
		testkit.Eventually(t, "all is given back", func() bool { return n.srv.Stats().BufferBytes == 0 })
		synctest.Wait()
		if strings.Count(log.String(), "memory_bytes") != 2 || n.srv.Stats().Dropped != 2 || n.srv.LackedMemory().IsZero() {
			t.Errorf("%d dropped, refused at %v, log:\n%s", n.srv.Stats().Dropped, n.srv.LackedMemory(), &log)
		}
	})
}

func TestNoBacklogBeforeLogin(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		ns.Password = "secret"
		n := newCluster(t, 1, nil, ns).nodes[0]
		c := n.dial(NamespacePort)
		c.nc.SetDeadline(time.Now().Add(5 * time.Second))
		_, err := io.WriteString(c.nc, strings.Repeat(encode("PING"), 100000))
		if used := n.srv.Stats().BufferBytes; err == nil || used > flushAt {
			t.Errorf("%d bytes of buffers, error %v", used, err)
		}
	})
}

// The end of the stream is noticed while the pop is being committed.
func TestHalfClosedClientGetsItsItem(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		c := cl.nodes[0].dial(NamespacePort)
		c.do("SET", "jobs", "job")
		slow := func(*command.Request) command.Outcome {
			time.Sleep(2 * blockGrace)
			return command.Answered
		}
		cl.parts["default"][0].fault.Store(&slow)
		c.send(encode("DELIFEQ", "jobs", "0")) // the fake's BLPOP
		c.nc.(interface{ CloseWrite() error }).CloseWrite()
		if got := c.reply(); got != popped("jobs", "job") {
			t.Errorf("got %q", got)
		}
	})
}
