package faults

import (
	"crypto/sha1"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

func TestSentScriptStaysKnown(t *testing.T) {
	const body = "return redis.call('SET', KEYS[1], 1)"
	for name, prelude := range map[string]func(c *Cluster, send func()){
		"flushed through another node": func(c *Cluster, send func()) {
			send()
			c.Nodes[1].Must("SCRIPT", "FLUSH")
		},
		"first sent to a closed cluster": func(c *Cluster, send func()) {
			c.Must(c.Nodes[0].Call(http.MethodPost, "/synceronly?enable=true", nil))
			send()
			c.Must(c.Nodes[0].Call(http.MethodPost, "/synceronly?enable=false", nil))
		},
		"first sent without a quorum": func(c *Cluster, send func()) {
			c.Nodes[0].CutOff(true)
			c.Sleep(5 * time.Second)
			send()
			c.Nodes[0].CutOff(false)
			c.Sleep(30 * time.Second)
		},
		"beside a neighbour with many scripts": func(c *Cluster, _ func()) {
			addNeighbour(c, 0)
			do := connectedTo(c, c.Nodes[0], redisPort)
			do("AUTH", neighbour, "secret")
			for i := range 1000 {
				if got := do("EVAL", fmt.Sprint("return ", i), "0"); got != fmt.Sprint(i) {
					c.T.Fatal(got)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Partitions: 2, NoDriver: true}, func(c *Cluster) {
				do := connected(c, c.Nodes[0])
				send := func() { do("EVAL", body, "1", c.Key(0, "k")) }
				prelude(c, send)
				do = connected(c, c.Nodes[0]) // a node closes its connections after a cut
				send()
				for p := range 2 {
					handOver(c, p)
					if got := do("EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(body))), "1", c.Key(p, "k")); got != "OK" {
						c.T.Errorf("partition %d: %s", p, got)
					}
				}
			})
		})
	}
}

func TestScriptOfAClosedClusterIsStoredLater(t *testing.T) {
	Run(t, Options{Partitions: 2, NoDriver: true}, func(c *Cluster) {
		n := c.Nodes[0]
		c.Must(n.Call(http.MethodPost, "/synceronly?enable=true", nil))
		sha := n.Must("SCRIPT", "LOAD", "return 7")
		n.Must("EVALSHA", sha, "1", c.Key(1, "k"))
		c.Must(n.Call(http.MethodPost, "/synceronly?enable=false", nil))
		c.Sleep(2 * time.Second)
		n.Must("EVALSHA", sha, "1", c.Key(1, "k"))
		for p := range 2 {
			handOver(c, p)
			c.Nodes[1].Must("EVALSHA", sha, "1", c.Key(p, "k"))
		}
	})
}

func TestWritersPassLoopingScripts(t *testing.T) {
	const body = "while redis.call('GET', 'lock') do end return redis.call('INCR', 'ran')"
	short := func(_ *Node, o *datanode.Options) { o.Limits.Script = 100 * time.Millisecond }
	Run(t, Options{Node: short}, func(c *Cluster) {
		c.Nodes[0].Must("SET", "lock", "1")
		var workers sync.WaitGroup
		var ended atomic.Int32
		for i := range 9 {
			do := connected(c, c.Nodes[i%3])
			workers.Go(func() {
				if strings.Contains(do("EVAL", body, "1", "lock"), "max_script_seconds") {
					ended.Add(1)
				}
			})
		}
		c.Sleep(100 * time.Millisecond)
		for _, n := range c.Nodes {
			n.Must("CLIENT", "KILL", "TYPE", "normal")
		}
		c.Nodes[0].Must("DEL", "lock")
		workers.Wait()
		c.Sleep(5 * time.Second)
		if ran := c.Nodes[0].Must("GET", "ran"); ended.Load() != 1 || ran != Nil {
			c.T.Errorf("%d scripts ran before the writer, and %s after their clients were killed", ended.Load(), ran)
		}
		awaitFinding(c, health.ClientsRefused, "namespace default at the limit script_time")
	})
}
