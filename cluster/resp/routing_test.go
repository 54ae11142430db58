package resp

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// keyIn returns a key in a partition. Another name gives another key.
func keyIn(ns *Namespace, partition int, name string) string {
	for i := 0; ; i++ {
		if k := fmt.Sprintf("%s-%d", name, i); ns.partition([]byte(k)) == partition {
			return k
		}
	}
}

// TestOrderUnderLeaderChanges checks invariants 1 and 2. While leaders change, each connection's
// APPENDs to a key take effect exactly once and in order, and each read sees exactly the writes
// sent before it.
func TestOrderUnderLeaderChanges(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 3, nil, ns)
		seed := testkit.Seed(t)
		stop := make(chan struct{})
		var chaos, clients sync.WaitGroup
		chaos.Go(func() { moveLeaders(cl, ns, rand.New(rand.NewPCG(seed, 0)), stop) })
		for i := range 6 {
			clients.Go(func() { appendInOrder(t, cl, ns, i, rand.New(rand.NewPCG(seed, uint64(i)+1))) })
		}
		clients.Wait()
		close(stop)
		chaos.Wait()
		var forwarded, confirmed uint64
		for _, n := range cl.nodes {
			forwarded += n.srv.Stats().Forwarded
			confirmed += n.srv.Stats().Confirmed
		}
		if forwarded == 0 || confirmed == 0 {
			t.Errorf("%d commands were forwarded, and %d reads answered by followers", forwarded, confirmed)
		}
	})
}

// moveLeaders keeps giving random partitions another leader, or none for a moment, and makes random
// batches stop half way. Read points are refused or missed now and then.
func moveLeaders(cl *fakeCluster, ns *Namespace, rng *rand.Rand, stop chan struct{}) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	var mu sync.Mutex
	fault := func(*command.Request) command.Outcome {
		mu.Lock()
		takes, stops := time.Duration(rng.IntN(200))*time.Microsecond, rng.IntN(8) == 0
		mu.Unlock()
		time.Sleep(takes) // so that leaders change while batches run
		if stops {
			return command.Elsewhere
		}
		return command.Answered
	}
	for {
		for _, p := range cl.parts[ns.Name] {
			p.fault.Store(&fault)
		}
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		mu.Lock()
		part := cl.parts[ns.Name][rng.IntN(ns.Partitions)]
		part.leader.Store(uint64(rng.IntN(len(cl.nodes) + 1)))
		part.points.Store(rng.IntN(4) > 0)
		part.late.Store(rng.IntN(4) == 0)
		for p := range ns.Partitions { // no partition stays without a leader for long
			if part := cl.parts[ns.Name][p]; part.leader.Load() == 0 && rng.IntN(3) == 0 {
				part.leader.Store(uint64(rng.IntN(len(cl.nodes)) + 1))
			}
		}
		mu.Unlock()
	}
}

func appendInOrder(t *testing.T, cl *fakeCluster, ns *Namespace, id int, rng *rand.Rand) {
	c := cl.nodes[id%len(cl.nodes)].dial(NamespacePort)
	keys, values := make([]string, 4), make([]string, 4)
	for p := range keys {
		keys[p] = keyIn(ns, p, fmt.Sprintf("client%d", id))
	}
	for round := range 30 {
		var in strings.Builder
		var want []string
		for range 1 + rng.IntN(40) {
			p := rng.IntN(4)
			switch rng.IntN(4) {
			case 0:
				in.WriteString(encode("GET", keys[p]))
				want = append(want, bulkOrNull(values[p]))
			case 1:
				in.WriteString(encode("MGET", keys[3], keys[p], keys[0]))
				want = append(want, "*3\r\n"+bulkOrNull(values[3])+bulkOrNull(values[p])+bulkOrNull(values[0]))
			default:
				part := fmt.Sprintf("%d,", len(want))
				values[p] += part
				in.WriteString(encode("APPEND", keys[p], part))
				want = append(want, fmt.Sprintf(":%d\r\n", len(values[p])))
			}
		}
		c.send(in.String())
		for i, w := range want {
			if got := c.reply(); got != w {
				t.Errorf("client %d round %d reply %d: got %q, want %q", id, round, i, got, w)
				return
			}
		}
	}
}

func bulkOrNull(s string) string {
	if s == "" {
		return "$-1\r\n"
	}
	return "$" + strconv.Itoa(len(s)) + "\r\n" + s + "\r\n"
}

// TestLostAnswers checks invariant 3. A write whose answer was lost isn't sent again and gets
// UNKNOWN; the read behind it is sent again.
func TestLostAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 3, nil, ns)
		part := cl.parts[ns.Name][0]
		part.leader.Store(2)
		entered, release := make(chan struct{}), make(chan struct{})
		var once sync.Once
		fault := func(*command.Request) command.Outcome {
			once.Do(func() { close(entered) })
			<-release
			return command.Answered
		}
		part.fault.Store(&fault)
		c := cl.nodes[0].dial(NamespacePort)
		c.send(encode("APPEND", "k", "x") + encode("GET", "k") + encode("APPEND", "k", "y"))
		<-entered
		part.leader.Store(3)
		stopped := make(chan struct{})
		go func() {
			cl.nodes[1].stopGRPC()
			close(stopped)
		}()
		testkit.Eventually(t, "the stream has broken", func() bool { return cl.nodes[0].srv.Stats().ForwardLost > 0 })
		close(release)
		<-stopped
		if got := c.reply(); !strings.HasPrefix(got, "-UNKNOWN ") {
			t.Errorf("first write: %q", got)
		}
		if got := c.reply(); got != "$1\r\nx\r\n" && got != "$2\r\nxy\r\n" {
			t.Errorf("read: %q", got)
		}
		if got := c.reply(); !strings.HasPrefix(got, "-UNKNOWN ") {
			t.Errorf("second write: %q", got)
		}
		part.mu.Lock()
		defer part.mu.Unlock()
		if n := len(part.log); n > 2 {
			t.Errorf("writes were sent again: %q", part.log)
		}
	})
}

func TestUnknownIsNotRetried(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		cl := newCluster(t, 1, nil, ns)
		unknown := func(*command.Request) command.Outcome { return command.Unknown }
		cl.parts[ns.Name][0].fault.Store(&unknown)
		c := cl.nodes[0].dial(NamespacePort)
		c.want("-"+unknownOutcome+"\r\n", "INCR", "n")
		c.want("$1\r\n1\r\n", "GET", "n")
	})
}

// TestPartErrorIsTheCommands checks invariant 4.
func TestPartErrorIsTheCommands(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 1, nil, ns)
		c := cl.nodes[0].dial(NamespacePort)
		a, b := keyIn(ns, 0, "a"), keyIn(ns, 3, "b")
		unknown := func(*command.Request) command.Outcome { return command.Unknown }
		cl.parts[ns.Name][3].fault.Store(&unknown)
		for _, cmd := range [][]string{{"MSET", a, "1", b, "2"}, {"DEL", a, b}, {"FLUSHDB"}} {
			c.want("-"+unknownOutcome+"\r\n", cmd...)
		}
		c.want("-"+crossSlot+"\r\n", "MSETNX", a, "1", b, "2")
	})
}

func TestNoLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns, off := oneNamespace(2), &Namespace{Name: "off", Partitions: 2, Hash: store.HashMurmur3}
		cl := newCluster(t, 2, func(o *Options) { o.RetryFor = 20 * time.Millisecond }, ns, off)
		c := cl.nodes[0].dial(NamespacePort)
		k := keyIn(ns, 1, "k")
		cl.parts[ns.Name][1].leader.Store(0)
		c.want("-"+noLeader+"\r\n", "SET", k, "1")
		c.want("-"+noLeader+"\r\n", "GET", k)
		cl.nodes[0].dial(ClusterPort).want("-CLUSTERDOWN Hash slot not served\r\n", "GET", k)
		cl.parts[ns.Name][1].leader.Store(2)
		// the leader in metadata has no replica: it refuses, and the lane is retried until RetryFor has
		// passed
		cl.nodes[1].replicas[ns.Name][1] = nil
		c.want("-"+noLeader+"\r\n", "SET", k, "1")

		shared := cl.nodes[0].dial(SharedPort)
		far := keyIn(off, 1, "t:k")
		shared.want("-ERR_CLUSTER_CHANGED: partition of the namespace is not leader on the node : Err handle command get : ERR handle command get, off:"+far+"\r\n", "get", "off:"+far)
		shared.want("-"+noLeader+"\r\n", "set", "off:"+far, "v")
		cl.nodes[0].replicas["off"][1] = nil
		shared.want("-ERR_CLUSTER_CHANGED: partition of the namespace is not found : ERR handle command get, off:"+far+"\r\n", "get", "off:"+far)
		shared.want("-ERR_CLUSTER_CHANGED: namespace is not found : ERR handle command GET, nosuch:t:k\r\n", "GET", "nosuch:t:k")
	})
}

// TestNodesThatDisagree checks that a node refuses a forwarded lane if it doesn't know the
// namespace or has another number of partitions for it. Nothing is run then.
func TestNodesThatDisagree(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		cl := newCluster(t, 2, func(o *Options) { o.RetryFor = 20 * time.Millisecond }, ns)
		c := cl.nodes[0].dial(NamespacePort)
		k := keyIn(ns, 1, "k")
		for _, other := range []*Namespace{oneNamespace(3), nil} {
			cl.nodes[1].sees.Store(&other)
			c.want("-"+noLeader+"\r\n", "SET", k, "1")
		}
		cl.nodes[1].sees.Store(nil)
		c.want("$-1\r\n", "GET", k)
		if s := cl.nodes[1].srv.Stats(); s.Served != 1 {
			t.Errorf("%d requests were served, want 1", s.Served)
		}
	})
}

func TestSharedPort(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 3, nil, oneNamespace(4), &Namespace{Name: "other", Partitions: 2, Hash: store.HashMurmur3, Forward: true})
		c := cl.nodes[0].dial(SharedPort)
		for i := range 20 {
			c.want("+OK\r\n", "SET", fmt.Sprintf("default:t:%d", i), "v")
		}
		c.want("+OK\r\n", "SET", "other:t:1", "w")
		c.want("$1\r\nw\r\n", "GET", "other:t:1")
		c.want("*2\r\n$1\r\nv\r\n$1\r\nv\r\n", "MGET", "default:t:1", "default:t:2")
		c.want("-invalid arguments : ERR handle command MGET, other:t:1\r\n", "MGET", "default:t:1", "other:t:1")
		c.want("-invalid redis key : ERR handle command GET"+keyHint, "GET", "nocolon")
		c.want("-invalid redis key : ERR handle command GET"+keyHint, "GET", ":t:k")
		c.want("-invalid table name : ERR handle command GET, default:k"+tableHint, "GET", "default:k")
		c.want("-"+unboundCommand+"\r\n", "DBSIZE")
		c.want("-"+noClusterMode+"\r\n", "CLUSTER", "SLOTS")
		bound := cl.nodes[1].dial(NamespacePort)
		bound.want("$1\r\nv\r\n", "GET", "t:7")
		bound.want(":20\r\n", "DBSIZE")
	})
}

func TestClusterPort(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 3, nil, ns)
		k := keyIn(ns, 1, "k") // led by node 2
		c := cl.nodes[0].dial(ClusterPort)
		moved := fmt.Sprintf("-MOVED %d %s\r\n", keySlot([]byte(k)), cl.nodes[1].addr[ClusterPort])
		c.want(moved, "SET", k, "1")
		c.want(moved, "GET", k)
		cl.nodes[1].dial(ClusterPort).want("+OK\r\n", "SET", k, "1")
		c.want("$1\r\n1\r\n", "stale.get", k)
		c.want("+OK\r\n", "READONLY")
		c.want("$1\r\n1\r\n", "GET", k)
		c.want(moved, "SET", k, "1")
		c.want("+OK\r\n", "READWRITE")
		c.want(moved, "GET", k)
		c.want("-"+crossSlot+"\r\n", "MGET", "a", "b")
		c.want("*2\r\n$-1\r\n$-1\r\n", "MGET", "{"+keyIn(ns, 0, "x")+"}a", "{"+keyIn(ns, 0, "x")+"}b")
		c.want(":0\r\n", "DBSIZE")
		cl.nodes[1].dial(ClusterPort).want(":1\r\n", "DBSIZE")
		c.want(fmt.Sprintf(":%d\r\n", keySlot([]byte(k))), "CLUSTER", "KEYSLOT", k)
		cl.nodes[0].dial(NamespacePort).want(":1\r\n", "CLUSTER", "COUNTKEYSINSLOT", fmt.Sprint(keySlot([]byte(k))))
		if slots := c.do("CLUSTER", "SLOTS"); strings.Count(slots, "*4\r\n") != 4+1 || !strings.Contains(slots, ":4096\r\n:8191\r\n") {
			t.Errorf("CLUSTER SLOTS: %q", slots)
		}
		if nodes := c.do("CLUSTER", "NODES"); !strings.Contains(nodes, "myself,master - 0 0 1 connected 0-4095 12288-16383\n") || strings.Count(nodes, "\n") != 3+2 {
			t.Errorf("CLUSTER NODES: %q", nodes)
		}
		if info := c.do("CLUSTER", "INFO"); !strings.Contains(info, "cluster_state:ok") {
			t.Errorf("CLUSTER INFO: %q", info)
		}
	})
}

func TestSlotRanges(t *testing.T) {
	for _, partitions := range []int{1, 3, 4, 7, 100, 1000, 1023} {
		ns := &Namespace{Partitions: partitions, Hash: store.HashCRC16}
		next := 0
		for p := range partitions {
			first, last := slotRange(ns, p)
			if first != next || slotPartition(ns, first) != p || slotPartition(ns, last) != p {
				t.Fatalf("%d partitions: %d has slots %d-%d, want from %d on", partitions, p, first, last, next)
			}
			next = last + 1
		}
		if next != 16384 {
			t.Fatalf("%d partitions cover %d slots", partitions, next)
		}
	}
}

// A SCAN continues on any node. On a cluster port, it then covers all remaining partitions.
func TestScanCursors(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 3, nil, oneNamespace(4))
		c := cl.nodes[0].dial(NamespacePort)
		for i := range 40 {
			c.do("SET", fmt.Sprint("k", i), "v")
		}
		finish := func(port PortKind, cursor string, keys ...string) []string {
			for turn := 1; turn == 1 || cursor != "0"; turn++ {
				if turn > 100 {
					t.Fatal("the scan doesn't end")
				}
				page := texts(cl.nodes[turn%3].dial(port).do("SCAN", cursor, "COUNT", "3"))
				cursor, keys = page[0], append(keys, page[1:]...)
			}
			slices.Sort(keys)
			return keys
		}
		all := finish(NamespacePort, "0")
		if len(all) != 40 || len(slices.Compact(slices.Clone(all))) != 40 {
			t.Errorf("found %q, want 40 keys", all)
		}
		first := texts(cl.nodes[0].dial(ClusterPort).do("SCAN", "0", "COUNT", "1")) // node 0 leads partition 0
		for name, keys := range map[string][]string{
			"cluster ports in turn":               finish(ClusterPort, first[0], first[1:]...),
			"a cluster port's cursor elsewhere":   finish(NamespacePort, first[0]),
			"an unknown cursor":                   finish(NamespacePort, "12345"),
			"an unknown cursor on a cluster port": finish(ClusterPort, "12345"),
		} {
			if !slices.Equal(keys, all) {
				t.Errorf("%s: found %q, want 40 keys", name, keys)
			}
		}
	})
}

// keyHint ends the error for a plain key at the shared port.
const keyHint = " (this port serves all namespaces: write the key as namespace:table:key, send AUTH <namespace> " +
	"<password> first, or use the namespace's own port)\r\n"

const tableHint = " (write it as namespace:table:key; a table's name has 1 to 254 bytes)\r\n"
