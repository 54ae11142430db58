package placedriver

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestMetrics checks the metrics of two drivers while nodes fail, and compares them with the manual.
func TestMetrics(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		first, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/balance?enable=false", first)
		second, _ := w.drive(store.Drivers(), store, nil)
		var page []byte
		shows := func(address string, lines ...string) {
			t.Helper()
			testkit.Await(t, "metrics", func() error {
				resp, err := w.client.Get("http://" + address + "/metrics")
				if err != nil {
					return err
				}
				defer resp.Body.Close()
				page, err = io.ReadAll(resp.Body)
				for _, line := range lines {
					if !strings.Contains(string(page), "\nzankv_placedriver_"+line+"\n") {
						return fmt.Errorf("no %s in %s", line, page)
					}
				}
				return err
			})
		}
		shows(first, "leader 1", "stable 1", "live_nodes 3", "stable_nodes 3", `node_leaders{node="1"} 2`,
			`node_replicas{node="2"} 2`, `partitions{namespace="default"} 2`, `steps{kind="hand_over"} 0`)
		w.kill(1)
		shows(second, "leader 0", "stable 0", "live_nodes 2", "stable_nodes 3", `nodes{state="away"} 1`,
			`partitions_without_leader{namespace="default"} 0`, `partitions_unhealthy{namespace="default"} 2`)
		w.silence(2)
		w.silence(3)
		shows(first, `nodes{state="silent"} 2`, `partitions_without_leader{namespace="default"} 2`)

		manual, err := os.ReadFile("../../deployments/manual/monitoring.md")
		if err != nil {
			t.Fatal(err)
		}
		names := func(text []byte) []string {
			all := regexp.MustCompile(`zankv_placedriver_[a-z_]+`).FindAllString(string(text), -1)
			slices.Sort(all)
			return slices.Compact(all)
		}
		if !slices.Equal(names(manual), names(page)) {
			t.Errorf("the manual has %v, the driver %v", names(manual), names(page))
		}
	})
}
