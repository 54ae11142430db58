package roles

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/datanode"
)

func TestProxyOnTheNode(t *testing.T) {
	for _, s := range []setup{byAddress, byToken} {
		for _, trusted := range []bool{true, false} {
			inWorld(t, s, func(w *world) {
				log, err := os.Create(filepath.Join(w.t.TempDir(), "log"))
				w.must(err)
				defer log.Close()
				w.tune = func(o *datanode.Options) {
					o.DistrustLoopback, o.Logger = !trusted, slog.New(slog.NewTextHandler(log, nil))
				}
				n := w.cluster(home, firstNode).nodes[0]
				for _, address := range []string{"127.0.0.1", "127.0.0.6", "::1"} {
					c := w.as(role{address: address})
					const snapshot = "/zankv.feed.v1.Feed/Snapshot"
					code, _ := c.http(http.MethodGet, n.http+"/topn/shop")
					err := call(c.context(), c.grpc(n.grpc), snapshot, methods()[snapshot])
					reply := c.redis(n.shared).do("SET open:t:k v")
					if (code == http.StatusOK) != trusted || (err == nil) != trusted || (reply == "+OK") != trusted {
						t.Errorf("%s from %s, trusted %t: got %d, %v, %s", s.name, address, trusted, code, err, reply)
					}
					c.redis(n.shared, shopLogin, "SET k v")
				}
				text, err := os.ReadFile(log.Name())
				w.must(err)
				if got := strings.Count(string(text), "trust_loopback"); got > 1 || (got == 1) != trusted {
					t.Errorf("%s, trusted %t: %d warnings", s.name, trusted, got)
				}
			})
		}
	}
}

// zone is a name server, and a network in which each named node has its address.
type zone struct {
	addresses sync.Map // by name
	down      atomic.Bool
	conns     sync.Map
}

func (z *zone) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	if z.down.Load() {
		<-ctx.Done()
		return nil, &net.DNSError{Name: host, IsTimeout: true}
	}
	at, _ := z.addresses.Load(host)
	return []netip.Addr{netip.MustParseAddr(at.(string))}, nil
}

// dialer returns the Dial of the node with a name.
func (z *zone) dialer(w *world, name string) direct.Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) == nil {
			if _, err := z.LookupNetIP(ctx, "ip", host); err != nil {
				return nil, err
			}
		}
		own, _ := z.addresses.Load(name)
		conn, err := w.from(own.(string))(ctx, address)
		if err == nil {
			z.conns.Store(conn, nil)
		}
		return conn, err
	}
}

func TestNamesFailAndMove(t *testing.T) {
	inWorld(t, setup{token: token}, func(w *world) {
		var z zone
		z.addresses.Store("kv1.test", firstNode)
		z.addresses.Store("kv2.test", "10.0.0.2")
		w.tune = func(o *datanode.Options) { o.Resolver, o.Dial = &z, z.dialer(w, o.Advertise) }
		cl := w.cluster(home, "kv1.test", "kv2.test")
		check := func(member, stranger string) {
			w.t.Helper()
			w.pause(90 * time.Second) // a finding takes five elections
			for conn := range z.conns.Range {
				_ = conn.(net.Conn).Close()
			}
			w.pause(5 * time.Second)
			for _, n := range cl.nodes {
				r := w.as(shopper).redis(n.shared, shopLogin)
				for i := range 8 {
					r.want(fmt.Sprintf("SET t:%d v", i), "+OK")
				}
				r.want("DBSIZE", ":8")
				admitted, _ := w.as(role{address: member}).http(http.MethodGet, n.http+"/tls")
				refused, _ := w.as(role{address: stranger}).http(http.MethodGet, n.http+"/tls")
				_, health := w.as(allowed).http(http.MethodGet, n.http+"/health")
				if admitted != http.StatusOK || refused != http.StatusForbidden ||
					strings.Contains(health, "can't resolve kv1.test, kv2.test") != z.down.Load() {
					w.t.Errorf("%s gets %d, %s gets %d, and the health is %s", member, admitted, stranger, refused, health)
				}
			}
		}
		check("10.0.0.2", "10.0.0.3")
		z.down.Store(true)
		check("10.0.0.2", "10.0.0.3")
		z.down.Store(false)
		z.addresses.Store("kv2.test", "10.0.0.3")
		check("10.0.0.3", "10.0.0.2")
	})
}
