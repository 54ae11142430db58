package etcdmeta

import (
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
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

//zankv:test system
func TestMemberLosesItsDisk(t *testing.T) {
	t.Parallel()
	ports, err := freeport.Find(6)
	if err != nil {
		t.Fatal(err)
	}
	at := func(i int) url.URL {
		return url.URL{Scheme: "http", Host: net.JoinHostPort("127.0.0.1", fmt.Sprint(ports[i]))}
	}
	initial := fmt.Sprintf("e0=%s,e1=%s,e2=%s", new(at(3)), new(at(4)), new(at(5)))
	var members []*embed.Etcd
	for i := range 3 {
		members = append(members, startMember(t, fmt.Sprint("e", i), at(i), at(3+i), initial, "new"))
	}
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
	startMember(t, "e2", at(2), at(5), initial, "existing")
	awaitDown("")
}
