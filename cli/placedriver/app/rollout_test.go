package app

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/internal/rollout"
	"github.com/zankv/zankv/cluster/placedriver"
)

// kubernetes serves three outdated pods that are ready. `make containers` has a real API server.
func kubernetes(t *testing.T, evict http.HandlerFunc) *rollout.API {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /apis/apps/v1/namespaces/db/statefulsets/node", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"spec": {"replicas": 3}, "status": {"readyReplicas": 3, "updateRevision": "new"}}`)
	})
	mux.HandleFunc("GET /api/v1/namespaces/db/pods/{pod}", func(w http.ResponseWriter, req *http.Request) {
		fmt.Fprintf(w, `{"metadata": {"name": %q}, "status": {"conditions": [{"type": "Ready", "status": "True"}],
			"containerStatuses": [{"state": {"running": {}}}]}}`, req.PathValue("pod"))
	})
	mux.HandleFunc("POST /api/v1/namespaces/db/pods/{pod}/eviction", evict)
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	for name, content := range map[string][]byte{
		"namespace": []byte("db"), "token": []byte("t"),
		"ca.crt": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
	} {
		if err := os.WriteFile(filepath.Join(account, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	api, err := rollout.Connect(account)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// firstRound ends a rollout when it prints.
type firstRound struct {
	strings.Builder
	end context.CancelFunc
}

func (r *firstRound) Write(b []byte) (int, error) {
	r.end()
	return r.Builder.Write(b)
}

func TestRolloutEvictsOnlyWhatIsSafeToStop(t *testing.T) {
	driver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var answer any = placedriver.Health{Nodes: []placedriver.NodeHealth{
			{ID: 10, Address: "node-0.db:12380", Live: true}, {ID: 11, Address: "node-1.db:12380", Live: true},
		}}
		if node := req.FormValue("node"); node != "" {
			w.WriteHeader(http.StatusConflict)
			answer = placedriver.StopCheck{Unsafe: []placedriver.Unsafe{{Why: "a disk is full", Lasting: node == "10"}}}
		}
		_ = json.NewEncoder(w).Encode(answer)
	}))
	defer driver.Close()
	evicted := make(chan string, 3)
	api := kubernetes(t, func(_ http.ResponseWriter, req *http.Request) { evicted <- req.PathValue("pod") })
	d := newDrivers([]string{driver.Listener.Addr().String()})
	ctx, end := context.WithCancel(t.Context())
	out := &firstRound{end: end}
	_ = rollout.Run(ctx, api, out, rollout.Set{Name: "node", Obstacle: d.podObstacle})
	lines := strings.Split(out.String(), "\n")
	if len(evicted) != 1 || <-evicted != "node-0" || !strings.Contains(lines[0], "no live data node") ||
		!strings.HasSuffix(lines[1], "a disk is full") || !slices.Contains(lines, "node-0 is stopping") {
		t.Errorf("it prints %q", lines)
	}
	if err := d.podObstacle(t.Context(), "node-2", false); err != nil {
		t.Errorf("a pod that isn't ready, and that no driver knows: %v", err)
	}
}

func TestRolloutShowsARefusedAccount(t *testing.T) {
	api := kubernetes(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"message": "cannot create pods/eviction"}`, http.StatusForbidden)
	})
	ctx, end := context.WithCancel(t.Context())
	err := rollout.Run(ctx, api, &firstRound{end: end}, rollout.Set{Name: "node"})
	if err == nil || !strings.HasSuffix(err.Error(), "403 Forbidden: cannot create pods/eviction") {
		t.Errorf("got %v", err)
	}
}
