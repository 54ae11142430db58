package resp

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

// fakeScripts stands for a partition's scripts. A script's result is the partition's number.
type fakeScripts struct {
	sync.Mutex
	partition int
	known     map[string]bool
	loads     int
}

func (s *fakeScripts) Eval(c *command.Context, byName bool, _, _ [][]byte) error {
	s.Lock()
	defer s.Unlock()
	if byName && !s.known[string(c.Args[1])] {
		c.Reply.Error(command.ErrNoScript)
		return nil
	}
	c.Reply.Int(int64(s.partition))
	return nil
}

func (s *fakeScripts) Load(c *command.Context, body []byte) error {
	s.Lock()
	defer s.Unlock()
	s.loads++
	s.known[script.SHA(body)] = true
	c.Reply.BulkString(script.SHA(body))
	return nil
}

func (s *fakeScripts) Exists(name []byte) (bool, error) {
	s.Lock()
	defer s.Unlock()
	return s.known[string(name)], nil
}

func (s *fakeScripts) Flush(c *command.Context) error {
	s.Lock()
	defer s.Unlock()
	clear(s.known)
	c.Reply.OK()
	return nil
}

// withScripts returns a cluster of two nodes whose partitions know scripts.
func withScripts(t *testing.T) (*fakeCluster, *Namespace, []*fakeScripts) {
	ns := oneNamespace(4)
	cl, scripts := withScriptsIn(t, ns)
	return cl, ns, scripts
}

func withScriptsIn(t *testing.T, ns *Namespace) (*fakeCluster, []*fakeScripts) {
	cl := newCluster(t, 2, nil, ns)
	scripts := make([]*fakeScripts, ns.Partitions)
	for i, p := range cl.parts[ns.Name] {
		scripts[i] = &fakeScripts{partition: i, known: map[string]bool{}}
		p.context.Scripts = scripts[i]
	}
	return cl, scripts
}

// TestScriptsAreKnownEverywhere checks that EVALSHA finds a script for any key through any node,
// after SCRIPT LOAD or EVAL through one.
func TestScriptsAreKnownEverywhere(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl, ns, scripts := withScripts(t)
		one, other := cl.nodes[0].dial(NamespacePort), cl.nodes[1].dial(NamespacePort)
		loaded, sent := script.SHA([]byte("loaded")), script.SHA([]byte("sent"))
		one.want("$40\r\n"+loaded+"\r\n", "SCRIPT", "LOAD", "loaded")
		for range 2 {
			one.want(":3\r\n", "EVAL", "sent", "1", keyIn(ns, 3, "k"))
		}
		for p := range ns.Partitions {
			for _, sha := range []string{loaded, sent} {
				other.want(fmt.Sprintf(":%d\r\n", p), "EVALSHA", sha, "1", keyIn(ns, p, "k"))
			}
			if scripts[p].loads != 2 {
				t.Errorf("partition %d loaded %d scripts, want 2", p, scripts[p].loads)
			}
		}
		scripts[2].Lock()
		delete(scripts[2].known, sent)
		scripts[2].Unlock()
		other.want("*3\r\n:1\r\n:0\r\n:0\r\n", "SCRIPT", "EXISTS", loaded, sent, "x")
		one.want("+OK\r\n", "SCRIPT", "FLUSH")
		other.want("-"+command.ErrNoScript+"\r\n", "EVALSHA", loaded, "1", "k")
		one.want(":0\r\n", "EVAL", "sent", "0")
		other.want("*1\r\n:1\r\n", "SCRIPT", "EXISTS", sent)
	})
}

// TestScriptsWithoutKeys checks where a script runs that declares no keys.
func TestScriptsWithoutKeys(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl, ns, _ := withScripts(t)
		c := cl.nodes[1].dial(NamespacePort)
		c.want(":0\r\n", "EVAL", "x", "0", "argument")
		c.want("-ERR value is not an integer or out of range\r\n", "EVAL", "x", "00")
		c.want("+OK\r\n", "MULTI")
		c.want("+QUEUED\r\n", "EVAL", "x", "0")
		c.want("+QUEUED\r\n", "SET", keyIn(ns, 2, "k"), "v")
		c.want("+QUEUED\r\n", "EVAL", "x", "0")
		c.want("*3\r\n:2\r\n+OK\r\n:2\r\n", "EXEC")
		c.want("+OK\r\n", "MULTI")
		c.want("+QUEUED\r\n", "EVAL", "x", "0")
		c.want("*1\r\n:0\r\n", "EXEC")

		for i, n := range cl.nodes {
			own := n.dial(ClusterPort)
			if got := own.do("EVAL", "x", "0"); strings.HasPrefix(got, "-") {
				t.Errorf("node %d's cluster port: %q", i, got)
			}
		}
		shared := cl.nodes[0].dial(SharedPort)
		shared.want("-"+unboundCommand+"\r\n", "EVAL", "x", "0")
		if got := shared.do("EVAL", "x", "1", ns.Name+":t:k"); !strings.HasPrefix(got, ":") {
			t.Errorf("the shared port: %q", got)
		}
	})
}

func (s *fakeScripts) Call(c *command.Context) error { return s.Eval(c, false, nil, nil) }

func (s *fakeScripts) Function(c *command.Context) error {
	c.Reply.OK()
	return nil
}

// TestScriptsOnClusterPorts asks a node that leads nothing. Cluster clients send SCRIPT to all nodes,
// and give up at the first error.
func TestScriptsOnClusterPorts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, forward := range []bool{true, false} {
			ns := oneNamespace(4)
			ns.Forward = forward
			cl, scripts := withScriptsIn(t, ns)
			for _, p := range cl.parts[ns.Name] {
				p.leader.Store(1)
			}
			leader, idle := cl.nodes[0].dial(ClusterPort), cl.nodes[1].dial(ClusterPort)
			sha, k := script.SHA([]byte("loaded")), keyIn(ns, 2, "k")
			idle.want("$40\r\n"+sha+"\r\n", "SCRIPT", "LOAD", "loaded")
			for p, s := range scripts {
				if known, _ := s.Exists([]byte(sha)); !known {
					t.Errorf("partition %d doesn't know the script", p)
				}
			}
			idle.want("*2\r\n:1\r\n:0\r\n", "SCRIPT", "EXISTS", sha, "x")
			idle.want("+OK\r\n", "FUNCTION", "LIST")
			idle.want(fmt.Sprintf("-MOVED %d %s\r\n", keySlot([]byte(k)), cl.nodes[0].addr[ClusterPort]), "EVALSHA", sha, "1", k)
			idle.want("+OK\r\n", "SCRIPT", "FLUSH")
			leader.want("-"+command.ErrNoScript+"\r\n", "EVALSHA", sha, "1", k)
		}
	})
}
