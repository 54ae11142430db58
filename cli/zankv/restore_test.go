package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/etcdmeta"
	"github.com/zankv/zankv/cluster/meta/etcdserver"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// metadata starts etcd, and returns a store of cluster dc-a in it and etcd's address.
func metadata(t *testing.T) (*etcdmeta.Store, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	etcd, err := etcdserver.Start(ctx, etcdserver.Options{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(etcd.Close)
	store, err := etcdmeta.Open(etcdmeta.Options{Endpoints: []string{etcd.Endpoint()}, ClusterID: "dc-a"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store, etcd.Endpoint()
}

// run runs zankv with args and returns its output.
func run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	a := app()
	a.Writer = &out
	err := a.RunContext(t.Context(), append([]string{"zankv"}, args...))
	return out.String(), err
}

// lostOrders is the HTTP API of a node that has data of the lost namespace orders.
func lostOrders(t *testing.T, store *etcdmeta.Store, id meta.NodeID) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /namespaces/lost", func(w http.ResponseWriter, _ *http.Request) {
		// The namespace stale has its only replica on another node.
		moved := meta.Placement{Nodes: []meta.NodeID{id + 1}, RaftIDs: map[meta.NodeID]uint64{id + 1: 2}, MaxRaftID: 2}
		_ = json.NewEncoder(w).Encode([]map[string]any{
			{"namespace": "orders", "partitions": []string{"orders-0"}, "restorable": true},
			{"namespace": "stale", "partitions": []string{"stale-0"}, "restorable": true, "placements": []meta.Placement{moved}},
		})
	})
	mux.HandleFunc("POST /namespaces/lost/stale", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusConflict)
		_, _ = io.Copy(w, r.Body)
	})
	mux.HandleFunc("POST /namespaces/lost/orders", func(w http.ResponseWriter, r *http.Request) {
		ns, placements := metatest.Namespace("orders", 1, 1)
		if _, err := store.CreateNamespace(r.Context(), ns, placements); err != nil {
			t.Error(err)
		}
		if err := store.SetLeader(r.Context(), meta.Leader{Partition: placements[0].Partition, Node: id, Term: 2}); err != nil {
			t.Error(err)
		}
	})
	return mux
}

func TestNamespaceRestore(t *testing.T) {
	store, endpoint := metadata(t)
	id, err := store.AllocateNodeID(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	api := httptest.NewServer(lostOrders(t, store, id))
	defer api.Close()
	at, _ := url.Parse(api.URL)
	node := metatest.Node(id)
	node.HTTPPort, _ = strconv.Atoi(at.Port())
	flags := []string{"namespace", "restore", "--etcd", endpoint, "--cluster-id", "dc-a"}
	if _, err := run(t, flags...); err == nil || !strings.Contains(err.Error(), "no data node") {
		t.Errorf("without nodes: %v", err)
	}
	if _, err := store.RegisterNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	out, err := run(t, flags...)
	if err != nil || !strings.Contains(out, "namespace orders: node "+strconv.Itoa(int(id))+" (127.0.0.1) holds orders-0; can be restored") {
		t.Errorf("list: %q, %v", out, err)
	}
	if _, err := run(t, append(flags, "--name", "none")...); err == nil || !strings.Contains(err.Error(), "none can't be restored") {
		t.Errorf("a namespace that nobody lost: %v", err)
	}
	if _, err := run(t, append(flags, "--name", "stale")...); err == nil || !strings.Contains(err.Error(), "use --force") {
		t.Errorf("a namespace whose node is missing: %v", err)
	}
	if _, err := run(t, append(flags, "--name", "stale", "--force")...); err == nil || !strings.Contains(err.Error(), `"MaxRaftID":2`) {
		t.Errorf("with --force: %v, want the node's echo of the placements", err)
	}
	if out, err := run(t, append(flags, "--name", "orders")...); err != nil || out != "namespace orders: restored, ready\n" {
		t.Errorf("restore: %q, %v", out, err)
	}
}

// Commands log in to etcd. If etcd refuses the login, they fail at once.
func TestEtcdFlags(t *testing.T) {
	_, endpoint := metadata(t)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("open sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	set := []string{"namespace", "set", "--cluster-id", "dc-a", "--name", "orders", "--conflict-policy", "element"}
	for _, c := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--etcd", endpoint, "--etcd-user", "zankv", "--etcd-password-file", password}, "not found"}, // etcd without users accepts any
		{[]string{"--etcd", endpoint, "--etcd-user", "zankv"}, meta.PasswordEnv},
		{[]string{"--etcd", endpoint, "--etcd-ca-file", password}, "https://"},
		{[]string{"--etcd", "https://" + endpoint, "--etcd-ca-file", password}, "holds no certificate"},
		{[]string{"--etcd", "https://" + endpoint}, "TLS"},
	} {
		if _, err := run(t, append(set, c.flags...)...); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%v: got %v, want %q", c.flags, err, c.want)
		}
	}
}

func TestEtcdMembers(t *testing.T) {
	_, endpoint := metadata(t)
	file := filepath.Join(t.TempDir(), "node.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"cluster_id":"a","etcd_cluster_addresses":%q}`, endpoint), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := run(t, "etcd", "members", "--config", file); err != nil || !strings.Contains(out, "healthy") {
		t.Errorf("%v: %s", err, out)
	}
	if _, err := run(t, "etcd", "replace", "--config", file, "local"); err == nil || !strings.Contains(err.Error(), "works") {
		t.Errorf("replace a member that works: %v", err)
	}
}

func TestLocalRefusesWrongFlags(t *testing.T) {
	for _, flag := range []string{"--tombstone-ttl=-1s", "--max-clock-offset=-1s", "--redis-port=70000", "--replicas=0"} {
		name, _, _ := strings.Cut(flag, "=")
		if _, err := run(t, "local", "--data-dir", t.TempDir(), flag); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", flag, err)
		}
	}
}
