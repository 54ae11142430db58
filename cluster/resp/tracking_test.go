package resp

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// trackingSessions are also sent to real Redis.
var trackingSessions = []string{
	"CLIENT TRACKING ON BCAST|CLIENT TRACKINGINFO|CLIENT TRACKING ON BCAST|CLIENT TRACKING ON|CLIENT TRACKING ON BCAST PREFIX a|CLIENT GETREDIR|CLIENT TRACKING OFF|CLIENT TRACKINGINFO",
	"CLIENT TRACKING ON BCAST PREFIX a PREFIX b|CLIENT TRACKING ON BCAST PREFIX c|CLIENT TRACKINGINFO|CLIENT TRACKING ON BCAST PREFIX ab|CLIENT TRACKING ON BCAST PREFIX x PREFIX xy|CLIENT TRACKING ON PREFIX a",
	"CLIENT TRACKING ON BCAST OPTIN|CLIENT TRACKING ON BCAST OPTOUT|CLIENT TRACKING ON BCAST NOLOOP|CLIENT TRACKINGINFO|CLIENT CACHING YES",
	"CLIENT TRACKING ON OPTIN|CLIENT TRACKING ON BCAST|CLIENT TRACKING ON OPTOUT|CLIENT CACHING NO|CLIENT CACHING YES|CLIENT TRACKINGINFO",
	"CLIENT TRACKING ON REDIRECT 99999|CLIENT TRACKING ON REDIRECT x|CLIENT TRACKING ON REDIRECT|CLIENT TRACKING ON REDIRECT 0|CLIENT TRACKING OFF BCAST",
}

func TestTrackingOptionsAsRedis(t *testing.T) { compareSessions(t, trackingSessions) }

func changed(keys ...string) *event.Event {
	ev := new(event.Event)
	for _, key := range keys {
		ev.Mutations = append(ev.Mutations, event.Mutation{Op: event.OpSet, Type: event.TypeString, Key: []byte(key)})
	}
	return ev
}

func invalid(keys ...string) string { return ">2\r\n$10\r\ninvalidate\r\n" + message(keys...) }

// TestTrackingEverything checks that clients in BCAST mode hear of the changes that any node applies, and that
// they are told to forget everything when they may have missed some.
func TestTrackingEverything(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 2, nil, oneNamespace(1))
		cl.connectNodes()
		quiet := func() {
			for _, n := range cl.nodes {
				testkit.Eventually(t, "the nodes know each other, and nobody wants changes", func() bool {
					return !n.srv.channels.ChangesWanted()
				})
			}
		}
		quiet()
		c, other := cl.nodes[0].dial(NamespacePort), cl.nodes[0].dial(NamespacePort)
		id := strings.Trim(other.do("CLIENT", "ID"), ":\r\n")
		other.want(confirmed("subscribe", "__redis__:invalidate", 1), "SUBSCRIBE", "__redis__:invalidate")
		source := cl.nodes[0].dial(NamespacePort)
		source.want("+OK\r\n", "CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", id)
		c.do("HELLO", "3")
		c.want("+OK\r\n", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a", "PREFIX", "b")
		for _, n := range cl.nodes {
			n.srv.Notify("default", changed("a1", "x", "b", "a1"), nil, 0)
			n.srv.Notify("default", changed("x"), nil, 0)
			n.srv.Notify("elsewhere", changed("a1"), nil, 0)
			c.expect(invalid("a1", "b"))
			head := "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
			other.expect(head+message("a1", "x", "b"), head+message("x"))
		}
		cl.nodes[0].srv.LeaderChanged("default", 0)
		c.expect(">2\r\n$10\r\ninvalidate\r\n_\r\n")
		c.want("+OK\r\n", "CLIENT", "TRACKING", "OFF")
		source.want("+OK\r\n", "CLIENT", "TRACKING", "OFF")
		other.expect("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n")
		quiet()
	})
}

// TestTrackingRedirected checks that another client hears of the keys that a client has read, and that the client
// learns when the other one is gone.
func TestTrackingRedirected(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n := cl.nodes[0]
		c, other := n.dial(NamespacePort), n.dial(NamespacePort)
		c.do("HELLO", "3")
		id := strings.Trim(other.do("CLIENT", "ID"), ":\r\n")
		other.want(confirmed("subscribe", "x", 1), "SUBSCRIBE", "x")
		c.want("+OK\r\n", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
		c.want(":"+id+"\r\n", "CLIENT", "GETREDIR")
		c.want("_\r\n", "GET", "k")
		n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil)
		other.expect("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" + message("k"))
		other.nc.Close()
		testkit.Eventually(t, "it is disconnected", func() bool { return len(n.srv.connections()) == 1 })
		c.want("_\r\n", "GET", "k")
		n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil)
		c.expect(">2\r\n$21\r\ntracking-redir-broken\r\n:" + id + "\r\n")
	})
}
