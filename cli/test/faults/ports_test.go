package faults

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/monitoring/health"
)

// noticed is the time within which all nodes know of a blocked port, or of its opening.
const noticed = 30 * time.Second

var portNames = map[int]string{raftPort: "raft", grpcPort: "gRPC", httpPort: "HTTP"}

// firewall holds the connections from one node to a port of another.
type firewall struct {
	from, to *Node
	port     int
}

func (f firewall) set(blocked bool) {
	f.from.c.Logf("the %s port of %s is blocked for %s: %t", portNames[f.port], f.to, f.from, blocked)
	f.from.machine.BlockPort(f.to.machine, f.to.firstPort+f.port, blocked)
}

// wantNamed expects that the blocked node has a finding that names both nodes and the port.
func (f firewall) wantNamed(code health.Code) {
	c := f.from.c
	c.T.Helper()
	words := []string{fmt.Sprint("node ", f.from.ID()), fmt.Sprint("node ", f.to.ID()), portNames[f.port] + " port"}
	if f.port != raftPort {
		words = append(words, address(f.to.firstPort+f.port))
	}
	var report health.Report
	err := f.from.Call(http.MethodGet, "/health", &report)
	if !slices.ContainsFunc(report.Findings, func(found health.Finding) bool {
		lacks := func(word string) bool { return !strings.Contains(found.Reason+found.Action, word) }
		return found.Code == code && !slices.ContainsFunc(words, lacks)
	}) {
		c.T.Errorf("%s has no %s with %q: %+v, %v", f.from, code, words, report.Findings, err)
	}
	c.Red(code)
}

// passing returns the running nodes that pass a load balancer's check.
func passing(c *Cluster, path string) []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return n.Call(http.MethodGet, path, nil) != nil })
}

// servesAll writes to each partition through a node.
func servesAll(n *Node) (err error) {
	for p := range n.c.opts.Partitions {
		_, failure := n.Do("INCR", n.c.Key(p, "n"))
		err = errors.Join(err, failure)
	}
	return err
}

// wantClientsServed expects that load balancers and Sentinels send clients somewhere, and only to nodes that serve.
func wantClientsServed(c *Cluster) {
	c.T.Helper()
	for _, path := range []string{"/health", "/primary/" + Namespace} {
		nodes := passing(c, path)
		for _, n := range nodes {
			if err := servesAll(n); err != nil {
				c.T.Errorf("%s passes %s, but: %v", n, path, err)
			}
		}
		if len(nodes) == 0 {
			c.T.Errorf("no node passes %s", path)
		}
	}
	for _, n := range c.Nodes {
		master, err := masterAt(n)
		if err == nil {
			err = servesAll(master)
		}
		if err != nil {
			c.T.Errorf("the master that %s names: %v", n, err)
		}
	}
}

// masterAt returns the master that a node's Sentinel names.
func masterAt(n *Node) (*Node, error) {
	host, port, _ := strings.Cut(connectedTo(n.c, n, sentinelPort)("SENTINEL", "get-master-addr-by-name", Namespace), " ")
	for _, master := range n.c.Nodes {
		if master.RedisAddress() == host+":"+port {
			return master, nil
		}
	}
	return nil, fmt.Errorf("its Sentinel answers %s %s", host, port)
}

// Each port is blocked alone between two nodes, in one direction and in both. The outsider has no replica. Snapshots
// use the raft port.
func TestEachBlockedPortIsNamedOrHarmless(t *testing.T) {
	for port, name := range portNames {
		for _, line := range []string{
			"follower > leader", "leader > follower", "follower <> leader", "follower > third", "follower <> third",
			"outsider > leader", "leader > outsider", "outsider <> leader",
		} {
			t.Run(name+"/"+line, func(t *testing.T) {
				t.Parallel()
				Run(t, Options{Node: withSentinel}, func(c *Cluster) { blockOnePort(c, port, strings.Fields(line)) })
			})
		}
	}
}

func blockOnePort(c *Cluster, port int, line []string) {
	roles := map[string]*Node{"leader": c.Leader(0), "follower": c.Followers(0)[0], "third": c.Followers(0)[1]}
	if slices.Contains(line, "outsider") {
		roles["outsider"] = c.Add(nil)
	}
	c.Green()
	rules := []firewall{{roles[line[0]], roles[line[2]], port}}
	if line[1] == "<>" {
		rules = append(rules, firewall{roles[line[2]], roles[line[0]], port})
	}
	for _, f := range rules {
		f.set(true)
	}
	c.Sleep(noticed)
	wantClientsServed(c)
	ready := len(c.Nodes)
	for _, f := range rules {
		switch {
		case port == raftPort && roles["outsider"] != nil:
			c.Must(c.green())
		case port == raftPort:
			f.wantNamed(health.LineCut)
		case port == grpcPort && f.to == roles["leader"]:
			f.wantNamed(health.LeaderUnreachable)
			ready--
			fallthrough
		default:
			f.wantNamed(health.PortBlocked)
		}
	}
	if got := passing(c, "/health"); len(got) != ready {
		c.T.Errorf("%v are ready, want %d nodes", got, ready)
	}
	for _, f := range rules {
		f.set(false)
	}
	c.Within(noticed, "the remedy", c.green)
	wantAllPassing(c)
	wantClientsServed(c)
}

func wantAllPassing(c *Cluster) {
	c.T.Helper()
	for _, path := range []string{"/health", "/primary/" + Namespace} {
		if got := passing(c, path); len(got) != len(c.Running()) {
			c.T.Fatalf("only %v pass %s", got, path)
		}
	}
}

// withLeadersSpread runs a scene in which each of three nodes leads one partition.
func withLeadersSpread(t *testing.T, scene func(c *Cluster)) {
	t.Parallel()
	Run(t, Options{Partitions: 3, Node: withSentinel}, func(c *Cluster) {
		c.Await("a leader on each node", func() error {
			if slices.ContainsFunc(c.Nodes, func(n *Node) bool { return ledBy(n) != 1 }) {
				return errors.New("the leaders aren't spread")
			}
			return nil
		})
		c.Green()
		scene(c)
	})
}

// Both ends of the line serve two of the partitions. One of them is the Sentinels' master.
func TestClientsGoToTheNodeThatReachesAllLeaders(t *testing.T) {
	withLeadersSpread(t, func(c *Cluster) {
		a, err := masterAt(c.Nodes[0])
		c.Must(err)
		b := c.Nodes[(slices.Index(c.Nodes, a)+1)%3]
		firewall{a, b, grpcPort}.set(true)
		firewall{b, a, grpcPort}.set(true)
		c.Sleep(noticed)
		wantClientsServed(c)
	})
}

func TestNodesStayIfNoneReachesAllLeaders(t *testing.T) {
	withLeadersSpread(t, func(c *Cluster) {
		for p := range 3 { // so the nodes notice it at different times
			firewall{c.Leader(p), c.Leader((p + 1) % 3), grpcPort}.set(true)
			c.Sleep(time.Second)
		}
		for range 4 * noticed / time.Second {
			wantAllPassing(c)
			c.Sleep(time.Second / 4)
		}
		c.Red(health.LeaderUnreachable)
	})
}

func TestAnotherNodesEndIsNoBlockedPort(t *testing.T) {
	for name, fault := range map[string]struct{ begin, end func(*Node) }{
		"stop":   {(*Node).Stop, (*Node).Start},
		"kill":   {(*Node).Kill, (*Node).Start},
		"unplug": {func(n *Node) { n.Isolate(true) }, func(n *Node) { n.Isolate(false) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, Options{}, func(c *Cluster) {
				leader, others := c.Leader(0), append(c.Followers(0), c.Add(nil))
				c.Green()
				for _, step := range []func(*Node){fault.begin, fault.end} {
					step(leader)
					for range 2 * noticed / time.Second {
						wantNoPortBlamed(others)
						c.Sleep(time.Second / 2)
					}
				}
			})
		})
	}
}

func wantNoPortBlamed(nodes []*Node) {
	blames := func(f health.Finding) bool { return f.Code == health.LeaderUnreachable || f.Code == health.PortBlocked }
	for _, n := range nodes {
		var report health.Report
		if err := n.Call(http.MethodGet, "/health", &report); err != nil || slices.ContainsFunc(report.Findings, blames) {
			n.c.T.Fatalf("%s: %+v, %v", n, report, err)
		}
	}
}

func TestStoppingNodeDrainsItsLoadBalancer(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		const check = "/primary/" + Namespace + "?drain=true"
		n := c.Leader(0)
		c.Await("the check", func() error { return n.Call(http.MethodGet, check, nil) })
		n.process.stop()
		c.Sleep(1500 * time.Millisecond)
		var refusal *Refusal
		if err := n.Call(http.MethodGet, check, nil); !errors.As(err, &refusal) || refusal.Status != http.StatusNotFound {
			t.Errorf("the check gets %v, want 404", err)
		}
		c.Must(n.Call(http.MethodGet, "/primary/"+Namespace, nil))
		n.Must("INCR", "n")
		if c.Sleep(time.Second); n.Running() {
			t.Error("the node still runs")
		}
	})
}

// A client whose connection the stop closes asks a Sentinel at once.
func TestSentinelsNameAnotherMasterBeforeAStop(t *testing.T) {
	t.Parallel()
	Run(t, Options{Node: withSentinel}, func(c *Cluster) {
		c.Sleep(time.Second)
		old, err := masterAt(c.Nodes[0])
		c.Must(err)
		old.process.stop()
		c.Sleep(900 * time.Millisecond)
		for _, n := range c.Nodes {
			if master, err := masterAt(n); err != nil || master == old {
				t.Errorf("%s names %v: %v", n, master, err)
			}
		}
		old.Must("INCR", "n")
		if c.Sleep(time.Second); old.Running() {
			t.Error("the node still runs")
		}
	})
}
