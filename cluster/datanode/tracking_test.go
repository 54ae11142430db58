package datanode

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// cachingClient keeps the value of the key n in a cache, as client libraries do with CLIENT TRACKING.
type cachingClient struct {
	t      *testing.T
	conn   net.Conn
	in     *bufio.Reader
	cached int // -1: nothing
}

func newCachingClient(t *testing.T, n *testNode) *cachingClient {
	conn, err := n.dial(t.Context(), n.bound)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(limit))
	c := &cachingClient{t: t, conn: conn, in: bufio.NewReader(conn), cached: -1}
	fmt.Fprint(conn, "HELLO 3\r\nCLIENT TRACKING ON OPTIN\r\nPING\r\n")
	for c.line() != "+PONG" {
		continue
	}
	return c
}

func (c *cachingClient) line() string {
	line, err := c.in.ReadString('\n')
	if err != nil {
		c.t.Error(err)
		return "+PONG"
	}
	return strings.TrimSpace(line)
}

// reply returns the next reply, and drops the cached value when an invalidation comes before it.
func (c *cachingClient) reply() string {
	for {
		line := c.line()
		switch {
		case line == ">2":
			for range 5 {
				c.line()
			}
			c.cached = -1
		case line[0] == '$':
			return c.line()
		default:
			return line
		}
	}
}

func (c *cachingClient) number() int {
	n, err := strconv.Atoi(c.reply())
	if err != nil {
		c.t.Error(err)
	}
	return n
}

// read reads the key without the cache.
func (c *cachingClient) read() int {
	fmt.Fprint(c.conn, "GET n\r\n")
	return c.number()
}

// fill reads the key into the cache.
func (c *cachingClient) fill() {
	fmt.Fprint(c.conn, "CLIENT CACHING YES\r\nMULTI\r\nGET n\r\nEXEC\r\n")
	for c.reply() != "*1" {
		continue
	}
	c.cached = c.number()
}

// TestClientCache checks that a client's cache never has an older value than a reply that the client
// has received, and that values stay in the cache until they change.
func TestClientCache(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 2, 0)
		writer := c.client()
		if err := writer.Set(t.Context(), "n", 0, 0).Err(); err != nil {
			t.Fatal(err)
		}
		const last = 500
		var group errgroup.Group
		pace := newPace(6)
		group.Go(func() error {
			for range last {
				pace.hurry()
				if err := writer.Incr(t.Context(), "n").Err(); err != nil {
					return err
				}
			}
			return nil
		})
		var clients []*cachingClient
		for _, n := range c.nodes {
			client := newCachingClient(t, n)
			clients = append(clients, client)
			group.Go(func() error {
				for now := 0; now < last && !t.Failed(); {
					pace.pause()
					if client.cached < 0 {
						client.fill()
					}
					if now = client.read(); client.cached >= 0 && client.cached < now {
						return fmt.Errorf("the cache has %d after a reply of %d", client.cached, now)
					}
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		for i, client := range clients {
			c.settle()
			client.fill()
			if client.read(); client.cached < 0 {
				t.Errorf("the client of node %d can't keep a value that doesn't change", i)
			}
			if err := writer.Incr(t.Context(), "n").Err(); err != nil {
				t.Fatal(err)
			}
			if client.read(); client.cached >= 0 {
				t.Error("a client keeps a value that has changed")
			}
		}
	})
}

// keeps fills the cache, and checks that the value is still there after a quiet second.
func (c *cachingClient) keeps() {
	c.t.Helper()
	c.fill()
	time.Sleep(time.Second)
	if c.ping(); c.cached < 0 {
		c.t.Fatal("the client can't keep a value that doesn't change")
	}
}

// ping takes the invalidations that have come.
func (c *cachingClient) ping() {
	fmt.Fprint(c.conn, "PING\r\n")
	c.reply()
}

// TestClientCacheAtFollower checks that a follower's client loses its value whenever that changes,
// and when the node can't know whether it does.
func TestClientCacheAtFollower(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		leader, follower := c.leads(0)
		ctx, writer, client := t.Context(), c.connect(redis.Options{Addr: leader.bound}), newCachingClient(t, follower)
		loses := func(what string, within time.Duration, change func()) {
			t.Helper()
			must(t, writer.Set(ctx, "n", 1, 5*time.Second).Err())
			c.settle()
			client.keeps()
			change()
			time.Sleep(within)
			if client.ping(); client.cached >= 0 {
				t.Errorf("the client keeps its value after %s", what)
			}
		}
		for _, own := range []string{"INCR n", `EVAL "return redis.call('INCR','n')" 0`, "FLUSHDB"} {
			loses(own, 0, func() {
				fmt.Fprint(client.conn, own+"\r\n")
				if got := client.reply(); got[0] == '-' || client.cached >= 0 {
					t.Errorf("%s: the reply %s comes before the invalidation", own, got)
				}
			})
		}
		loses("another client's write", tick, func() { must(t, writer.Incr(ctx, "n").Err()) })
		loses("its expiry", 5*time.Second, func() {})
		loses("the removal of the replica", tick, func() {
			c.dismiss(meta.PartitionID{Namespace: "default"}, follower, leader)
			testkit.Eventually(t, "the replica is closed", func() bool { return follower.replica("default", 0) == nil })
		})
		client.fill()
		if client.ping(); client.cached >= 0 {
			t.Error("the client of a node without a replica keeps a value")
		}
	})
}

// TestNoLoop checks that a client with NOLOOP hears of others' changes only, whichever keys it tracks.
func TestNoLoop(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		for _, mode := range []string{"", " BCAST"} {
			client := newCachingClient(t, c.nodes[0])
			fmt.Fprint(client.conn, "CLIENT TRACKING OFF\r\nCLIENT TRACKING ON NOLOOP"+mode+"\r\n")
			// heard returns what comes up to the answer to a second PING. Messages may come behind the first.
			heard := func(commands ...string) (lines []string) {
				for _, command := range append(commands, "PING", "PING") {
					fmt.Fprint(client.conn, command+"\r\n"+"ECHO end\r\n")
					for line := ""; line != "end" && !t.Failed(); lines = append(lines, line) {
						line = client.line()
					}
				}
				return lines
			}
			if got := heard("SET k 1", "GET k", "SET k 2", "GET k", "MULTI\r\nINCR k\r\nSET k 4\r\nEXEC", "GET k"); slices.Contains(got, ">2") {
				t.Errorf("%s: it hears of its own changes: %q", mode, got)
			}
			if err := c.client().Incr(t.Context(), "k").Err(); err != nil {
				t.Fatal(err)
			}
			if got := heard(); !slices.Contains(got, ">2") {
				t.Errorf("%s: it doesn't hear of another client's change: %q", mode, got)
			}
		}
	})
}
