package faults

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/store"
)

// clusterClient returns a client of a node's cluster port that follows no redirection and repeats nothing.
func clusterClient(c *Cluster, n *Node) *redis.Client {
	client := redis.NewClient(&redis.Options{
		Addr: address(n.firstPort + clusterPort), MaxRetries: -1, ReadTimeout: time.Minute,
		Dialer: func(ctx context.Context, _, addr string) (net.Conn, error) { return c.dial(ctx, addr) },
	})
	c.T.Cleanup(func() { _ = client.Close() })
	return client
}

// mappedSlots returns the number of slots that have a master in CLUSTER SLOTS, SHARDS and NODES.
func mappedSlots(ctx context.Context, client *redis.Client) (counts [3]int, err error) {
	pipe := client.Pipeline()
	slots, shards, nodes := pipe.ClusterSlots(ctx), pipe.ClusterShards(ctx), pipe.ClusterNodes(ctx)
	if _, err := pipe.Exec(ctx); err != nil {
		return counts, err
	}
	for _, s := range slots.Val() {
		counts[0] += s.End - s.Start + 1
	}
	for _, s := range shards.Val() {
		for _, r := range s.Slots {
			counts[1] += int(r.End - r.Start + 1)
		}
	}
	for line := range strings.Lines(nodes.Val()) {
		for _, span := range strings.Fields(line)[8:] {
			ends := strings.Split(span, "-")
			first, _ := strconv.Atoi(ends[0])
			last, _ := strconv.Atoi(ends[len(ends)-1])
			counts[2] += last - first + 1
		}
	}
	return counts, nil
}

// keepAsking calls ask for each node every 10 ms, until the returned function is called or the test fails.
func keepAsking(c *Cluster, ask func(*Node, *redis.Client)) (stop func()) {
	var group sync.WaitGroup
	ctx, cancel := context.WithCancel(c.T.Context())
	for _, n := range c.Nodes {
		client := clusterClient(c, n)
		group.Go(func() {
			for ctx.Err() == nil && !c.T.Failed() {
				ask(n, client)
				c.Sleep(10 * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		group.Wait()
	}
}

// withSlowLines makes a handover take long enough for keepAsking to see it.
func withSlowLines(c *Cluster) {
	for _, n := range c.Nodes {
		n.SetLines(30*time.Millisecond, 0)
	}
}

func TestEveryMapHasAllSlots(t *testing.T) {
	for name, scene := range map[string]func(*Cluster){
		"handover": func(c *Cluster) { handOver(c, 0) },
		"election": func(c *Cluster) {
			c.Leader(0).Kill()
			c.Sleep(5 * time.Second)
		},
		"start without a quorum": func(c *Cluster) {
			first := c.Leader(0)
			for _, n := range c.Nodes {
				n.Kill()
			}
			first.Start()
			c.Sleep(8 * time.Second)
		},
		"growth": func(c *Cluster) {
			awaitGrowable(c, 4)
			c.Driver.Grow(4)
			awaitGrown(c, 4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{Nodes: 4, Partitions: 2}, func(c *Cluster) { // two nodes lack a replica of a partition
				withSlowLines(c)
				defer keepAsking(c, func(n *Node, client *redis.Client) {
					got, err := mappedSlots(c.T.Context(), client)
					if err == nil && got != [3]int{store.Slots, store.Slots, store.Slots} {
						c.T.Errorf("%s maps %v slots in SLOTS, SHARDS and NODES", n, got)
					}
				})()
				scene(c)
			})
		})
	}
}

func TestLeaderWithoutClusterPortLeavesNoHole(t *testing.T) {
	onlyFirst := func(n *Node, o *datanode.Options) {
		if n != n.c.Nodes[0] {
			_ = o.Listeners.Cluster[Namespace].Close()
			o.Listeners.Cluster = nil
		}
	}
	Run(t, Options{Partitions: 3, Node: onlyFirst}, func(c *Cluster) {
		got, err := mappedSlots(c.T.Context(), clusterClient(c, c.Nodes[0]))
		if err != nil || got != [3]int{store.Slots, store.Slots, store.Slots} {
			c.T.Errorf("%v slots in SLOTS, SHARDS and NODES, %v", got, err)
		}
		dialPort(c.Nodes[0], clusterPort).want("cluster_state:fail", "CLUSTER INFO")
	})
}

// What derives from the map doesn't change in a handover either.
func TestBystanderSeesNoHandover(t *testing.T) {
	for line, want := range map[string]string{"CLUSTER INFO": "cluster_slots_ok:16384", "ROLE": "slave", "DBSIZE": "1"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{NoDriver: true}, func(c *Cluster) {
				c.Nodes[0].Must("SET", "k", "1")
				bystander := c.Followers(0)[1]
				withSlowLines(c)
				var group sync.WaitGroup
				defer group.Wait()
				group.Go(func() { handOver(c, 0) })
				for range 100 { // with a client each, because one that waits for its reply could miss the election
					client := dialPort(bystander, clusterPort)
					group.Go(func() { client.want(want, line) })
					c.Sleep(5 * time.Millisecond)
				}
			})
		})
	}
}

// offers returns the replies of a node that offer another one, or itself, as healthy.
func offers(at, n *Node) (replies []string) {
	c, ctx, client := at.c, at.c.T.Context(), clusterClient(at.c, at)
	addr := address(n.firstPort + clusterPort)
	note := func(reply string, offered bool) {
		if offered && !slices.Contains(replies, reply) {
			replies = append(replies, reply)
		}
	}
	healthy := func(line string) bool { return strings.Contains(line, addr) && !strings.Contains(line, ",fail ") }
	//lint:ignore SA1019 clients still send it
	slots, err := client.ClusterSlots(ctx).Result()
	if len(slots) == 0 {
		c.T.Fatalf("%s maps no slots: %v", at, err)
	}
	note("SLOTS", slices.ContainsFunc(slots[0].Nodes, func(n redis.ClusterNode) bool { return n.Addr == addr }))
	for _, node := range client.ClusterShards(ctx).Val()[0].Nodes {
		note("SHARDS", address(int(node.Port)) == addr && node.Health == "online")
	}
	note("NODES", slices.ContainsFunc(strings.Split(client.ClusterNodes(ctx).Val(), "\n"), healthy))
	replicas, _ := client.Do(ctx, "CLUSTER", "REPLICAS", slots[0].Nodes[0].ID).StringSlice() // an error lists none
	note("REPLICAS", slices.ContainsFunc(replicas, healthy))
	sentinels := connectedTo(c, at, sentinelPort)("SENTINEL", "SENTINELS", Namespace)
	note("SENTINELS", strings.Contains(sentinels, fmt.Sprintf(" port %d ", n.firstPort+sentinelPort)))
	return replies
}

func TestSickReplicaIsNotOffered(t *testing.T) {
	for name, fault := range map[string]struct {
		within time.Duration
		set    func(n *Node, sick bool)
	}{
		"killed while etcd is away": {time.Second, func(n *Node, sick bool) {
			if n.c.Etcd.SetDown(true); sick {
				n.Kill()
			} else {
				n.Start()
			}
		}},
		"silent":       {5 * time.Second, (*Node).Isolate},
		"cut off":      {5 * time.Second, (*Node).CutOff},
		"unregistered": {time.Minute, (*Node).LoseEtcd},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{NoDriver: true, Node: withSentinel}, func(c *Cluster) {
				sick, others := c.Followers(0)[0], []*Node{c.Leader(0), c.Followers(0)[1]}
				expect := func(after time.Duration, want string) {
					c.T.Helper()
					c.Sleep(after)
					for _, at := range others {
						if got := strings.Join(offers(at, sick), " "); got != want {
							c.T.Errorf("%s offers %s in %q, want %q", at, sick, got, want)
						}
					}
				}
				const all = "SLOTS SHARDS NODES REPLICAS SENTINELS"
				expect(time.Second, all)
				fault.set(sick, true)
				expect(fault.within, "")
				fault.set(sick, false)
				expect(20*time.Second, all)
			})
		})
	}
}

func TestCutOffReplicaSaysSo(t *testing.T) {
	Run(t, Options{NoDriver: true, Node: withSentinel}, func(c *Cluster) {
		n, master := c.Followers(0)[0], c.Leader(0).firstPort+clusterPort
		n.CutOff(true)
		c.Sleep(10 * time.Second)
		if got := offers(n, n); len(got) > 0 {
			c.T.Errorf("it offers itself in %v", got)
		}
		dialPort(n, clusterPort).want("cluster_state:fail", "CLUSTER INFO").
			want(fmt.Sprintf("@%d master,fail - 0 0 1 disconnected 0-16383", master), "CLUSTER NODES").
			want(fmt.Sprintf("%d connect 0", master), "ROLE").want("master_link_status:down", "INFO replication")
		n.CutOff(false)
		c.Sleep(20 * time.Second)
		dialPort(n, clusterPort).want("cluster_state:ok", "CLUSTER INFO").
			want("myself,slave ", "CLUSTER NODES").want("master_link_status:up", "INFO replication")
	})
}

// A client that drops failed nodes from its map would be left with a hole, so the master gets no flag.
func TestDeadMasterStaysUntilTheElectionEnds(t *testing.T) {
	Run(t, Options{NoDriver: true}, func(c *Cluster) {
		leader := c.Leader(0)
		follower := dialPort(c.Followers(0)[0], clusterPort)
		leader.Kill()
		c.Sleep(100 * time.Millisecond)
		follower.want(" master - 0 0 1 disconnected 0-16383", "CLUSTER NODES")
		c.Sleep(5 * time.Second)
		nodes, err := follower.Do(time.Second, "CLUSTER", "NODES")
		if err != nil || strings.Contains(nodes, address(leader.firstPort+clusterPort)) {
			c.T.Errorf("the dead node is listed after the election: %q, %v", nodes, err)
		}
	})
}
