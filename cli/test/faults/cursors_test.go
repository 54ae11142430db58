package faults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
)

// scanned is the number of keys, fields or members in the tests of cursors. A page has two of them.
const scanned = 6

// scanners returns a page from a cursor, for each kind of scan and each way to send it. All elements begin with e.
func scanners(c *Cluster) map[string]func(n *Node, cursor string) string {
	c.Nodes[0].Must("EVAL", `for i = 1, ARGV[1] do
		redis.call('SET', 'e' .. i, 1) redis.call('HSET', 'h', 'e' .. i, 1)
		redis.call('SADD', 's', 'e' .. i) redis.call('ZADD', 'z', 1, 'e' .. i)
	end
	for i = 1, 1200 do
		redis.call('HSET', 'h', 'x' .. i, 1) redis.call('SADD', 's', 'x' .. i) redis.call('ZADD', 'z', 1, 'x' .. i)
	end`, "0", fmt.Sprint(scanned)) // a small collection would come in one page
	all := map[string]func(*Node, string) string{}
	for _, scan := range []string{"SCAN", "HSCAN h", "SSCAN s", "ZSCAN z"} {
		line := func(cursor string) []string { return append(strings.Fields(scan), cursor, "COUNT", "2") }
		all[scan] = func(n *Node, cursor string) string { return connected(c, n)(line(cursor)...) }
		all[scan+" in a script"] = func(n *Node, cursor string) string {
			return connected(c, n)(append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, line(cursor)...)...)
		}
		all[scan+" in a transaction"] = func(n *Node, cursor string) string {
			do := connected(c, n)
			do("MULTI")
			do(line(cursor)...)
			return do("EXEC")
		}
	}
	return all
}

// wantPage checks that a page begins with the element of a number, and returns its cursor.
func wantPage(c *Cluster, what, page string, first int) (cursor string) {
	c.T.Helper()
	words := strings.Fields(page)
	if len(words) < 2 || words[1] != fmt.Sprint("e", first) {
		c.T.Fatalf("%s: got %q, want a page from e%d on", what, page, first)
	}
	return words[0]
}

func wantRestarts(c *Cluster, want int) {
	c.T.Helper()
	got := 0
	for _, n := range c.Running() {
		var count int
		_, rest, _ := strings.Cut(n.Must("INFO", "stats"), "scan_restarts:")
		_, err := fmt.Sscan(rest, &count)
		c.Must(err)
		got += count
	}
	if got != want {
		c.T.Errorf("%d scans began again, want %d", got, want)
	}
}

func TestScanBeginsAgainWithoutItsCursor(t *testing.T) {
	for name, lose := range map[string]func(*Node){
		"restarted": (*Node).Restart, "killed": (*Node).Kill, "cut off": func(n *Node) { n.CutOff(true) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				all, issuer, other := scanners(c), c.Leader(0), c.Followers(0)[0]
				cursors := map[string]string{}
				for what, page := range all {
					cursors[what] = wantPage(c, what, page(issuer, "0"), 1)
				}
				lose(issuer)
				c.Sleep(10 * time.Second)
				for what, page := range all {
					wantPage(c, what, page(other, wantPage(c, what, page(other, cursors[what]), 1)), 3)
				}
				wantRestarts(c, len(all))
			})
		})
	}
}

// The client's connections reach two nodes that don't reach each other.
func TestScanCrossesACutLine(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		all, nodes := scanners(c), c.Followers(0)
		nodes[0].Block(nodes[1], true)
		nodes[1].Block(nodes[0], true)
		for what, page := range all {
			for i, cursor := 0, "0"; i < scanned/2; i++ {
				cursor = wantPage(c, what, page(nodes[i%2], cursor), 2*i+1)
			}
		}
		wantRestarts(c, 0)
	})
}

// Between any two pages, other clients abandon more scans than the node has room for.
func TestScanEndsAmongAbandonedOnes(t *testing.T) {
	const abandon = "for i = 1, 10000 do redis.call('SCAN', 0, 'COUNT', 1) end"
	small := func(_ *Node, o *datanode.Options) { o.Memory.Clients = 16 << 20 }
	Run(t, Options{Nodes: 1, Node: small}, func(c *Cluster) {
		n, all := c.Nodes[0], scanners(c)
		cursors := map[string]string{}
		for _, first := range []int{1, 1, 3, 5} {
			for what, page := range all {
				cursors[what] = wantPage(c, what, page(n, cursors[what]), first)
			}
			n.Must("EVAL", abandon, "0")
			for range 100 {
				do := connected(c, n)
				for range 100 {
					do("SCAN", "0", "COUNT", "1")
				}
			}
		}
		wantRestarts(c, len(all))
	})
}

func TestClusterScanBeginsAgainAfterAGrowth(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		const keys = 40
		n := c.Leader(0)
		for i := range keys {
			n.Must("SET", fmt.Sprint("k", i), "1")
		}
		do, found := connectedTo(c, n, clusterPort), map[string]bool{}
		cursor := strings.Fields(do("SCAN", "0", "COUNT", "1"))[0]
		awaitGrowable(c, 4)
		c.Driver.Grow(4)
		awaitGrown(c, 4)
		if c.Leader(1) == n {
			handOver(c, 1)
		}
		for cursor != "0" {
			words := strings.Fields(do("SCAN", cursor))
			if cursor = words[0]; strings.Trim(cursor, "0123456789") != "" {
				c.T.Fatal(words)
			}
			for _, key := range words[1:] {
				found[key] = true
			}
		}
		if wantRestarts(c, 1); len(found) != keys {
			c.T.Errorf("the scan finds %d of %d keys", len(found), keys)
		}
	})
}
