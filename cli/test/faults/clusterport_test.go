package faults

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// handOver gives a partition another leader.
func handOver(c *Cluster, partition int) {
	to := c.Followers(partition)[0]
	path := fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", Partition(partition), to.ID())
	c.Must(c.Leader(partition).Call(http.MethodPost, path, nil))
	if c.Sleep(time.Second); c.Leader(partition) != to {
		c.T.Fatalf("%s doesn't lead", to)
	}
}

func TestListedReplicaHasItsMastersKeys(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Nodes[0].Must("SET", "t:k", "1")
		do := connectedTo(c, c.Followers(0)[0], clusterPort)
		for line, want := range map[string]string{
			"DBSIZE": "1", "KEYS *": "t:k", "SCAN 0": "0 t:k", "RANDOMKEY": "t:k",
			"FLUSHALL": "READONLY", "FLUSHDB": "READONLY", "DELPREFIX t:": "READONLY",
		} {
			if got := do(strings.Fields(line)...); !strings.HasPrefix(got, want) {
				c.T.Errorf("%s gives %q, want %s", line, got, want)
			}
		}
	})
}

func TestScanKeepsItsPartitions(t *testing.T) {
	Run(t, Options{Partitions: 3, NoDriver: true}, func(c *Cluster) {
		const keys = 90
		for i := range keys {
			c.Nodes[0].Must("SET", fmt.Sprint("k", i), "1")
		}
		found, cursors := map[string]int{}, map[*Node]string{}
		page := func(n *Node, cursor string) {
			words := strings.Fields(connectedTo(c, n, clusterPort)("SCAN", cursor, "COUNT", "5"))
			for _, key := range words[1:] {
				if found[key]++; found[key] > 1 {
					c.T.Fatalf("%s repeats itself: %q", n, words)
				}
			}
			cursors[n] = words[0]
		}
		for p := range 3 {
			if n := c.Leader(p); cursors[n] == "" {
				page(n, "0")
			}
		}
		for p := range 3 {
			handOver(c, p)
		}
		for n := range cursors {
			for cursors[n] != "0" {
				page(n, cursors[n])
			}
		}
		if len(found) != keys {
			c.T.Errorf("the masters' scans find %d of %d keys", len(found), keys)
		}
	})
}
