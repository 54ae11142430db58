package app

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/placedriver"
)

// TestRecover runs the command against a driver whose partition has lost two of three replicas. Nothing
// is ordered without the partition's name, nor without --force as long as a quorum may come back.
func TestRecover(t *testing.T) {
	left := placedriver.Recovery{
		Partition: "default-0", Survivor: 2, Lost: []string{"entries that only node 1 has"}, Wait: []string{"node 1 went away 5s ago"},
		Replicas: []placedriver.RemainingPart{
			{Node: 1, Address: "10.0.0.1:12380", State: "away", Away: 5},
			{Node: 2, Address: "10.0.0.2:12380", State: "answers", Last: "2-1041", Time: time.Unix(1797811200, 0)},
		},
	}
	orders := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/cluster/raft/forcenew/default-0":
			http.NotFound(w, r)
		case r.Method == http.MethodPost:
			if orders++; r.FormValue("survivor") != "2" || r.FormValue("force") != "true" {
				t.Errorf("the order is %v", r.Form)
			}
			left.Leader = 2
			_, _ = w.Write([]byte(`{"partition":"default-0"}`))
		default:
			_ = json.NewEncoder(w).Encode(left)
		}
	}))
	defer s.Close()
	for _, step := range []struct {
		flags  string
		code   int
		orders int
		prints string
	}{
		{"", 6, 0, "may get its quorum back: node 1 went away 5s ago"},
		{"--force", 2, 0, "add --yes default-0"},
		{"--force --yes default-1", 2, 0, "want default-0: nothing was done"},
		{"--force --yes default-0", 0, 1, "default-0 is led by node 2"},
	} {
		code, out, errs := run(t, "placedriver ctl partition recover default-0 --driver "+s.Listener.Addr().String()+" "+step.flags)
		if code != step.code || orders != step.orders || !strings.Contains(out+errs, step.prints) {
			t.Errorf("%s: exit %d, %d orders, want %d, %d and %s\n%s%s", step.flags, code, orders, step.code, step.orders, step.prints, out, errs)
		}
		for _, want := range []string{"2-1041", "entries that only node 1 has"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s: %q is missing in\n%s", step.flags, want, out)
			}
		}
	}
}
