package placedriver

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// recreate deletes the namespace for good and creates one of the same name. The nodes don't notice: they
// go on reporting the old raft groups.
func (w *world) recreate(l *leader) {
	synctest.Wait()
	w.command("POST", "/cluster/namespace/delete?namespace=default&grace=0", l.opts.Self.ID)
	synctest.Wait() // the driver makes a survey, and then purges
	w.command("POST", "/cluster/namespace/create?namespace=default&partition_num=1&replicator=3", l.opts.Self.ID)
}

func TestRecreatedNamespaceInheritsNoReports(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		l := w.elected(store.Drivers())
		w.recreate(l)
		check := func(when string, led int) {
			t.Helper()
			var h Health
			w.call("GET", l.opts.Self.ID, "/cluster/health", &h)
			if ns := h.Namespaces[0]; ns.Led != led || ns.Well != led || ns.Bytes != 0 {
				t.Errorf("%s: %d led, %d well, %d bytes; want %d, %[5]d, 0", when, ns.Led, ns.Well, ns.Bytes, led)
			}
		}
		check("with the survey from before the purge", 0)

		part := *store.View().Partition(only)
		part.Leader = meta.Leader{Node: 2, Term: 1}
		if got := l.survey.last.Load().with(store.View()).leaderOf(&part); got != 2 {
			t.Errorf("node %d leads, want the announced node 2", got)
		}

		s := l.survey.fresh(t.Context())
		check("while the nodes report the old group", 0)
		if g := l.survey.find(t.Context(), &part, 1); g != nil {
			t.Errorf("a step finds the old group: %+v", g)
		}
		q := stopQuestion{situation: situation{survey: s}, replicas: l.survey.replicas(t.Context(), s)}
		if q.fault(&part.Placement, &group{term: 2, replica: 1}, 2) == "" {
			t.Error("safe-to-stop counts a replica of the old group")
		}

		for when, id := range map[string]uint64{
			"with the new group": store.View().Namespaces["default"].GroupID(0), "with nodes that tell no group id": 0,
		} {
			w.locked(func() { w.groups[only].id = id })
			l.survey.fresh(t.Context())
			check(when, 1)
		}
	})
}

func TestRecreatedNamespaceInheritsNoOrders(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		l := w.elected(store.Drivers())
		w.silence(1) // without a leader, the order to rebuild stays pending
		synctest.Wait()
		if err := l.change(func(s *settings) error {
			s.Held[only.String()], s.Rebuild[only.String()] = time.Now().Add(heldFor).UnixNano(), 2
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		w.recreate(l)
		if s := l.situation(nil).settings; len(s.Held)+len(s.Rebuild) > 0 {
			t.Errorf("held: %v, to rebuild: %v", s.Held, s.Rebuild)
		}
	})
}
