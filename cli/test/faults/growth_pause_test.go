package faults

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
)

// checkOnePause expects a cluster of one node.
func checkOnePause(c *Cluster, w *Writer, since time.Time) {
	c.T.Helper()
	w.Progress()
	pauses := strings.Count(c.Logs(), "clients have waited for a growth")
	if gap := w.LongestGap(0, since); gap > time.Second || pauses != 1 {
		c.T.Errorf("%d pauses, and no write for %s", pauses, gap)
	}
	c.Must(errors.Join(w.TakeFailures()...))
	w.Check()
}

// The changefeed falls behind after the order, when its saved progress still looks healthy.
func TestGrowthWaitsForLaggingChangefeedWithoutAPause(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		startFeed(c)
		w, began := c.WriteLoad(Load{Every: 50 * time.Millisecond}), time.Now()
		c.Sinks.Slow.Store(true)
		for range 20 {
			c.Nodes[0].Must("INCR", "backlog")
		}
		c.Driver.Grow(2)
		c.Red(health.GrowthWaits)
		var said string
		c.Must(c.Driver.Call(http.MethodGet, "/cluster/health", &said))
		if !regexp.MustCompile(`default waits: [^"]*changefeed feed`).MatchString(said) {
			c.T.Errorf("no finding names the changefeed: %s", said)
		}
		c.Sinks.Slow.Store(false)
		awaitGrown(c, 2)
		checkOnePause(c, w, began)
		c.Green()
	})
}

// One client stalls between two replies, and gets all of them. The other one stalls amid a reply in parts.
func TestGrowthPassesStalledClients(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		const replies = 30
		n, value := c.Nodes[0], strings.Repeat("x", 500_000)
		between, amid := connectToDatabase(n, 0), connectToDatabase(n, 0)
		expect(c, between, "OK", "SET", "a", value) // it moves to partition 1
		for i := range replies {
			expect(c, amid, strconv.Itoa(i+1), "RPUSH", "list", value)
		}
		c.Green()
		c.Sleep(time.Second) // a reply comes in parts only under a lease, which begins with the next tick
		for conn, commands := range map[*Conn]string{
			between: strings.Repeat("GET a\r\n", replies), amid: "LRANGE list 0 -1\r\n",
		} {
			c.Must(conn.SetDeadline(time.Now().Add(time.Hour)))
			_, err := io.WriteString(conn, commands)
			c.Must(err)
		}
		w, began := c.WriteLoad(Load{Every: 50 * time.Millisecond}), time.Now()
		c.Driver.Grow(2)
		awaitGrown(c, 2)
		for i := range replies {
			if got, err := between.read(); got != value {
				c.T.Fatalf("reply %d: %.100s, %v", i, got, err)
			}
		}
		if _, err := amid.read(); err == nil {
			c.T.Error("the reply in parts hasn't stalled")
		}
		checkOnePause(c, w, began)
	})
}
