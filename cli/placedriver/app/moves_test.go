package app

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/placedriver"
)

// limit bounds the wait for anything that has to happen on a busy machine.
const limit = 3 * time.Minute

// onLog calls a function when a message contains a text.
type onLog struct {
	slog.Handler
	text string
	call func()
}

func (h *onLog) Enabled(context.Context, slog.Level) bool { return true }
func (h *onLog) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h *onLog) WithGroup(string) slog.Handler            { return h }

func (h *onLog) Handle(_ context.Context, r slog.Record) error {
	if h.text != "" && strings.Contains(r.Message, h.text) {
		h.call()
	}
	return nil
}

// withEmptyDisks connects a driver to the nodes through a proxy that reports their disks as empty. A driver
// moves no replica to a nearly full disk, which this machine may have.
func withEmptyDisks(t *testing.T) direct.Dial {
	disk, nodes := regexp.MustCompile(`"disk": \{[^}]*\}`), new(http.Transport)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: nodes, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host },
		ModifyResponse: func(r *http.Response) error {
			defer r.Body.Close()
			body, err := io.ReadAll(r.Body)
			body = disk.ReplaceAll(body, []byte(`"disk": {"free": 100000000000, "size": 100000000000}`))
			r.Body = io.NopCloser(bytes.NewReader(body))
			r.Header.Del("Content-Length")
			return err
		},
	})
	t.Cleanup(nodes.CloseIdleConnections)
	t.Cleanup(proxy.Close)
	return func(ctx context.Context, _ string) (net.Conn, error) {
		return direct.TCP(ctx, proxy.Listener.Addr().String())
	}
}

// startDriver runs a placement driver beside a local cluster. When it logs the text, it loses etcd
// for good, as if it had been killed, and counts that.
func startDriver(t *testing.T, c *local.Cluster, dieAt string, deaths *atomic.Int32) (address string, stop func()) {
	t.Helper()
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: []string{c.EtcdEndpoint()}, ClusterID: "test", LeaseTTL: 3 * time.Second, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address = l.Addr().String()
	driver := placedriver.New(placedriver.Options{
		ClusterID: "test", Self: meta.Driver{ID: address, BroadcastAddr: "127.0.0.1", HTTPPort: l.Addr().(*net.TCPAddr).Port}, Meta: store, Drivers: store.Drivers(),
		Dial:     withEmptyDisks(t),
		Listener: l, Interval: time.Second, Logger: slog.New(&onLog{text: dieAt, call: sync.OnceFunc(func() { deaths.Add(1); _ = store.Close() })}),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- driver.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		_ = store.Close() // it may be closed already
	})
	t.Cleanup(stop)
	return address, stop
}

// writer writes one key after the other until stop is called, which returns the acknowledged ones.
func writer(client *redis.Client) (stop func() int) {
	ctx, cancel := context.WithCancel(context.Background())
	written := make(chan int)
	go func() {
		n := 0
		for ctx.Err() == nil {
			if client.Set(ctx, fmt.Sprint("key", n), n, 0).Err() == nil {
				n++
			}
		}
		written <- n
	}()
	return func() int { cancel(); return <-written }
}

// TestKilledInTheMiddle empties a real data node while clients write, and kills the leading
// placement driver at each kind of action. Another driver must finish the work, and no acknowledged
// write may be lost.
func TestKilledInTheMiddle(t *testing.T) {
	c := startLocalWithout(t, 4)
	client := redis.NewClient(&redis.Options{Addr: c.Addresses()[0].Namespace})
	defer client.Close()
	stop := writer(client)
	var deaths atomic.Int32
	for i, stage := range []string{"gets a replica", "copies the data", "gets a vote", "becomes the leader", "is removed"} {
		before := deaths.Load()
		victim, stopVictim := startDriver(t, c, stage, &deaths)
		t.Setenv("ZANKV_DRIVERS", victim)
		node := nodeOf(t, victim, i%4)
		// The victim may die early, at an action of its own such as giving a leadership back.
		unlessDead := func(line string) {
			if code, _, stderr := run(t, line); code != 0 && deaths.Load() == before {
				t.Fatalf("%s: %s", stage, stderr)
			}
		}
		unlessDead("placedriver ctl balance off") // the victim leads
		heir, stopHeir := startDriver(t, c, "", &deaths)
		t.Setenv("ZANKV_DRIVERS", victim+","+heir)
		unlessDead("placedriver ctl node remove " + node)
		t.Setenv("ZANKV_DRIVERS", heir)
		if code, stdout, stderr := run(t, "placedriver ctl node remove --wait "+node); code != 0 || !strings.Contains(stdout, "is empty") {
			t.Fatalf("%s: exit %d: %s%s", stage, code, stdout, stderr)
		}
		if code, _, stderr := run(t, "placedriver ctl node keep "+node); code != 0 {
			t.Fatalf("%s: %s", stage, stderr)
		}
		stopVictim()
		stopHeir()
	}
	written := stop()
	for n := range written {
		if got, err := client.Get(t.Context(), fmt.Sprint("key", n)).Int(); err != nil || got != n {
			t.Fatalf("key %d of %d: %d, %v", n, written, got, err)
		}
	}
	// A node that leads nothing needs no new leader, and a small copy may be done at once.
	if written == 0 || deaths.Load() < 3 {
		t.Errorf("%d keys were written, %d drivers died", written, deaths.Load())
	}
}

// nodeOf returns the id of a data node, as soon as the driver knows it.
func nodeOf(t *testing.T, driver string, i int) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	d := newDrivers([]string{driver})
	for ctx.Err() == nil {
		if h, err := health(ctx, d); err == nil && len(h.Nodes) == 4 {
			if free := h.Nodes[i].Free; free != h.Nodes[i].Disk {
				t.Fatalf("the driver sees this machine's disk, with %d bytes free", free)
			}
			return fmt.Sprint(h.Nodes[i].ID)
		}
	}
	t.Fatal("the driver doesn't know the nodes")
	return ""
}
