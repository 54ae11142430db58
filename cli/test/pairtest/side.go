package pairtest

import (
	"cmp"
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
)

// Namespace is the one that a cluster begins with.
const Namespace = virtual.Namespace

// Side is a cluster with its clients.
type Side struct {
	ID     string
	GRPC   string
	Client *redis.Client // bound to the namespace
	Peer   *client.Cluster
	Stop   func() // stops the cluster; further calls do nothing

	cut     store.Partitioning
	cluster *virtual.Cluster // nil after StartWith
}

// NewSide starts a cluster of one node. changes may alter it before that.
func NewSide(t testing.TB, id string, partitions int, changes ...func(*virtual.Cluster)) *Side {
	t.Helper()
	if start := worldOf(t).start; start != nil {
		if len(changes) > 0 {
			t.Fatal("pairtest: only a virtual cluster takes changes")
		}
		return connect(t, id, partitions, start(id, partitions))
	}
	c := &virtual.Cluster{ID: id, Host: worldOf(t).newSite(), Partitions: partitions, Unsynced: true}
	for _, change := range changes {
		change(c)
	}
	c.Start(t)
	s := connect(t, id, partitions, Running{GRPC: c.GRPC, Redis: c.Shared(), Stop: c.Stop})
	s.cluster = c
	return s
}

// Running describes a cluster that serves Namespace.
type Running struct {
	GRPC, Redis string // addresses of one node
	Stop        func()
}

// connect returns the Side of a cluster, which stops with the test at the latest.
func connect(t testing.TB, id string, partitions int, c Running) *Side {
	s := &Side{ID: id, GRPC: c.GRPC, Peer: client.Dial([]string{c.GRPC})}
	s.cut.Partitions = uint32(partitions)
	dial := direct.Network(Context(t))
	s.Client = redis.NewClient(&redis.Options{
		Addr: c.Redis, Username: Namespace, Password: "none", Protocol: 2, DisableIdentity: true,
		MaxRetries: -1, ReadTimeout: time.Minute,
		Dialer: func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
	})
	s.Stop = sync.OnceFunc(func() {
		s.Client.Close()
		s.Peer.Close()
		c.Stop()
	})
	t.Cleanup(s.Stop)
	return s
}

// SetClosed forbids or allows clients to write to the cluster.
func (s *Side) SetClosed(t testing.TB, closed bool) {
	t.Helper()
	if _, err := s.Peer.SetRole(Context(t), Namespace, closed); err != nil {
		t.Fatal(err)
	}
}

// WithNamespace creates a namespace of one partition in a virtual cluster, and returns the side with a client of
// it. password may be empty.
func (s *Side) WithNamespace(t testing.TB, name, password string) *Side {
	t.Helper()
	s.cluster.CreateNamespace(t, name, func(ns *meta.Namespace) { ns.Password, ns.Partitions = password, 1 })
	side, o := *s, *s.Client.Options()
	o.Username, o.Password = name, cmp.Or(password, o.Password)
	side.Client, side.cut.Partitions = redis.NewClient(&o), 1
	t.Cleanup(func() { side.Client.Close() })
	return &side
}
