package datanode

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// dashboard is the part of Grafana's format that names metrics.
type dashboard struct {
	Templating struct{ List []struct{ Query string } }
	Panels     []struct {
		Title   string
		Type    string
		Targets []struct{ Expr, LegendFormat string }
	}
}

// TestDashboard checks that each panel is valid and uses only metrics and labels that a node exports.
// The node has a follower, a finding, a changefeed, a sender and a peer.
func TestDashboard(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		text, err := os.ReadFile("../../deployments/dashboards/zankv.json")
		if err != nil {
			t.Fatal(err)
		}
		var d dashboard
		if err := json.Unmarshal(text, &d); err != nil {
			t.Fatal(err)
		}
		c := startCluster(t, 3, 1, 3, 0)
		n, follower := c.leading(0, nil)
		if _, err := c.admin(n).Create(t.Context(), spec("f")); err != nil {
			t.Fatal(err)
		}
		ask(t, n, "PING")
		f := c.far(n)
		f.adopt(0)
		if _, err := f.replay.Confirm(f.context(), &replaypb.ConfirmRequest{Namespace: "default", Peer: "dc-b", Time: f.clock}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.send(0, set("t:1", "x", time.Now().Add(time.Hour).UnixNano())); err == nil {
			t.Fatal("it was taken")
		}
		follower.end(t)
		eventuallyHas(t, "faults of the dashboard", func() string { return fmt.Sprintf("%q", d.faults(exported(t, n))) }, "[]")
	})
}

// faults lists what is wrong with the panels and variables, given the metrics with their labels.
func (d *dashboard) faults(metrics map[string][]string) (all []string) {
	metrics["zankv_wal_sync_seconds_sum"], metrics["zankv_wal_sync_seconds_count"] = nil, nil // of a histogram
	const latency = "zankv_namespace_command_duration_seconds"
	metrics[latency+"_bucket"] = append(slices.Clone(metrics[latency]), "le")
	for _, v := range d.Templating.List {
		if query, ok := strings.CutPrefix(v.Query, "label_values("); ok {
			metric, label, _ := strings.Cut(strings.TrimSuffix(query, ")"), ", ")
			if _, err := checkExpr("max by ("+label+") ("+metric+")", metrics); err != nil {
				all = append(all, fmt.Sprintf("variable %s: %v", v.Query, err))
			}
		}
	}
	for _, p := range d.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			all = append(all, p.Title+" shows nothing")
		}
		for _, target := range p.Targets {
			kept, err := checkExpr(strings.ReplaceAll(target.Expr, "$__rate_interval", "5m"), metrics)
			if err != nil {
				all = append(all, fmt.Sprintf("%s: %v", p.Title, err))
				continue
			}
			for _, part := range strings.Split(target.LegendFormat, "{{")[1:] {
				if label, _, _ := strings.Cut(part, "}}"); !slices.Contains(kept, label) {
					all = append(all, fmt.Sprintf("%s: the legend names %s, and the expression has %v", p.Title, label, kept))
				}
			}
		}
	}
	return all
}
