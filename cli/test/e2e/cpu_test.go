package e2e

import (
	"regexp"
	"runtime"
	"strconv"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
)

// TestNodeFollowsTheCPULimit reads GOMAXPROCS from the metrics of real nodes. Go never chooses less than
// two because of a limit, so the limit makes a difference only on a machine with three CPUs or more.
func TestNodeFollowsTheCPULimit(t *testing.T) {
	t.Parallel()
	// Without a group, the node has the limits of this process.
	runtimeDefault, wrapper := runtime.GOMAXPROCS(0), []string(nil)
	if group, err := processes.NewCPUGroup(t.Context(), 1); err == nil {
		runtimeDefault, wrapper = min(2, runtime.NumCPU()), group.Wrapper
		t.Cleanup(func() { must(t, "control group", group.Close()) })
	} else {
		t.Logf("the node gets no limit of its own: %v", err)
	}
	for variable, want := range map[string]int{"": runtimeDefault + 1, "7": 7} {
		t.Run("GOMAXPROCS="+variable, func(t *testing.T) {
			l := newLocal(t, dataDir(t), 1, 1)
			l.Wrapper = append([]string{"env", "GOMAXPROCS=" + variable}, wrapper...)
			must(t, "start", l.Start(bounded(t)))
			metrics, err := processes.Get(bounded(t), l.Addr(processes.HTTPPort, 0), "/metrics")
			must(t, "metrics", err)
			got := regexp.MustCompile(`(?m)^go_sched_gomaxprocs_threads.*`).Find(metrics)
			if string(got) != "go_sched_gomaxprocs_threads "+strconv.Itoa(want) {
				t.Errorf("got %q, want %d", got, want)
			}
		})
	}
}
