package placedriver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
)

// The tests of this file keep the real clock, because etcd and its clients use sockets. They wait for
// states and assert no duration.

func startEtcd(t *testing.T, o etcdserver.Options) *etcdserver.Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	s, err := etcdserver.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func openStore(t *testing.T, endpoint, cluster string) *etcdmeta.Store {
	t.Helper()
	s, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: []string{endpoint}, ClusterID: cluster, LeaseTTL: 2 * time.Second, RequestTimeout: testkit.Patience,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // it may be closed already
	return s
}

// TestKill cuts the leading driver off from etcd for good, at each change of a raft group: before
// the change or after it. The other driver must finish the work when the lease has ended.
//
//zankv:test system
func TestKill(t *testing.T) {
	etcd := startEtcd(t, etcdserver.Options{DataDir: t.TempDir()})
	for cut := 1; cut <= 9; cut++ {
		t.Run(fmt.Sprint("at change ", cut), func(t *testing.T) {
			t.Parallel()
			cluster := fmt.Sprint("cluster", cut)
			w := newWorld(t, openStore(t, etcd.Endpoint(), cluster), nil, 4, 2, 3)
			var addresses []string
			stores := map[string]*etcdmeta.Store{}
			for range 2 {
				s := openStore(t, etcd.Endpoint(), cluster)
				address, _ := w.drive(s.Drivers(), s, nil)
				addresses, stores[address] = append(addresses, address), s
			}
			w.mu.Lock()
			w.cut = cut
			w.depose = func() {
				for _, d := range w.drivers {
					if d.leading.Load() != nil {
						_ = stores[d.opts.Self.ID].Close()
					}
				}
			}
			w.mu.Unlock()
			w.command("POST", "/cluster/node/remove?remove_node=1&by=4", addresses...)
			w.await(2, 3, 4)
		})
	}
}

// TestEtcdAway stops etcd. The drivers go on answering questions from what they know, refuse
// changes, and lead again when etcd is back.
//
//zankv:test system
func TestEtcdAway(t *testing.T) {
	port, err := freeport.Range(1)
	if err != nil {
		t.Fatal(err)
	}
	o := etcdserver.Options{DataDir: t.TempDir(), ClientPort: port}
	etcd := startEtcd(t, o)
	s := openStore(t, etcd.Endpoint(), "test")
	w := newWorld(t, s, nil, 4, 2, 3)
	address, _ := w.drive(s.Drivers(), s, nil)
	w.command("POST", "/cluster/upgrade/begin", address)
	etcd.Close()
	testkit.Eventually(t, "the end of the office", func() bool {
		return w.call("POST", address, "/cluster/upgrade/done", nil) == http.StatusBadRequest && w.drivers[0].leading.Load() == nil
	})
	for _, path := range []string{"/ping", "/namespaces", "/datanodes", "/listpd", "/query/default", "/cluster/stats", "/cluster/steps", "/cluster/health"} {
		if status := w.call("GET", address, path, nil); status != http.StatusOK {
			t.Errorf("%s: status %d", path, status)
		}
	}
	startEtcd(t, o)
	w.command("POST", "/cluster/upgrade/done", address)
	w.command("POST", "/cluster/node/remove?remove_node=3", address)
	w.await(1, 2, 4)
}
