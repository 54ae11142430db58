//zankv:test system
package app

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/placedriver"
)

// TestChangeWaitsForElection sends a change while the elected driver is dead. The change must take
// effect as soon as another one is elected. That happens after the first refusal.
func TestChangeWaitsForElection(t *testing.T) {
	store := memmeta.New()
	const dead = "127.0.0.1:1"
	if _, err := store.Drivers().Stand(meta.Driver{ID: dead}); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	driver := placedriver.New(placedriver.Options{
		Self: meta.Driver{ID: l.Addr().String()}, Meta: store, Drivers: store.Drivers(), Listener: l, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- driver.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: l.Addr().String()})
	elect := sync.OnceFunc(func() { store.Drivers().Expire(dead) })
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		forward.ServeHTTP(w, r)
		elect()
	}))
	defer front.Close()
	code, stdout, stderr := run(t, "placedriver ctl upgrade begin --driver "+front.Listener.Addr().String())
	if code != 0 || stdout != "upgrade mode is on: nothing moves by itself\n" {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
}
