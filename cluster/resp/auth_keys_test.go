//zankv:test concurrent
package resp

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/auth/access"
	"github.com/zankv/zankv/cluster/store"
)

// nobodyAllowed is a Guard that refuses every client.
type nobodyAllowed struct{}

func (nobodyAllowed) OfConn(_, _ net.Addr) access.Caller { return access.Caller{} }
func (nobodyAllowed) OfCall(context.Context) access.Caller {
	return access.Caller{Rights: access.Member}
}
func (nobodyAllowed) IsToken(context.Context, access.Caller, string) bool { return false }
func (nobodyAllowed) LogRefusal(access.Caller, string)                    {}
func (nobodyAllowed) Refusal(access.Caller) string                        { return "not in allow" }
func (nobodyAllowed) NoOperator() error                                   { return errors.New("only the operator may do this") }

func lockedNamespace(name, password string) *Namespace {
	return &Namespace{Name: name, Partitions: 2, Hash: store.HashCRC16, Forward: true, Password: password}
}

// TestPasswordWithoutUser checks what AUTH <password> opens on the shared port.
func TestPasswordWithoutUser(t *testing.T) {
	const ok, wrong = "+OK\r\n", "-" + wrongPass + "\r\n"
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 2, nil, lockedNamespace("shop", "one"), lockedNamespace("billing", "two"), oneNamespace(2))
		c := cl.nodes[0].dial(SharedPort)
		c.want(ok, "AUTH", "one")
		c.want(ok, "MSET", "shop:t:a", "1", "shop:t:b", "2", "shop:t:c", "3", "shop:t:d", "4")
		if found, _ := scanTable(t, c, "scan", "shop:t:"); len(found) != 4 {
			t.Errorf("scanned %q", found)
		}
		c.want(ok, "SET", "default:t:k", "v")
		c.want(wrong, "GET", "billing:t:k")
		c.want(wrong, "SCAN", "billing:t:")
		c.want("+RESET\r\n", "RESET")
		c.want("-"+noAuth+"\r\n", "GET", "shop:t:a")
		c.want(ok, "AUTH", "needless")
		c.want("$1\r\nv\r\n", "GET", "default:t:k")
		c.want(wrong, "GET", "shop:t:a")
		c.want(wrong, "AUTH", strings.Repeat("x", maxUnauthBulk+1))

		newCluster(t, 1, nil, lockedNamespace("shop", "one")).nodes[0].dial(SharedPort).want(wrong, "AUTH", "guess")
	})
}

// TestPasswordWithoutUserOfStranger checks that a client outside allow gets its namespace's keys
// and no more.
func TestPasswordWithoutUserOfStranger(t *testing.T) {
	const ok, denied = "+OK\r\n", "-DENIED not in allow\r\n"
	testkit.Bubble(t, func(t *testing.T) {
		guard := func(o *Options) { o.Guard = nobodyAllowed{} }
		c := newCluster(t, 1, guard, lockedNamespace("shop", "one"), oneNamespace(2)).nodes[0].dial(SharedPort)
		c.want("-"+wrongPass+"\r\n", "AUTH", "guess")
		c.want(denied, "GET", "shop:t:k")
		c.want(ok, "AUTH", "one")
		c.want("+PONG\r\n", "PING")
		c.want(ok, "SET", "shop:t:k", strings.Repeat("v", 2*maxUnauthBulk))
		c.want(ok, "MULTI")
		c.want("+QUEUED\r\n", "DEL", "shop:t:k")
		c.want("*1\r\n:1\r\n", "EXEC")
		for _, line := range []string{
			"GET default:t:k", "SCAN default:t:", "WATCH default:t:k", "CONFIG SET maxclients 1", "MONITOR", "INFO",
		} {
			c.want(denied, strings.Fields(line)...)
		}
		c.want(ok, "AUTH", "default", "one")
		c.want(denied, "GET", "t:k")
	})
}

// TestPasswordWithoutUserIsPrivate checks that only the namespace's own users monitor such a
// connection.
func TestPasswordWithoutUserIsPrivate(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, lockedNamespace("shop", "one"), oneNamespace(1)).nodes[0]
		sdk, public, user, other := n.dial(SharedPort), n.dial(SharedPort), n.dial(SharedPort), n.dial(SharedPort)
		sdk.want("+OK\r\n", "AUTH", "one")
		user.want("+OK\r\n", "AUTH", "shop", "one")
		user.want("+OK\r\n", "MONITOR")
		other.want("+OK\r\n", "MONITOR")
		sdk.want("+OK\r\n", "SET", "shop:t:k", "private")
		public.want("+OK\r\n", "SET", "default:t:k", "public")
		if got := user.reply(); !strings.Contains(got, "private") {
			t.Errorf("a user of the namespace sees %q first", got)
		}
		if got := other.reply(); !strings.Contains(got, "public") {
			t.Errorf("another client sees %q first", got)
		}
	})
}

// A script chooses the code of its error, which may thus be data.
func TestErrorCodesArePrivate(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, lockedNamespace("shop", "one"), lockedNamespace("billing", "two"), oneNamespace(1))
		n := cl.nodes[0]
		shop, billing, open, sdk := n.dial(NamespacePort), n.dial(SharedPort), n.dial(SharedPort), n.dial(SharedPort)
		shop.want("+OK\r\n", "AUTH", "one")
		shop.do("HELLO", "9")
		billing.want("+OK\r\n", "AUTH", "billing", "two")
		open.want("+OK\r\n", "AUTH", "default", "any")
		open.do("NOSUCH")
		// This connection belongs to the open namespace, but its password opens billing's keys.
		sdk.want("+OK\r\n", "AUTH", "two")
		sdk.do("GET", "default:t:k")
		sdk.do("GET", "shop:t:k")
		for _, tc := range []struct {
			who  *client
			want string
		}{
			{shop, "ERR NOPROTO"}, {billing, "ERR WRONGPASS"}, {open, "ERR"},
			{n.dial(SharedPort), "ERR NOPROTO WRONGPASS"},
		} {
			var got []string
			for _, rest := range strings.Split(tc.who.do("INFO", "errorstats"), "errorstat_")[1:] {
				got = append(got, rest[:strings.Index(rest, ":")])
			}
			if strings.Join(got, " ") != tc.want {
				t.Errorf("got the codes %q, want %s", got, tc.want)
			}
		}
	})
}
