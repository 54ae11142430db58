//zankv:test concurrent
package resp

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/auth/access"
)

const refusedClient = "-" + tooManyClients + "\r\n"

// fromHost is a connection with a chosen remote address.
type fromHost struct {
	net.Conn
	ip string
}

func (c fromHost) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 1} }

// connect opens connections from an address. The node has accepted them when it returns.
func (n *fakeNode) connect(t *testing.T, ip string, kind PortKind, namespace string, count int) (all []*client) {
	for range count {
		ours, theirs := net.Pipe()
		go n.srv.accept(fromHost{theirs, ip}, kind, namespace)
		synctest.Wait()
		t.Cleanup(func() { ours.Close() })
		all = append(all, &client{t, ours, bufio.NewReader(ours)})
	}
	return all
}

func (n *fakeNode) tenant(name string) Tenant {
	synctest.Wait()
	all, _ := n.srv.Tenants()
	for _, t := range all {
		if t.Name == name {
			return t
		}
	}
	return Tenant{}
}

func shopFor(clients int) *Namespace {
	shop := lockedNamespace("shop", "secret")
	shop.MaxClients = clients
	return shop
}

// A namespace's limit counts a connection from its login on, and holds for all who log in.
func TestNamespaceLimitCountsLogins(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, shopFor(3)).nodes[0]
		pool := n.connect(t, "10.0.0.1", NamespacePort, "shop", 4)
		for _, c := range n.connect(t, "10.0.0.9", ClusterPort, "shop", 10) {
			c.want("-"+noAuth+"\r\n", "GET", "k")
			c.want("-"+wrongPass+"\r\n", "AUTH", "guess")
		}
		time.Sleep(time.Hour)
		for _, c := range pool[:3] {
			c.want("+OK\r\n", "AUTH", "secret")
		}
		pool[3].send(encode("AUTH", "secret") + encode("SET", "k", "v"))
		if got, _ := io.ReadAll(pool[3].nc); string(got) != refusedClient {
			t.Errorf("the fourth login: %q", got)
		}
		pool[0].want("$-1\r\n", "GET", "k")
		got := n.tenant("shop")
		if got.Clients != 3 || len(got.Refusals) != 1 || got.Refusals[namespaceClients].Count != 1 {
			t.Errorf("got %d clients and the refusals %v", got.Clients, got.Refusals)
		}
	})
}

// A full node closes a connection without a login for each new one.
//
//   - It overrides no setting: maxclients still bounds all connections, and no client that has logged in is closed.
//   - It ends for a connection with its login, and for all when the node has room.
//   - The refusals at no_login show it, which are the source of the finding clients-refused.
func TestFullNodeClosesAnonymousConnections(t *testing.T) {
	for _, flooded := range []struct {
		kind      PortKind
		namespace string
	}{{NamespacePort, "shop"}, {SharedPort, ""}, {NamespacePort, "default"}} {
		testkit.Bubble(t, func(t *testing.T) {
			const most = 50
			small := func(o *Options) { o.MaxClients, o.Guard = most, tokenOnly{} }
			n := newCluster(t, 1, small, shopFor(0), oneNamespace(1)).nodes[0]
			flood := func(count int) []*client {
				return n.connect(t, "10.0.0.9", flooded.kind, flooded.namespace, count)
			}
			closed := func() uint64 { return n.tenant(flooded.namespace).Refusals[noLogin].Count }
			pool := n.connect(t, "10.0.0.1", NamespacePort, "shop", 5)
			time.Sleep(time.Hour)
			for _, c := range flood(most - len(pool)) {
				c.do("AUTH", "default", "guess") // the open namespace accepts it, but serves no client outside allow
			}
			time.Sleep(time.Minute)
			last := flood(3)
			late := n.connect(t, "10.0.0.2", SharedPort, "", 2)
			operator := n.connect(t, "10.0.0.3", SharedPort, "", 1)[0]
			for _, c := range pool {
				c.want("+OK\r\n", "AUTH", "secret")
			}
			late[0].want("+OK\r\n", "AUTH", "shop", "secret")
			late[1].want("+OK\r\n", "AUTH", "secret")
			operator.want("+OK\r\n", "AUTH", operatorUser, "token")
			if got, clients := closed(), n.srv.Stats().Clients; got != 6 || clients != most {
				t.Errorf("%v: %d connections were closed, and %d are open", flooded, got, clients)
			}

			last[0].nc.Close()
			synctest.Wait()
			if flood(1); closed() != 6 {
				t.Errorf("%v: a node with room has closed a connection", flooded)
			}
			flood(2 * most)
			for _, c := range append(pool, late[0], late[1], operator) {
				c.want("+PONG\r\n", "PING")
			}
		})
	}
}

// tokenOnly is a Guard with an operator's token, and without allowed addresses.
type tokenOnly struct{ nobodyAllowed }

func (tokenOnly) IsToken(_ context.Context, _ access.Caller, given string) bool {
	return given == "token"
}

func (g tokenOnly) Refusal(c access.Caller) string {
	if c.Has(access.Operate) {
		return ""
	}
	return g.nobodyAllowed.Refusal(c)
}

// Neither one address with many new connections nor many addresses with an old one each displace a pool.
func TestPoolOutlastsFloods(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const most = 40
		n := newCluster(t, 1, func(o *Options) { o.MaxClients = most }, shopFor(0)).nodes[0]
		logIn := func(pool []*client) {
			t.Helper()
			for _, c := range pool {
				c.want("+OK\r\n", "AUTH", "secret")
				c.nc.Close()
			}
		}
		early := n.connect(t, "10.0.0.1", NamespacePort, "shop", 5)
		time.Sleep(time.Hour)
		for range 3 * most {
			n.connect(t, "10.0.0.9", NamespacePort, "shop", 1)
			time.Sleep(10 * time.Millisecond)
		}
		logIn(early)

		for i := range 2 * most {
			time.Sleep(time.Second)
			n.connect(t, fmt.Sprint("10.0.1.", i), NamespacePort, "shop", 1)
		}
		logIn(n.connect(t, "10.0.0.1", NamespacePort, "shop", 10))
	})
}

// Connections from before a namespace's first password stop counting.
func TestFirstPasswordFreesTheLimit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		shop := shopFor(2)
		shop.Password = ""
		n := newCluster(t, 1, nil, shop).nodes[0]
		old := n.connect(t, "10.0.0.9", NamespacePort, "shop", 3)
		if got := old[2].reply(); got != refusedClient {
			t.Errorf("the third client without a password: %q", got)
		}
		setPassword(n, shop, "secret")
		n.connect(t, "10.0.0.1", NamespacePort, "shop", 1)[0].want("+OK\r\n", "AUTH", "secret")
		setPassword(n, shop, "")
		old[0].want("+OK\r\n", "SET", "k", "v")
		old[1].want(refusedClient, "SET", "k", "w")
	})
}

// setPassword changes a namespace while no goroutine uses it.
func setPassword(n *fakeNode, ns *Namespace, password string) {
	synctest.Wait()
	ns.Password = password
	n.srv.NamespacesChanged()
}

// Unfinished commands of connections without a login leave memory for the other clients.
func TestAnonymousConnectionsLeaveMemory(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, func(o *Options) { o.MemoryBudget = 4 << 20 }, shopFor(1)).nodes[0]
		word := strings.Repeat("x", maxUnauthBulk)
		for _, size := range []int{60 << 10, 6 << 10} {
			for _, c := range n.connect(t, "10.0.0.9", NamespacePort, "shop", 100) {
				go io.Copy(io.Discard, c.nc)
				io.WriteString(c.nc, encode("AUTH", word, word, word, word)[:size]) // fails if the node closes it
			}
		}
		c := n.connect(t, "10.0.0.1", NamespacePort, "shop", 1)[0]
		c.want("+OK\r\n", "AUTH", "secret")
		go io.WriteString(c.nc, encode("SET", "k", strings.Repeat("v", 200<<10)))
		if got := c.reply(); got != "+OK\r\n" {
			t.Errorf("SET: %q", got)
		}
		if n.tenant("shop").Refusals[noLogin].Count == 0 {
			t.Error("no finding shows the closed connections")
		}
	})
}

// The operator's token is a login, although it opens no namespace.
func TestOperatorIsNeverDisplaced(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, func(o *Options) { o.MaxClients, o.Guard = 2, tokenOnly{} }, shopFor(0)).nodes[0]
		operator := n.connect(t, "10.0.0.1", NamespacePort, "shop", 1)[0]
		operator.want("+OK\r\n", "AUTH", operatorUser, "token")
		time.Sleep(time.Minute)
		n.srv.NamespacesChanged()
		n.connect(t, "10.0.0.9", NamespacePort, "shop", 3)
		operator.want("+OK\r\n", "AUTH", "secret")
	})
}
