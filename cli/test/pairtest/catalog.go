package pairtest

import (
	"log/slog"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
)

// WithNamespace creates a namespace of one partition, and returns the side with a client of it. password
// may be empty.
func (s *Side) WithNamespace(t testing.TB, name, password string) *Side {
	t.Helper()
	store, err := etcdmeta.Open(etcdmeta.Options{
		Endpoints: []string{s.etcd}, ClusterID: s.ID, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	ns := meta.DefaultNamespace()
	ns.Name, ns.Password, ns.Partitions, ns.Replicas = name, password, 1, 1
	if _, err := admin.CreateNamespace(t.Context(), store, admin.CreateOptions{Namespace: ns}); err != nil {
		t.Fatal(err)
	}
	if err := admin.WaitReady(t.Context(), store, name); err != nil {
		t.Fatal(err)
	}
	side, o := *s, *s.Client.Options()
	if o.Username = name; password != "" {
		o.Password = password
	}
	side.Client, side.cut.Partitions = redis.NewClient(&o), 1
	t.Cleanup(func() { side.Client.Close() })
	testkit.Await(t, "namespace "+name, func() error { return side.Client.DBSize(t.Context()).Err() })
	return &side
}
