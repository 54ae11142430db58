package etcdmeta

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
)

// startMember starts a member on an empty directory.
func startMember(t *testing.T, name string, client, peer url.URL, initial, state string) *embed.Etcd {
	t.Helper()
	c := embed.NewConfig()
	c.Name, c.Dir, c.InitialCluster, c.ClusterState = name, t.TempDir(), initial, state
	c.ListenClientUrls, c.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	c.ListenPeerUrls, c.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	c.ZapLoggerBuilder, c.UnsafeNoFsync = embed.NewZapLoggerBuilder(zap.NewNop()), true
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		select {
		case <-e.Server.StopNotify():
		default:
			e.Close()
		}
	})
	return e
}

// startMembers starts three members. at returns their client URLs, followed by their peer URLs.
func startMembers(t *testing.T) (members []*embed.Etcd, at func(int) url.URL, initial string) {
	ports, err := freeport.Find(6)
	if err != nil {
		t.Fatal(err)
	}
	at = func(i int) url.URL {
		return url.URL{Scheme: "http", Host: net.JoinHostPort("127.0.0.1", fmt.Sprint(ports[i]))}
	}
	initial = fmt.Sprintf("e0=%s,e1=%s,e2=%s", new(at(3)), new(at(4)), new(at(5)))
	for i := range 3 {
		members = append(members, startMember(t, fmt.Sprint("e", i), at(i), at(3+i), initial, "new"))
	}
	return members, at, initial
}

func TestMemberLosesItsDisk(t *testing.T) {
	t.Parallel()
	members, at, initial := startMembers(t)
	s, err := Open(Options{Endpoints: []string{at(0).Host}, ClusterID: cluster}) // it finds the others by itself
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	awaitDown := func(want string) {
		t.Helper()
		testkit.Await(t, "the members", func() error {
			u, err := s.Usage(t.Context())
			down := ""
			for _, m := range u.Members {
				if m.Down != "" {
					down += m.Name
				}
			}
			if err == nil && (down != want || len(u.Members) != 3) {
				err = fmt.Errorf("they are %+v, want %q down", u.Members, want)
			}
			return err
		})
	}
	awaitDown("")
	for name, refusal := range map[string]string{"e2": "works: stop it first", "e9": `no member "e9", only e0, e1, e2`} {
		if _, err := s.ReplaceMember(t.Context(), name, nil); err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("replace %s: %v, want %q", name, err, refusal)
		}
	}

	members[2].Close()
	awaitDown("e2")
	for _, peers := range [][]string{nil, {new(at(5)).String()}} { // the second call finds it done
		if got, err := s.ReplaceMember(t.Context(), "e2", peers); err != nil || got != initial {
			t.Fatalf("the initial cluster is %q, want %q: %v", got, initial, err)
		}
	}
	second := startMember(t, "e2", at(2), at(5), initial, "existing")
	awaitDown("")
	second.Close()
	awaitDown("e2")

	if _, err := s.ReplaceMember(t.Context(), "e2", []string{"10.1.0.4:2380"}); err == nil {
		t.Error("an address counts as a URL")
	}
	moved := at(5)
	moved.Host = "127.0.0.2:" + moved.Port()
	initial = strings.Replace(initial, at(5).Host, moved.Host, 1)
	for range 2 {
		if got, err := s.ReplaceMember(t.Context(), "e2", []string{moved.String()}); err != nil || got != initial {
			t.Fatalf("the initial cluster is %q, want %q: %v", got, initial, err)
		}
	}
	startMember(t, "e2", at(2), moved, initial, "existing")
	awaitDown("")
}

// The interceptor refuses what the releases of etcd that are named at Store.usage refuse.
func TestStatusOnlyForRoot(t *testing.T) {
	t.Parallel()
	etcd := startEtcd(t, etcdserver.Options{DataDir: t.TempDir()})
	s := open(t, etcd.Endpoint(), cluster)
	root, err := s.etcd(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	enableAuth(t, root)
	var logins atomic.Int32
	var strict atomic.Bool
	intercept := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker,
		opts ...grpc.CallOption,
	) error {
		if strings.HasSuffix(method, "/Authenticate") {
			logins.Add(1)
		}
		if strict.Load() && strings.Contains(method, "Maintenance/") {
			return rpctypes.ErrGRPCPermissionDenied
		}
		return next(ctx, method, req, reply, cc, opts...)
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{etcd.Endpoint()}, Username: "zankv", Password: secret, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for _, want := range []string{"", "alarms size"} {
		strict.Store(want != "")
		u, err := s.usage(t.Context(), client)
		if err != nil || strings.Join(u.Unasked, " ") != want || len(u.Members) != 1 || u.Members[0].Down != "" {
			t.Errorf("got %+v, %v; want a healthy member, and %q unasked", u, err, want)
		}
	}
	if n := logins.Load(); n != 1 {
		t.Errorf("%d logins, want 1", n)
	}
}
