package placedriver

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// TestDrain empties the node that leads all partitions, and lets it keep its empty state.
func TestDrain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 3, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/node/remove?remove_node=1", address)
		w.await(2, 3, 4)
		var h Health
		if w.call("GET", address, "/cluster/health", &h); len(h.Nodes) != 4 || h.Nodes[0].State != "empty" || h.Nodes[0].Replicas != 0 {
			t.Errorf("nodes are %+v", h.Nodes)
		}
	})
}

// TestCutOff deposes the leading driver at each change of a raft group: just before the change or
// just after it, before the driver gets the answer. The next driver must finish the work.
func TestCutOff(t *testing.T) {
	for cut := 1; ; cut++ {
		done := false
		t.Run(fmt.Sprint("at change ", cut), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				w, store := newMemWorld(t, 4, 2, 3)
				w.cut = cut
				a, _ := w.drive(store.Drivers(), store, nil)
				b, _ := w.drive(store.Drivers(), store, nil)
				w.command("POST", "/cluster/node/remove?remove_node=1&by=4", a, b)
				w.await(2, 3, 4)
				w.mu.Lock()
				defer w.mu.Unlock()
				done = w.changes < cut
			})
		})
		if done || t.Failed() {
			if cut < 8 {
				t.Errorf("only %d changes were cut", cut-1)
			}
			return
		}
	}
}

// TestReplicaCounts raises and lowers the number of replicas of a live namespace.
func TestReplicaCounts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 5, 2, 1)
		address, _ := w.drive(store.Drivers(), store, nil)
		for _, replicas := range []int{5, 1, 3} {
			w.command("POST", fmt.Sprintf("/cluster/namespace/meta/update?namespace=default&replicator=%d", replicas), address)
			metatest.Until(t, store, "the wanted replicas", func(v *meta.View) bool {
				for i := range v.Namespaces["default"].Partitions {
					if p := &v.Namespaces["default"].Partitions[i].Placement; len(p.Nodes) != replicas || len(p.Learners)+len(p.Removings) > 0 {
						return false
					}
				}
				return true
			})
		}
	})
}

// TestSuccession checks that a new leader continues the recorded step instead of beginning another.
func TestSuccession(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 1, 3)
		w.slow = true
		a, _ := w.drive(store.Drivers(), store, nil)
		synctest.Wait() // a is elected
		b, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/node/remove?remove_node=1", a, b)
		copying := func() (s ShownStep) {
			testkit.Eventually(t, "a step that copies", func() bool {
				for _, address := range []string{a, b} {
					var answer struct{ Steps []ShownStep }
					w.call("GET", address, "/cluster/steps", &answer)
					if len(answer.Steps) == 1 && answer.Steps[0].Doing == "node 4 copies the data" {
						s = answer.Steps[0]
						return true
					}
				}
				return false
			})
			return s
		}
		before := copying()
		store.Drivers().Expire(w.drivers[0].opts.Self.ID)
		synctest.Wait() // a no longer shows the step
		if after := copying(); !after.Began.Equal(before.Began) {
			t.Errorf("a step of %s became one of %s", before.Began, after.Began)
		}
	})
}

// TestDeadNode rebuilds the replicas of a dead node elsewhere after the grace time. When the node
// comes back, it is told to delete what it has.
func TestDeadNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 3, 3)
		address, _ := w.drive(store.Drivers(), store, func(o *Options) { o.Grace = time.Millisecond })
		w.command("POST", "/cluster/balance?enable=false", address)
		w.kill(1)
		w.await(2, 3, 4)
		if p := store.View().Partition(meta.PartitionID{Namespace: "default"}).Placement; p.Removings[1].RaftID != 1 {
			t.Errorf("placement %+v, want an order for node 1", p)
		}
		w.silence(0)
		w.addNode(1, 1)
		metatest.Until(t, store, "no order to delete", func(v *meta.View) bool {
			return len(v.Partition(meta.PartitionID{Namespace: "default"}).Placement.Removings) == 0
		})
	})
}

// TestLostDisk gives a node that comes back with an empty disk its replicas back at once. It has a
// new id and the old address.
func TestLostDisk(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 3, 3)
		w.drive(store.Drivers(), store, nil)
		w.kill(1)
		w.addNode(9, 1)
		testkit.Within(t, 5*time.Second, "the return of the replicas", func() { w.await(2, 3, 9) })
	})
}

// TestHalfAway moves nothing while half of the nodes are away, until the operator says that they
// are gone for good.
func TestHalfAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 6, 2, 3)
		address, _ := w.drive(store.Drivers(), store, func(o *Options) { o.Grace = time.Millisecond })
		var h Health
		testkit.Eventually(t, "six stable nodes", func() bool {
			w.call("GET", address, "/cluster/health", &h)
			return h.Settings.StableNodes == 6
		})
		synctest.Wait() // no survey falls between the deaths
		w.kill(5)
		w.kill(6)
		w.kill(1)
		testkit.Eventually(t, "a finding", func() bool {
			w.call("GET", address, "/cluster/health", &h)
			return len(h.Findings) > 0
		})
		if f := h.Findings[0]; !strings.Contains(f.Text, "half of the nodes") || !strings.Contains(f.Action, "ctl node stable") {
			t.Errorf("finding %+v", f)
		}
		if changes := w.progressed(1); changes != 0 {
			t.Errorf("%d changes", changes)
		}
		w.command("POST", "/stable/nodenum?number=4", address)
		w.await(2, 3, 4)
	})
}

// TestRebuild replaces one replica at an operator's request.
func TestRebuild(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 2, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("DELETE", "/cluster/partition/remove_node?namespace=default&partition=1&node=2:127.0.0.1::12381:12380:datanode", address)
		metatest.Until(t, store, "the rebuilt replica", func(v *meta.View) bool {
			p := &v.Partition(meta.PartitionID{Namespace: "default", Number: 1}).Placement
			return len(p.Nodes) == 3 && len(p.Removings)+len(p.Learners) == 0 && p.RaftIDs[2] != 2
		})
		if p := store.View().Partition(meta.PartitionID{Namespace: "default"}).Placement; p.MaxRaftID != 3 {
			t.Errorf("partition 0 changed, too: %+v", p)
		}
	})
}
