package placedriver

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// learn waits until every partition has its learners on these nodes, in this order, in the
// metadata and in its raft group.
func (w *world) learn(nodes ...meta.NodeID) {
	w.t.Helper()
	testkit.Eventually(w.t, "the learners", func() bool {
		view := w.store.View()
		w.mu.Lock()
		defer w.mu.Unlock()
		for id, g := range w.groups {
			p := &view.Partition(id).Placement
			if !slices.Equal(p.Learners[meta.RoleLogSyncer], nodes) || len(g.learners) != len(nodes) || len(g.voters) != 3 {
				return false
			}
			for _, node := range nodes {
				if !slices.Contains(g.learners, p.RaftIDs[node]) {
					return false
				}
			}
		}
		return true
	})
}

// TestLearners gives every partition a learner on each node of the role, beside the work of an
// ordinary driver. The first live node is the active one.
func TestLearners(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 4, 3)
		address, _ := w.drive(store.Drivers(), store, func(o *Options) { o.LearnerRole = meta.RoleLogSyncer })
		w.addNodeOf("role_log_syncer_other", 7, 7)
		w.addNodeOf(meta.RoleLogSyncer, 8, 8)
		w.learn(8)
		w.addNodeOf(meta.RoleLogSyncer, 9, 9)
		w.learn(8, 9)
		w.kill(8)
		testkit.Eventually(t, "another active learner", func() bool {
			return store.View().Namespaces["default"].Partitions[3].Placement.Learners[meta.RoleLogSyncer][0] == 9
		})
		w.learn(9, 8)
		w.addNodeOf(meta.RoleLogSyncer, 10, 8) // the dead node with an empty disk
		w.learn(9, 10)
		for request, want := range map[string]int{
			"POST /cluster/balance?enable=true":                                http.StatusNotFound,
			"GET /cluster/stats":                                               http.StatusNotFound,
			"DELETE /namespace/rmlearner?namespace=default&partition=**&nid=9": http.StatusConflict,
			"DELETE /namespace/rmlearner?namespace=default&partition=4&nid=9":  http.StatusBadRequest,
			"DELETE /namespace/rmlearner?namespace=none&partition=0&nid=9":     http.StatusNotFound,
		} {
			method, path, _ := strings.Cut(request, " ")
			if got := w.call(method, address, path, nil); got != want {
				t.Errorf("%s: status %d, want %d", request, got, want)
			}
		}
		w.kill(10)
		w.command("DELETE", "/namespace/rmlearner?namespace=default&partition=**&nid=10", address)
		w.learn(9)
		w.command("POST", "/learner/stop", address)
		w.learn()
		var s learnerState
		if w.call("GET", address, "/learner/state", &s); s.Started || s.Left != 0 || s.Partitions != 4 || !slices.Equal(s.Nodes, []meta.NodeID{9}) {
			t.Errorf("the state is %+v", s)
		}
		w.command("POST", "/learner/start", address)
		w.learn(9)
	})
}

// TestLearnersLeaveByAnyDriver checks that an ordinary driver completes the removal of learners.
func TestLearnersLeaveByAnyDriver(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		_, stop := w.drive(store.Drivers(), store, func(o *Options) { o.LearnerRole = meta.RoleLogSyncer })
		w.addNodeOf(meta.RoleLogSyncer, 8, 8)
		w.learn(8)
		stop()
		for id := range w.groups {
			_, err := store.UpdatePlacement(t.Context(), id, func(p *meta.Placement) error {
				stopLearners(p, meta.RoleLogSyncer, []meta.NodeID{8}, time.Now().UnixNano())
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		address, _ := w.drive(store.Drivers(), store, nil)
		w.await(1, 2, 3)
		if status := w.call("POST", address, "/learner/start", nil); status != http.StatusNotFound {
			t.Errorf("an ordinary driver answers /learner/start with %d", status)
		}
	})
}
