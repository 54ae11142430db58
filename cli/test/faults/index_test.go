package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/indextest"
	"github.com/zankv/zankv/cluster/meta"
)

func init() { logging.Disable() } // go-redis reports each failed dial

func (c *Cluster) dialRedis(ctx context.Context, _, address string) (net.Conn, error) {
	return c.Host.Dial(ctx, address)
}

// library returns a client for one of the node's ports. It never repeats a command.
func (n *Node) library(port int, o redis.Options) *redis.Client {
	o.Addr, o.Dialer, o.MaxRetries, o.ReadTimeout = address(n.firstPort+port), n.c.dialRedis, -1, time.Minute
	client := redis.NewClient(&o)
	n.c.T.Cleanup(func() { _ = client.Close() })
	return client
}

// libraries returns a client of each node. They alternate between RESP2 and RESP3.
func (c *Cluster) libraries(port int) (all []redis.UniversalClient) {
	for i, n := range c.Nodes {
		all = append(all, n.library(port, redis.Options{Protocol: 2 + i%2}))
	}
	return all
}

func indexTables(c *Cluster, names ...string) (tables []*indextest.Table) {
	seed := testkit.Seed(c.T)
	for i, name := range names {
		tables = append(tables, &indextest.Table{Name: name, Rand: rand.New(rand.NewPCG(seed, uint64(i)))})
	}
	return tables
}

// indexRounds follows each write with a query on any node.
func indexRounds(t *indextest.Table, rounds int, writers, asked []redis.UniversalClient) (err error) {
	for ; rounds > 0 && err == nil; rounds-- {
		if err = t.Write(stormPick(t.Rand, writers)); err == nil {
			err = t.Check(stormPick(t.Rand, asked), stormPick(t.Rand, writers))
		}
	}
	return err
}

//zankv:test race
func TestQueriesSeeEveryAcknowledgedWrite(t *testing.T) {
	for name, change := range map[string]func(*meta.Namespace){
		"lease":          func(*meta.Namespace) {},
		"quorum":         func(ns *meta.Namespace) { ns.ReadMode = meta.ReadQuorum },
		"local deletion": func(ns *meta.Namespace) { ns.Expiration = meta.ExpireLocally },
		"no forwarding":  func(ns *meta.Namespace) { ns.Forward = false },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{Partitions: 3, Namespace: change, Rocks: name == "lease"}, func(c *Cluster) {
				writers := c.libraries(namespacePort)
				asked := append(c.libraries(clusterPort), writers...)
				if name == "no forwarding" {
					routing := redis.NewClusterClient(&redis.ClusterOptions{
						Addrs: []string{address(c.Nodes[0].firstPort + clusterPort)}, Dialer: c.dialRedis, Protocol: 2,
					})
					defer routing.Close()
					writers = []redis.UniversalClient{routing}
				}
				var group sync.WaitGroup
				for i, table := range indexTables(c, "a", "b") {
					c.Must(table.Create(asked[i]))
					group.Go(func() {
						if err := indexRounds(table, testkit.Rounds(c.T, 150), writers, asked); err != nil || table.Found == 0 {
							c.T.Errorf("after %d keys in answers: %v", table.Found, err)
						}
					})
				}
				group.Wait()
				c.Await("equal replicas", c.Equal)
			})
		})
	}
}

func TestQueriesAfterRangeDeletes(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		all, table := c.libraries(namespacePort), indexTables(c, "a")[0]
		c.Must(table.Create(all[0]))
		for _, args := range [][]string{
			{"DELPREFIX", "a:{1}"}, {"DELPREFIX", "a:"}, {"EVAL", "return redis.call('FLUSHDB')", "0"},
		} {
			c.Must(table.Pad(all[0], 400)) // more than a page in each slot
			c.Must(indexRounds(table, 40, all, all))
			c.Nodes[1].Must(args...)
			c.Must(indexRounds(table, 20, all, all))
			c.Sleep(5 * time.Second) // for the clean-up
			c.Must(indexRounds(table, 20, all, all))
		}
		c.Await("equal replicas", c.Equal)
	})
}

// indexLoad writes and queries tables while faults happen. Only a wrong answer fails the test.
type indexLoad struct {
	c                 *Cluster
	compared, unready atomic.Int64
	stop              func()
}

func startIndexLoad(c *Cluster, tables []*indextest.Table) *indexLoad {
	l, all := &indexLoad{c: c}, c.libraries(namespacePort)
	var group sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	l.stop = func() { cancel(); group.Wait() }
	c.T.Cleanup(l.stop)
	for _, table := range tables {
		group.Go(func() {
			for ctx.Err() == nil {
				l.round(table, stormPick(table.Rand, all), stormPick(table.Rand, all))
			}
		})
	}
	return l
}

func (l *indexLoad) round(table *indextest.Table, writer, asked redis.UniversalClient) {
	l.c.Sleep(100 * time.Millisecond)
	if writer.Ping(context.Background()).Err() != nil {
		return
	}
	if table.Write(writer) != nil {
		l.c.Sleep(15 * time.Second) // the write has taken effect by then, or never does
	}
	switch err := table.Check(asked, writer); {
	case err == nil:
		l.compared.Add(1)
	case errors.Is(err, indextest.ErrWrong):
		l.c.T.Error(err)
	case strings.Contains(err.Error(), "% done"):
		l.unready.Add(1)
	case strings.Contains(err.Error(), "Unknown index"), strings.Contains(err.Error(), "has no index"):
		l.c.T.Error(err)
	}
}

// await waits until a counter has grown by n.
func (l *indexLoad) await(what string, counter *atomic.Int64, n int64) {
	l.c.T.Helper()
	want := counter.Load() + n
	l.c.Within(5*time.Minute, what, func() error {
		if got := counter.Load(); got < want {
			return fmt.Errorf("%d are missing", want-got)
		}
		return nil
	})
}

func TestQueriesEqualAScanUnderKills(t *testing.T) {
	Run(t, Options{Partitions: 3}, func(c *Cluster) {
		tables := indexTables(c, "a", "b", "faults")
		r := tables[2].Rand
		for _, table := range tables[:2] {
			c.Must(table.Create(c.libraries(namespacePort)[0]))
		}
		load := startIndexLoad(c, tables[:2])
		for round := range testkit.Rounds(t, 4) {
			load.await("answers", &load.compared, 20)
			victims, end := []*Node{c.Leader(r.IntN(3))}, (*Node).Kill
			switch round % 4 {
			case 1:
				end = (*Node).Stop
			case 2:
				victims = c.Nodes
			}
			for _, n := range victims {
				end(n)
			}
			if len(victims) == 1 {
				load.await("answers without a node", &load.compared, 10)
			}
			for _, n := range victims {
				n.Start()
			}
			c.Await("all replicas", c.Settled)
		}
		load.await("answers", &load.compared, 20)
		load.stop()
		c.Await("equal replicas", c.Equal)
	})
}

func TestIndexIsBuiltThroughFaults(t *testing.T) {
	Run(t, Options{Nodes: 4}, func(c *Cluster) {
		all, tables := c.libraries(namespacePort), indexTables(c, "a")
		c.Must(tables[0].Pad(all[0], 1000))
		for range 100 {
			c.Must(tables[0].Write(all[0]))
		}
		for _, n := range c.Nodes {
			n.Disk.Crawl(300 * time.Millisecond)
		}
		c.Must(tables[0].Create(all[0]))
		load := startIndexLoad(c, tables)
		load.await("errors with the progress", &load.unready, 1)
		leader := c.Leader(0)
		leader.Kill()
		c.Leader(0)
		leader.Start()
		c.Await("all replicas", c.Settled)
		c.Leader(0).Restart()
		c.Await("all replicas", c.Settled)
		moved := c.Followers(0)[0]
		c.Driver.Drain(moved)
		c.Await("the move", func() error {
			if len(c.Etcd.Store().View().PlacedOn(moved.ID())) > 0 {
				return errors.New("the node has its replica")
			}
			return c.Settled()
		})
		if info := c.Leader(0).Must("FT.INFO", "a"); !strings.Contains(info, "state Building") {
			c.T.Fatalf("the build has ended before the faults: %s", info)
		}
		if !strings.Contains(c.Logs(), "snapshot installed") {
			c.T.Fatal("the new replica got no snapshot")
		}
		load.await("errors with the progress", &load.unready, 1)
		for _, n := range c.Nodes {
			n.Disk.Thaw()
		}
		for _, n := range append(c.Followers(0), c.Leader(0)) { // each has built its own entries
			path := fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", Partition(0), n.ID())
			c.Await("the transfer", func() error { return c.Leader(0).Call(http.MethodPost, path, nil) })
			load.await("answers", &load.compared, 20)
		}
		load.stop()
		c.Await("equal replicas", c.Equal)
	})
}
