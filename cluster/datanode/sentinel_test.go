package datanode

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const askMaster = "SENTINEL GET-MASTER-ADDR-BY-NAME default"

// named returns the answers of the nodes' Sentinels.
func named(t *testing.T, nodes ...*testNode) (masters []string) {
	for _, n := range nodes {
		masters = append(masters, strings.Replace(talk(t, n, n.sentinel).do(askMaster), " ", ":", 1))
	}
	return masters
}

// cutOff cuts a node off from the others, or heals that. Clients reach it all the time.
func (c *oldPrimary) cutOff(n *testNode, cut bool) {
	for other, host := range c.hosts {
		if other != n {
			c.net.Cut(c.hosts[n], host, cut)
		}
	}
}

//zankv:test system
func TestSentinelsAgreeAndKeepTheMaster(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, 10, farAway)
		agreed := func(what string, nodes ...*testNode) string {
			time.Sleep(8 * time.Second)
			masters := named(t, nodes...)
			if !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.bound == masters[0] }) ||
				len(slices.Compact(masters)) != 1 {
				t.Fatalf("%s: the Sentinels name %q", what, named(t, nodes...))
			}
			return masters[0]
		}
		for range 3 {
			master := agreed("at first", c.nodes...)
			i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.bound == master })
			c.cutOff(c.nodes[i], true)
			next := agreed("without the master", slices.Delete(slices.Clone(c.nodes), i, i+1)...)
			c.cutOff(c.nodes[i], false)
			if got := agreed("after its return", c.nodes...); got != next {
				t.Errorf("the master has moved from %s to %s", next, got)
			}
			c.split(true) // afterwards each node finds itself alive first
			time.Sleep(10 * time.Second)
			c.split(false)
		}
	})
}

// Clients drop their connections, amid a command, when the master changes.
func TestSealAndBalancingKeepTheMaster(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		w := inMemory(t)
		c := w.startCluster(4, 1, 3, 0, func(o *Options) {
			o.Listeners.Sentinel = map[string]net.Listener{"default": w.listen()}
		})
		time.Sleep(8 * time.Second)
		want := named(t, c.nodes...)
		stays := func(when string) {
			for range 20 {
				if time.Sleep(250 * time.Millisecond); !slices.Equal(named(t, c.nodes...), want) {
					t.Errorf("%s: the Sentinels name %q, want %q", when, named(t, c.nodes...), want)
					return
				}
			}
		}
		find := func(is func(*testNode) bool) *testNode { return c.nodes[slices.IndexFunc(c.nodes, is)] }
		first := meta.PartitionID{Namespace: "default"}
		free := find(func(n *testNode) bool { return !c.store.View().Partition(first).Placement.Has(n.id) })
		c.bring(first, free)
		c.dismiss(first, find(func(n *testNode) bool { return n.bound == want[0] }), free)
		stays("after the master has lost its replica")

		for _, n := range c.nodes {
			n.front.Holds().Hold("default")
		}
		leader, _ := c.raft(first)
		must(t, leader.replica("default", 0).Growth().Seal(t.Context(), 1))
		stays("while the partition is sealed")
	})
}

func TestNodeWithoutQuorumSendsClientsOn(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, 10, farAway)
		check := func(n *testNode, role, master, quorum string) {
			t.Helper()
			time.Sleep(8 * time.Second)
			for command, want := range map[string]string{askMaster: master, "SENTINEL CKQUORUM default": quorum} {
				if got := talk(t, n, n.sentinel).do(command); !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s, want %s", command, got, want)
				}
			}
			if got := talk(t, n, n.bound).do("INFO replication"); !strings.Contains(got, "role:"+role) {
				t.Errorf("%s, want role:%s", got, role)
			}
		}
		leader, follower := c.leads(0)
		for _, n := range []*testNode{follower, leader} {
			c.cutOff(n, true)
			check(n, "slave", "IDONTKNOW", "NOQUORUM")
			c.cutOff(n, false)
			check(n, "master", "127.0.0.1", "OK 3 usable")
		}
	})
}

// replace makes the first peer the primary, with a master's address.
func (c *oldPrimary) replace(master string) {
	c.peers[0].answer.Store(&nodeapi.Primary{
		Cluster: "dc-b", InContact: true, Writable: true, Sole: true, Generation: time.Now().UnixMilli(), Master: master,
	})
	time.Sleep(5 * time.Second)
}

func TestStandbyNamesASilentMasterButNoClosedOne(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, farAway)
		c.replace("10.2.0.1:16379")
		c.peers[0].answer.Store(&nodeapi.Primary{Cluster: "dc-b", InContact: true})
		time.Sleep(time.Second)
		if got := named(t, c.nodes[0])[0]; !strings.HasPrefix(got, "IDONTKNOW") {
			t.Errorf("while both clusters are closed: %s", got)
		}
		c.split(true)
		time.Sleep(5 * time.Second)
		if got := named(t, c.nodes[0])[0]; got != "10.2.0.1:16379" {
			t.Errorf("while the other cluster is silent: %s", got)
		}
		c.split(false)
	})
}

func TestClosedClusterSendsPubSubAway(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, farAway)
		n := c.nodes[0]
		gone := func(client *talker) bool {
			must(t, client.conn.SetDeadline(time.Now().Add(time.Second)))
			_, err := io.ReadAll(client.in)
			return err == nil
		}
		c.replace("")
		early := talk(t, n, n.bound, "SUBSCRIBE news")
		if gone(early) {
			t.Error("a subscriber is sent away although no other master is known")
		}
		c.replace("10.2.0.1:16379")
		if !gone(early) {
			t.Error("a subscriber stays after the master became known")
		}
		for command, want := range map[string]bool{
			"SUBSCRIBE news": true, "PSUBSCRIBE *": true, "SSUBSCRIBE news": true, "PUBLISH news 1": true, "GET k": false,
			"UNWATCH": true, "WATCH k": false,
			evalOf("return redis.call('GET', 'k')"): false, evalOf("return redis.call('DEL', 'k')"): true,
			evalOf("return redis.call('PUBLISH', 'news', 1)"): true,
		} {
			if got := gone(talk(t, n, n.bound, command)); got != want {
				t.Errorf("disconnected after %s: %v", command, got)
			}
		}
	})
}

func TestBlockedClientsGetReadOnly(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, 10, farAway)
		talk(t, c.nodes[0], c.nodes[0].bound, "XGROUP CREATE s g $ MKSTREAM")
		commands := []string{
			"BRPOP q 0", "BLMOVE q w LEFT RIGHT 0", "BZPOPMIN z 0", "BLMPOP 0 2 q w LEFT",
			"XREADGROUP GROUP g c BLOCK 0 STREAMS s >",
		}
		blocked := map[*talker]string{}
		for _, n := range c.nodes {
			for _, command := range commands {
				client := talk(t, n, n.bound)
				fmt.Fprint(client.conn, command+"\r\n")
				blocked[client] = command
			}
		}
		time.Sleep(time.Second)
		c.replace("")
		for client, command := range blocked {
			wantReadOnly(t, command, client.next())
		}
		for _, n := range c.nodes {
			for _, command := range commands {
				wantReadOnly(t, command+", afterwards", talk(t, n, n.bound).do(command))
			}
		}
	})
}

func TestStrangerAtAPeersAddressFencesNothing(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, farAway)
		n := c.nodes[0]
		for _, step := range [][2]string{{"elsewhere", "OK"}, {"elsewhere " + n.opts.ClusterID, "READONLY"}} {
			c.peers[0].answer.Store(&nodeapi.Primary{
				Cluster: "new", InContact: true, Writable: true, Sole: true, Generation: time.Now().UnixMilli(), Hears: step[0],
			})
			time.Sleep(5 * time.Second)
			if got := talk(t, n, n.bound).do("SET k v"); !strings.Contains(got, step[1]) {
				t.Errorf("a cluster that hears %q is open: SET gives %s, want %s", step[0], got, step[1])
			}
		}
	})
}

func TestCutOffSentinelDismissesSubscribers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, 10, farAway)
		conn, err := c.net.Host().Dial(t.Context(), c.nodes[0].sentinel)
		must(t, err)
		defer conn.Close()
		fmt.Fprint(conn, "SUBSCRIBE +switch-master\r\n")
		c.cutOff(c.nodes[0], true)
		defer c.cutOff(c.nodes[0], false)
		must(t, conn.SetDeadline(time.Now().Add(10*time.Second)))
		if got, err := io.ReadAll(conn); err != nil || !strings.Contains(string(got), "subscribe") {
			t.Errorf("got %q and %v, want the confirmation and the connection's end", got, err)
		}
	})
}
