package datanode

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

const (
	farAway     = 100 * time.Millisecond // a peer's round trip
	longestHold = 2 * time.Second
)

// fakePeer is a node of another cluster. It answers with the state that it had when the request arrived.
type fakePeer struct {
	host    *memnet.Host
	server  *http.Server
	address string
	answer  atomic.Pointer[nodeapi.Primary]
}

// open makes the peer's cluster the sole primary.
func (p *fakePeer) open() {
	p.answer.Store(&nodeapi.Primary{
		Cluster: p.answer.Load().Cluster, InContact: true, Writable: true, Sole: true,
		Generation: time.Now().UnixMilli(),
	})
}

// oldPrimary is an open cluster with one partition. Each node has a host and a clock of its own.
type oldPrimary struct {
	*testCluster
	net   *memnet.Network
	hosts map[*testNode]*memnet.Host
	ahead map[*testNode]*atomic.Int64
	peers []*fakePeer
}

// startOldPrimary starts the cluster with a closed peer for each round trip.
func startOldPrimary(t *testing.T, nodes, electionTicks int, roundTrips ...time.Duration) *oldPrimary {
	c := &oldPrimary{net: memnet.New(), hosts: map[*testNode]*memnet.Host{}, ahead: map[*testNode]*atomic.Int64{}}
	w := inMemory(t)
	hosts, clocks := []*memnet.Host{c.net.Host()}, []*atomic.Int64{}
	w.dial, w.electionTicks = c.net.Host().Dial, electionTicks
	w.bind = func(address string) (net.Listener, error) { return hosts[len(hosts)-1].Listen(address) }
	c.testCluster = w.startCluster(nodes, 1, nodes, 0, func(o *Options) {
		ahead := new(atomic.Int64)
		o.Listeners.Sentinel = map[string]net.Listener{"default": w.listen()}
		o.Dial = hosts[len(hosts)-1].Dial
		o.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		hosts, clocks = append(hosts, c.net.Host()), append(clocks, ahead)
	})
	for i, n := range c.nodes {
		c.hosts[n], c.ahead[n] = hosts[i], clocks[i]
	}
	var addresses []string
	for _, roundTrip := range roundTrips {
		addresses = append(addresses, c.addPeer(roundTrip).address)
	}
	_, err := c.store.Update(t.Context(), "default", func(ns *meta.Namespace) error {
		ns.SentinelPeers = strings.Join(addresses, ",")
		return nil
	})
	must(t, err)
	time.Sleep(5 * time.Second)
	t.Cleanup(func() { // a dial to an isolated host would outlast the bubble
		for _, host := range c.hosts {
			host.Isolate(false)
		}
	})
	return c
}

func (c *oldPrimary) addPeer(roundTrip time.Duration) *fakePeer {
	p := &fakePeer{host: c.net.Host()}
	p.answer.Store(&nodeapi.Primary{Cluster: fmt.Sprintf("dc-%c", 'b'+len(c.peers)), InContact: true})
	p.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if answer := p.answer.Load(); wait.For(req.Context(), roundTrip) == nil {
			nodeapi.Reply(w, answer)
		}
	})}
	l, err := p.host.Listen("127.0.0.1:0")
	must(c.t, err)
	go func() { _ = p.server.Serve(l) }() // ends with Close
	c.t.Cleanup(func() { _ = p.server.Close() })
	p.address, c.peers = l.Addr().String(), append(c.peers, p)
	return p
}

// stall gives nodes what a suspended machine sees: the clock has jumped, and nothing has run meanwhile.
func (c *oldPrimary) stall(nodes ...*testNode) {
	for _, n := range nodes {
		c.ahead[n].Add(int64(1500 * time.Millisecond))
	}
}

// split cuts the nodes off from each other and from the peers, or heals that. Clients reach them all the time.
func (c *oldPrimary) split(cut bool) {
	for _, host := range c.hosts {
		for _, other := range c.hosts {
			c.net.Cut(host, other, cut)
		}
		for _, p := range c.peers {
			c.net.Cut(host, p.host, cut)
		}
	}
}

// writeTakes checks the latency of an acknowledged write.
func (c *oldPrimary) writeTakes(n *testNode, least, most time.Duration) {
	c.t.Helper()
	began := time.Now()
	got := talk(c.t, n, n.bound).do("SET k v")
	if took := time.Since(began); got != "OK" || took < least || took > most {
		c.t.Errorf("SET: %s after %v, want OK after %v to %v", got, took, least, most)
	}
}

func wantReadOnly(t *testing.T, what, got string) {
	t.Helper()
	if !strings.Contains(got, "READONLY") {
		t.Errorf("%s: %s, want READONLY", what, got)
	}
}

func TestStalledPrimaryRefuses(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]struct{ database, commands string }{
		"a command":     {"0", "INCR n"},
		"after a read":  {"0", "GET n;INCR n"},
		"a database":    {"3", "INCR n"},
		"a script":      {"0", `EVAL "return redis.call('incr', KEYS[1])" 1 n`},
		"a transaction": {"0", "MULTI;INCR n;EXEC"},
		"a barrier":     {"0", "FLUSHDB"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := startOldPrimary(t, 1, 10, farAway)
				n := c.nodes[0]
				client := talk(t, n, n.bound, "SELECT "+write.database, "SET n 10")
				c.peers[0].open()
				c.stall(n)
				wantReadOnly(t, write.commands, client.do(strings.Split(write.commands, ";")...))
				if got := talk(t, n, n.bound, "SELECT "+write.database).do("GET n"); got != "10" {
					t.Errorf("n is %s, want 10", got)
				}
			})
		})
	}
}

// The follower's front end knows of neither the stall nor the failover.
func TestStalledLeaderRefusesForwardedWrites(t *testing.T) {
	t.Parallel()
	for _, all := range []bool{false, true} {
		testkit.Bubble(t, func(t *testing.T) {
			c := startOldPrimary(t, 3, 10, farAway)
			leader, follower := c.leads(0)
			client := talk(t, follower, follower.bound, "SET n 10")
			c.peers[0].open()
			if all {
				c.stall(c.nodes...)
			} else {
				c.stall(leader)
			}
			wantReadOnly(t, fmt.Sprint("INCR, all nodes stalled: ", all), client.do("INCR n"))
		})
	}
}

func TestStalledPrimaryAwaitsEveryPeer(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, 0, 0, 0, time.Second)
		n := c.nodes[0]
		c.peers[1].answer.Store(&nodeapi.Primary{Cluster: "dc-b"}) // it has no contact with a leader
		must(t, c.peers[2].server.Close())
		c.peers[3].open()
		c.stall(n)
		wantReadOnly(t, "SET", talk(t, n, n.bound).do("SET k v"))
	})
}

func TestSecondStallNeedsAnotherAnswer(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, farAway)
		n := c.nodes[0]
		client := talk(t, n, n.bound)
		c.stall(n)
		fmt.Fprint(client.conn, "SET k v\r\n")
		time.Sleep(farAway / 2) // the answer that is on its way says closed
		c.peers[0].open()
		c.stall(n)
		wantReadOnly(t, "SET", client.next())
	})
}

func TestStoppingNodeRefusesHeldWrites(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, time.Second)
		n := c.nodes[0]
		fence := n.primary.Fence(&n.table.Lookup("default").Meta)
		c.stall(n)
		before := fence.State()
		n.end(t)
		if after := fence.State(); before != partition.FenceHolds || after != partition.FenceRefuses {
			t.Errorf("the fence went from state %d to %d, want it to hold and then refuse", before, after)
		}
	})
}

func TestRegainedQuorumAsksPeers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, 10, 1500*time.Millisecond) // the election is over before the answer
		c.split(true)
		time.Sleep(10 * time.Second)
		c.peers[0].open()
		c.split(false)
		leader, _ := c.leads(0)
		wantReadOnly(t, "SET", talk(t, leader, leader.bound).do("SET k v"))
	})
}

// With a long election timeout, the leader stays in office while it has no quorum.
func TestRegainedLeaseAsksPeers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, int(10*time.Second/tick), time.Second)
		leader, _ := c.leads(0)
		c.split(true)
		time.Sleep(10 * time.Second) // the lease ends after 9 s
		c.peers[0].open()
		c.split(false)
		time.Sleep(2 * tick)
		if !leader.replica("default", 0).Leading() {
			t.Fatal("the leader has lost its office")
		}
		wantReadOnly(t, "SET", talk(t, leader, leader.bound).do("SET k v"))
	})
}

func TestStandbyNeverStopsThePrimary(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10, farAway)
		n, peer := c.nodes[0], c.peers[0]
		time.Sleep(time.Minute)
		c.writeTakes(n, 0, 0) // an idle node hasn't stalled

		c.stall(n)
		c.writeTakes(n, farAway, farAway)

		peer.host.Isolate(true)
		c.stall(n)
		began := time.Now()
		if got := talk(t, n, n.bound).do("GET k"); got != "v" || time.Since(began) > 0 {
			t.Errorf("GET: %s after %v, want v at once", got, time.Since(began))
		}
		c.writeTakes(n, longestHold-farAway, longestHold)
		for range 20 {
			c.writeTakes(n, 0, 0)
			time.Sleep(300 * time.Millisecond)
		}

		peer.host.Isolate(false)
		must(t, peer.server.Close())
		c.stall(n)
		c.writeTakes(n, 0, 0)
	})
}

func TestStallWithoutPeers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 1, 10)
		c.stall(c.nodes[0])
		c.writeTakes(c.nodes[0], 0, 0)
	})
}

// A hold would take long here, because the peer is silent.
func TestChangeOfLeadersHoldsNothing(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startOldPrimary(t, 3, int(time.Second/tick), farAway)
		c.peers[0].host.Isolate(true)
		leader, follower := c.leads(0)
		to := c.store.View().Namespaces["default"].Partitions[0].Placement.RaftIDs[follower.id]
		must(t, leader.replica("default", 0).HandOver(t.Context(), to))
		c.writeTakes(follower, 0, tick)

		c.hosts[follower].Isolate(true)
		next, _ := c.leading(0, follower)
		c.writeTakes(next, 0, tick)
	})
}
