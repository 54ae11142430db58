package placedriver

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

var only = meta.PartitionID{Namespace: "default"}

// rejoins lets a node report that its replica of default-0 rejoins. 0 ends that.
func (w *world) rejoins(node meta.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findings = map[meta.NodeID][]health.Finding{
		node: {{Code: health.LostHistory, Node: uint64(node), Partition: only.String(), Reason: "it rejoins"}},
	}
}

func (w *world) voters() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.groups[only].voters)
}

// elected starts a driver that plans once an hour, and returns it after its first plan.
func (w *world) elected(drivers meta.Drivers) *leader {
	w.drive(drivers, w.store, func(o *Options) { o.Interval = time.Hour })
	d := w.drivers[0]
	testkit.Eventually(w.t, "a survey", func() bool {
		return d.leading.Load() != nil && d.survey.last.Load().groups != nil
	})
	return d.leading.Load()
}

// TestCountIsCheckedBeforeARemoval carries out steps that were planned when fewer replicas were wanted,
// or with a picture that lacked one.
func TestCountIsCheckedBeforeARemoval(t *testing.T) {
	for _, step := range []placement.Step{
		{Kind: placement.Remove, Cause: placement.Count, Partition: only, From: 4, Leader: 1, Keep: 3},
		{Kind: placement.Move, Cause: placement.Drain, Partition: only, From: 3, To: 4, Leader: 1, Keep: 3},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			w, store := newMemWorld(t, 4, 1, 4)
			l := w.elected(store.Drivers())
			a, err := l.advance(t.Context(), &running{stepRecord: stepRecord{Step: step}})
			if err != nil || a.kind != finish || w.voters() != 4 {
				t.Errorf("%s: %s, %v; %d voters are left", step.Kind, a, err, w.voters())
			}
		})
	}
}

// TestGoodReplicaStays moves a replica while another one rejoins, which its leader can't see. The old
// replica stays until three good ones are left, and the step doesn't wait for that for ever.
func TestGoodReplicaStays(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 1, 3)
		w.rejoins(3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/node/remove?remove_node=2", address)
		testkit.Eventually(t, "the end of the move", func() bool {
			return !store.View().Partition(only).Placement.Has(2) ||
				store.View().Partition(only).Placement.Has(4) && len(w.drivers[0].leading.Load().steps()) == 0
		})
		if w.progressed(1); w.voters() != 4 {
			t.Fatalf("%d voters are left, of which one rejoins", w.voters())
		}
		w.rejoins(0)
		w.await(1, 3, 4)
	})
}

// TestIdleFollower checks what counts as caught up while raft probes a follower.
func TestIdleFollower(t *testing.T) {
	for f, want := range map[nodeapi.Follower]bool{
		{Match: 9, State: "StateProbe", Active: true}:    true,
		{Match: 8, State: "StateProbe", Active: true}:    false,
		{Match: 9, State: "StateProbe"}:                  false,
		{Match: 9, State: "StateSnapshot", Active: true}: false,
	} {
		if g := (group{replica: 1, commit: 9, progress: map[uint64]nodeapi.Follower{2: f}}); g.near(2) != want {
			t.Errorf("%+v: near is %t", f, !want)
		}
	}
}

// TestUnfitHeir empties the leader's node while the next node refuses to lead.
func TestUnfitHeir(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 3, 3)
		w.unfit = 2
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/node/remove?remove_node=1", address)
		w.await(2, 3, 4)
		w.mu.Lock()
		defer w.mu.Unlock()
		for id, g := range w.groups {
			if g.node[g.leader] == 2 || store.View().Partition(id).Placement.Nodes[0] == 2 {
				t.Errorf("node 2 leads %s, or is to", id)
			}
		}
	})
}

// TestDiskComesBack starts a node without its disk, and later with it. Its replicas follow the id that
// runs, without the grace time.
func TestDiskComesBack(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		w.drive(store.Drivers(), store, func(o *Options) { o.Grace = 1000 * time.Hour })
		w.kill(1)
		w.addNode(9, 1)
		w.await(2, 3, 9)
		w.silence(0)
		w.kill(9)
		w.addNode(1, 1)
		w.await(1, 2, 3)
	})
}

// TestSafeToStop asks about node 1, which shares a partition with nodes 2 and 3.
func TestSafeToStop(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		fault    func(*world)
		want     string // why it isn't safe
	}{
		"healthy":         {3, func(*world) {}, ""},
		"itself silent":   {3, func(w *world) { w.silence(1) }, ""},
		"one of five":     {5, func(w *world) { w.kill(2) }, ""},
		"another is away": {3, func(w *world) { w.kill(2) }, "node 2 is down"},
		"another silent":  {3, func(w *world) { w.silence(2) }, "node 2 doesn't answer"},
		"another rejoins": {3, func(w *world) { w.rejoins(3) }, "it rejoins"},
		"one entry lacks": {3, func(w *world) { w.slow, w.groups[only].match[3] = true, committed-1 }, "1 entries behind"},
		"no leader":       {3, func(w *world) { w.silent[1] = true }, "no leader answers"},
		"two replicas":    {2, func(*world) {}, "its quorum is 2 of 2 replicas, and 1 healthy would be left"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			w, store := newMemWorld(t, 5, 1, c.replicas)
			address := w.elected(store.Drivers()).opts.Self.ID
			time.Sleep(time.Second) // the first plan ends, so the fault is newer than its survey
			c.fault(w)
			var got StopCheck
			status := w.call("GET", address, "/cluster/node/safe-to-stop?node=1", &got)
			named := slices.ContainsFunc(got.Unsafe, func(u Unsafe) bool {
				return u.Partition == "default-0" && strings.Contains(u.Why, c.want) && u.Lasting == (c.replicas < 3)
			})
			safe := c.want == ""
			if got.Safe != safe || named == safe || got.Checked != 1 ||
				status != map[bool]int{true: http.StatusOK, false: http.StatusConflict}[safe] {
				t.Errorf("%s: %d %+v", name, status, got)
			}
			if status := w.call("GET", address, "/cluster/node/safe-to-stop?node=77", nil); status != http.StatusNotFound {
				t.Errorf("%s: an unknown node gives %d", name, status)
			}
		})
	}
}
