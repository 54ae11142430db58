package resp

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// A bubble's clock can't stand still for one node, so the test sets the node's last reading back.
func TestStandstill(t *testing.T) {
	for _, scene := range []struct {
		nodes         int
		stood         time.Duration
		drops, closes bool
	}{
		{2, 700 * time.Millisecond, false, false},
		{2, 2 * time.Second, true, false},
		{2, 4 * time.Second, true, true},
		{1, time.Minute, true, false},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			network := memnet.New()
			nodes, far := network.Host(), network.Host()
			n := newClusterOn(t, nodes, scene.nodes, nil, oneNamespace(1)).nodes[0]
			idle, subscriber, gone := n.dial(NamespacePort), n.dial(NamespacePort), dial(t, far, n.addr[NamespacePort])
			subscriber.want(confirmed("subscribe", "news", 1), "subscribe", "news")
			time.Sleep(time.Second + time.Millisecond)

			far.Block(nodes, true) // keeps the commands in the socket
			gone.send(encode("SET", "order", "paid") + encode("PUBLISH", "news", "late"))
			gone.nc.Close()
			time.Sleep(time.Second)
			n.srv.absence.awake.Store(new(time.Now().Add(-scene.stood)))
			far.Block(nodes, false)
			time.Sleep(time.Millisecond)
			hasty := n.dial(NamespacePort)
			hasty.send(encode("SET", "hasty", "1"))
			hasty.nc.Close()
			time.Sleep(2 * time.Second)

			fresh := n.dial(NamespacePort)
			fresh.want(":1\r\n", "PUBLISH", "news", "fresh")
			fresh.want("$1\r\n1\r\n", "GET", "hasty")
			if dropped := n.srv.Stats().Abandoned; scene.drops {
				fresh.want("$-1\r\n", "GET", "order")
				subscriber.expect(message("message", "news", "fresh"))
				if dropped != 2 {
					t.Errorf("%+v: %d commands count as dropped, want 2", scene, dropped)
				}
			} else {
				fresh.want("$4\r\npaid\r\n", "GET", "order")
			}
			if fresh.want("+OK\r\n", "SET", "k", "v"); scene.closes {
				idle.ended()
			} else {
				idle.want("+OK\r\n", "SET", "k", "v")
			}
		})
	}
}

// A read of a hung disk holds the connection's goroutine itself, so the write behind it is in no lane yet.
func TestWriteBehindAHungRead(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n, disk := cl.nodes[0], cl.parts[oneNamespace(1).Name][0].mu
		gone := n.dial(NamespacePort)
		disk.Lock()
		gone.send(encode("GET", "order") + encode("SET", "order", "paid"))
		time.Sleep(time.Second)
		gone.nc.Close()
		time.Sleep(time.Second)
		disk.Unlock()
		time.Sleep(time.Second)
		n.dial(NamespacePort).want("$-1\r\n", "GET", "order")
	})
}

// The second write has taken effect in another partition, which would make the first one run on a healthy node.
func TestStandstillDropsAWriteInTheMiddle(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		cl := newCluster(t, 2, nil, ns)
		n, held := cl.nodes[0], cl.parts[ns.Name][ns.partition([]byte("a"))]
		gone := n.dial(NamespacePort)
		held.leader.Store(0)
		gone.send(encode("SET", "a", "paid") + encode("SET", "b", "paid"))
		time.Sleep(100 * time.Millisecond)
		n.srv.absence.awake.Store(new(time.Now().Add(-longStandstill)))
		held.leader.Store(1)
		time.Sleep(time.Second)
		n.dial(NamespacePort).want("*2\r\n$-1\r\n$4\r\npaid\r\n", "MGET", "a", "b")
	})
}
