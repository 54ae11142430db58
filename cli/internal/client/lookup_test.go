package client

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/test/peerstest"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/meta/metatest"
	"github.com/zankv/zankv/cluster/placedriver"
)

// startDriver runs a placement driver of a cluster with data nodes at these addresses.
func startDriver(t *testing.T, nodes ...string) string {
	t.Helper()
	store := memmeta.New()
	for i, address := range nodes {
		n := metatest.Node(meta.NodeID(i + 1))
		n.BroadcastAddr = address
		if _, err := store.RegisterNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	store.Expire(registerGone(t, store))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().String()
	driver := placedriver.New(placedriver.Options{
		ClusterID: "test", Self: meta.Driver{ID: at}, Meta: store, Drivers: store.Drivers(), Listener: l, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- driver.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return at
}

// registerGone registers a node that lookups must leave out once it has expired.
func registerGone(t *testing.T, store *memmeta.Store) meta.NodeID {
	t.Helper()
	const id = 9
	if _, err := store.RegisterNode(t.Context(), metatest.Node(id)); err != nil {
		t.Fatal(err)
	}
	return id
}

func TestLookup(t *testing.T) {
	cluster := peerstest.New(t, 2, 1)
	at := startDriver(t, "10.1.0.1", "::1")
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	for lookup, want := range map[string][]string{
		at:                              {"10.1.0.1:12382", "[::1]:12382"},
		"127.0.0.1:1, " + at:            {"10.1.0.1:12382", "[::1]:12382"},
		at + "," + cluster.Addresses[0]: cluster.Addresses,
	} {
		if got, err := Lookup(t.Context(), lookup); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v, want %q", lookup, got, err, want)
		}
	}
	if _, err := Lookup(t.Context(), other.URL[len("http://"):]); failure.Of(err).Code != failure.Unavailable {
		t.Errorf("another server: %v", err)
	}
	for _, lookup := range []string{"", "10.1.0.1"} {
		if _, err := Lookup(t.Context(), lookup); failure.Of(err).Code != failure.Usage {
			t.Errorf("%q: %v", lookup, err)
		}
	}
}

func TestLookupNamespace(t *testing.T) {
	cluster := peerstest.New(t, 1, 2)
	nodes, top, err := LookupNamespace(t.Context(), cluster.Addresses[0], "default")
	if err != nil || len(nodes) != 1 || len(top.Partitions) != 2 {
		t.Errorf("%q, %v, %v", nodes, top, err)
	}
	_, _, err = LookupNamespace(t.Context(), cluster.Addresses[0], "nope")
	if f, ok := errors.AsType[*failure.Failure](err); !ok || f.Code != failure.NotFound || f.Action != "check --namespace" {
		t.Error(err)
	}
}
