package app

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// TestWaitWithALaggingDriver names a driver that hasn't seen the change yet, and whose old state looks
// like the end of the wait. The elected driver reports that end only at the second question.
func TestWaitWithALaggingDriver(t *testing.T) {
	const (
		healthy = `{"name":"a","partition_num":1,"replicator":1,"well":1}`
		unled   = `{"name":"a","partition_num":1,"replicator":1}`
		deleted = `{"name":"a","partition_num":1,"replicator":1,"well":1,"deleted":true}`
	)
	for _, c := range []struct{ line, before, during, after string }{
		{"delete a --yes a --grace 0", healthy, deleted, ""},
		{"create a --replicas 1", deleted, unled, healthy},
		{"undelete a", deleted, unled, healthy},
	} {
		var looks atomic.Int32
		elected := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			state := c.during
			if r.URL.Path == "/cluster/health" && looks.Add(1) > 1 {
				state = c.after
			}
			fmt.Fprintf(w, `{"namespaces":[%s]}`, state)
		}))
		t.Cleanup(elected.Close)
		lagging := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"namespaces":[%s],"pdleader":{"ID":%q}}`, c.before, elected.Listener.Addr())
		}))
		t.Cleanup(lagging.Close)
		line := fmt.Sprintf("placedriver ctl namespace %s --wait --driver %s", c.line, lagging.Listener.Addr())
		if code, _, stderr := run(t, line); code != 0 || looks.Load() != 2 {
			t.Errorf("%s: exit %d after %d questions to the elected driver, want 2\n%s", c.line, code, looks.Load(), stderr)
		}
	}
}
