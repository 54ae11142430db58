package placedriver

import (
	"net/http"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// register registers a node again, as a release does that knows events up to a format.
func (w *world) register(id meta.NodeID, format int) {
	w.t.Helper()
	n := w.store.View().Nodes[id].Node
	n.EventFormat = format
	session, err := w.store.RegisterNode(w.t.Context(), n)
	if err != nil {
		w.t.Fatal(err)
	}
	w.session[id] = session
}

// TestFormats upgrades three nodes to a release that knows the second format of events. The cluster
// switches to it only when the last one knows it, and never goes back.
func TestFormats(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/upgrade/begin", address)
		format := func() int { return store.View().Namespaces["default"].EventFormat }
		raise := func(want int, says string) {
			t.Helper()
			var answer map[string]any
			if status := w.call("POST", address, "/cluster/upgrade/formats", &answer); status != want || says != "" && !strings.Contains(answer["message"].(string), says) {
				t.Errorf("status %d, %v; want %d, %s", status, answer, want, says)
			}
		}
		raise(http.StatusOK, "")
		w.register(1, 2)
		w.register(2, 2)
		raise(http.StatusConflict, "upgrade node 3")
		if format() != 0 {
			t.Errorf("events are written in format %d while node 3 can't read it", format())
		}
		w.register(3, 2)
		raise(http.StatusOK, "")
		if format() != 2 {
			t.Errorf("events are written in format %d", format())
		}
		if _, err := store.Update(t.Context(), "default", func(ns *meta.Namespace) error { ns.EventFormat = 1; return nil }); err == nil {
			t.Error("a namespace goes back to an earlier format")
		}
	})
}
