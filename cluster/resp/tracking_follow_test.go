package resp

import (
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestTrackingAtFollower checks that a follower's client keeps its value as long as the replica
// keeps up, and loses it in each case in which the node can't know of changes.
func TestTrackingAtFollower(t *testing.T) {
	for name, harm := range map[string]func(*fakeCluster){
		"the replica lags": func(cl *fakeCluster) {
			cl.nodes[0].replicas["default"][0].applied.Add(1)
		},
		"the leader is cut off": func(cl *fakeCluster) { cl.nodes[0].stopGRPC() },
		"no leader":             func(cl *fakeCluster) { cl.parts["default"][0].leader.Store(0) },
		"the namespace is gone": func(cl *fakeCluster) { cl.nodes[1].sees.Store(new(*Namespace)) },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				cl := newCluster(t, 2, nil, oneNamespace(1))
				c := cl.nodes[1].dial(NamespacePort)
				c.pipeline("HELLO 3|CLIENT TRACKING ON")
				c.want("_\r\n", "GET", "k")
				time.Sleep(10 * auditEvery)
				c.want("+OK\r\n", "SET", "other", "1")
				c.want("+PONG\r\n", "PING")
				harm(cl)
				time.Sleep(3 * auditEvery)
				c.want(invalid("k"), "PING")
			})
		})
	}
}

// TestReplyAheadOfReplica checks that a reply from the leader comes after the invalidation of the
// partition's keys if the replica doesn't catch up, and that other partitions keep their keys.
func TestReplyAheadOfReplica(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		cl := newCluster(t, 3, nil, ns)
		c := cl.nodes[2].dial(NamespacePort)
		c.pipeline("HELLO 3|CLIENT TRACKING ON|GET a|GET b")
		cl.parts["default"][ns.partition([]byte("a"))].late.Store(true)
		if got, want := c.pipeline("SET {a}x 1"), []string{invalid("a"), "+OK\r\n"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// TestTrackedAgainInOneRound checks that the first of two reads of a key is invalidated after its
// reply if the key changed between them.
func TestTrackedAgainInOneRound(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n := cl.nodes[0]
		c := n.dial(NamespacePort)
		c.pipeline("HELLO 3|CLIENT TRACKING ON")
		cl.parts["default"][0].during(func() { n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil) })
		got := c.pipeline("STRLEN k|SET k 1|UNSUBSCRIBE|GET k")
		if !slices.Contains(got[slices.Index(got, ":0\r\n"):], invalid("k")) {
			t.Errorf("got %q, want an invalidation after STRLEN's reply", got)
		}
	})
}

// TestStaleReadInBroadcastMode checks that a value which a follower gives without asking its leader
// is invalidated when that follower applies a change.
func TestStaleReadInBroadcastMode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 2, nil, oneNamespace(1)).nodes[1]
		c := n.dial(ClusterPort)
		c.pipeline("HELLO 3|READONLY|CLIENT TRACKING ON BCAST PREFIX k|GET k|GET other")
		n.srv.KeysChanged("default", 0, [][]byte{[]byte("other"), []byte("k")}, nil)
		if got := c.pipeline("ECHO x"); len(got) != 2 || got[0] != invalid("k") {
			t.Errorf("got %q, want the invalidation of k and a reply", got)
		}
	})
}
