package health

import (
	"strings"
	"testing"
)

func TestPortsOutOfReach(t *testing.T) {
	ports := []Port{{Node: 2, Protocol: "gRPC", Address: "kv2:12382"}}
	refusing := map[string][]Port{"default": ports}
	for want, reach := range map[string]Reach{
		"port-blocked w 2":                                 {Blocked: [][]Port{ports}},
		"leader-unreachable c default 1":                   {Refusing: refusing},
		"leader-unreachable c default 1, port-blocked w 2": {Refusing: refusing, Blocked: [][]Port{ports}, StepsAside: true},
	} {
		var w Watch
		p := picture(0)
		p.Reach = reach
		r := w.Judge(p)
		if found(r) != want || r.Healthy() || r.Ready == reach.StepsAside || !r.Ready && r.Why() == "" {
			t.Errorf("got %+v, want %s", r, want)
		}
		for _, f := range r.Findings {
			if !strings.HasPrefix(f.Reason, "node 1 ") || !strings.Contains(f.Reason, "gRPC port of node 2 (kv2:12382)") {
				t.Errorf("%s doesn't name both nodes and the port: %s", f.Code, f.Reason)
			}
		}
	}
}
