package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/datanode/config"
	"github.com/zankv/zankv/cluster/meta"
)

// etcdGrace is the time in which an etcd that runs has usually answered.
const etcdGrace = time.Second

// awaitEtcd holds a new node back until etcd answers, because its id comes from there. The node can serve
// nothing without an id. So meanwhile only the HTTP port is open, and gives the reason.
func awaitEtcd(ctx context.Context, store meta.Watcher, conf *config.Config, gate secure.GateOptions) error {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	views := store.Watch(watching)
	select {
	case <-views:
		return ctx.Err()
	case <-time.After(etcdGrace):
	}
	addresses := strings.Join(conf.EtcdAddresses, ", ")
	gate.Logger.Warn("waiting for etcd: a new node needs an id from there", "etcd_cluster_addresses", addresses)
	gate.Modes = func() secure.Modes { return secure.Modes{}.Or(conf.FirstMode) }
	secured, err := secure.NewGate(gate)
	if err != nil {
		return err
	}
	// Anybody may ask /ping, so only the log has the addresses.
	server := &http.Server{
		Handler:           notReady("this new node waits for its id from etcd: check etcd_cluster_addresses"),
		ReadHeaderTimeout: 10 * time.Second, ErrorLog: slog.NewLogLogger(gate.Logger.Handler(), slog.LevelDebug),
	}
	l, err := listenOn(conf.Bind.Of("http_api_port"), conf.HTTPPort)
	if err != nil {
		return err
	}
	// Serve closes the listener. The node opens the same port next, so it has to wait for that.
	served := make(chan error)
	go func() { served <- server.Serve(secured.Listen(l, secure.HTTP)) }()
	<-views
	err = server.Close()
	<-served
	return errors.Join(ctx.Err(), err)
}

// notReady answers /ping as a node does that isn't ready, and refuses all else.
func notReady(reason string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ping" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = fmt.Fprintf(w, "not ready: %s\n", reason)
	}
}
