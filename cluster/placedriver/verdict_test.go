package placedriver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// serveHealth answers a node's routes below /health. The caller holds the lock.
func (w *world) serveHealth(id meta.NodeID, rw http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		var m health.Message
		if err := json.NewDecoder(r.Body).Decode(&m); err == nil {
			w.told[id] = m.Findings
		}
		return
	}
	report := health.Report{Node: uint64(id), Status: "ok", Checks: 1}
	for _, f := range w.findings[id] {
		f.Severity, report.Status = health.Critical, string(health.Critical)
		report.Findings = append(report.Findings, f)
	}
	if id == w.older {
		report.Checks = 0
	}
	_ = json.NewEncoder(rw).Encode(report)
}

func codes(findings []health.Finding) string {
	var all []health.Code
	for _, f := range findings {
		all = append(all, f.Code)
	}
	return fmt.Sprint(slices.Compact(all))
}

// locked changes or reads the world.
func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

// shows waits until the driver's verdict, and what it has told node 1, have these codes.
func (w *world) shows(address, verdict, told string) (h Health) {
	w.t.Helper()
	testkit.Await(w.t, "the verdict "+verdict, func() (err error) {
		h = Health{}
		w.call("GET", address, "/cluster/health", &h)
		w.locked(func() {
			if codes(h.Verdict.Findings) != verdict || codes(w.told[1]) != told {
				err = fmt.Errorf("it is %+v, and node 1 was told %+v", h.Verdict, w.told[1])
			}
		})
		return err
	})
	return h
}

func TestVerdict(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		if h := w.shows(address, "[]", "[]"); !h.Stable || !h.Verdict.Healthy() {
			t.Errorf("all is well: %+v", h)
		}
		w.locked(func() { w.older = 3 })
		if h := w.shows(address, "[not-checked]", "[not-checked]"); !h.Stable || h.Verdict.Healthy() || len(h.Findings) != 1 {
			t.Errorf("a node of the last release: %+v", h)
		}
		w.locked(func() {
			w.older = 0
			w.findings = map[meta.NodeID][]health.Finding{
				1: {{Code: health.CommitStuck, Partition: "default-0", Node: 1, Reason: "r", Action: "a"}},
			}
		})
		h := w.shows(address, "[commit-stuck]", "[]")
		if p := h.Partitions; h.Stable || p[0].Well || p[0].Action != "a" || !p[1].Well {
			t.Errorf("a finding of a node: %+v", h)
		}
		w.locked(func() { w.findings = nil })
		w.silence(3)
		const silent = "[health-unreachable under-replicated]"
		if h := w.shows(address, silent, silent); h.Stable || h.Verdict.Healthy() {
			t.Errorf("a silent node: %+v", h)
		}
		w.kill(3)
		if h := w.shows(address, "[node-down under-replicated]", "[under-replicated]"); h.Stable || !h.Verdict.Healthy() {
			t.Errorf("a node is down: %+v", h)
		}
	})
}

// TestManyFindingsGoToOneNodeEach checks that the messages don't grow with nodes times partitions.
func TestManyFindingsGoToOneNodeEach(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const partitions = toEveryNode + 1
		w, store := newMemWorld(t, 3, partitions, 3)
		w.kill(3)
		w.drive(store.Drivers(), store, nil)
		testkit.Await(t, "each finding once", func() (err error) {
			w.locked(func() {
				if told := len(w.told[1]) + len(w.told[2]); told != partitions {
					err = fmt.Errorf("the nodes were told %d findings", told)
				}
			})
			return err
		})
	})
}
