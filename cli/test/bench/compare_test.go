package bench

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/bench/paired"
)

func TestCompareBuilds(t *testing.T) {
	t.Parallel()
	o := bulkOptions(t)
	o.Base, o.Each, o.Rounds = filepath.Dir(o.Zankv), paired.MinPairs*pairedTurn, 2
	var out strings.Builder
	loads := Comparison{Loads: []string{"get", "set16"}, Replicas: []int{3}}
	if err := Compare(t.Context(), o, loads, &out); err != nil {
		t.Fatal(err)
	}
	const figures = ` +3 [-–0-9.kM/ ]+\n` // neither NaN nor Inf
	if !regexp.MustCompile(`^load .*\nget` + figures + `set16` + figures + `$`).MatchString(out.String()) {
		t.Errorf("got\n%s", out.String())
	}
	if left, err := os.ReadDir(o.Dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestCompareRefuses(t *testing.T) {
	for _, c := range []struct {
		load     string
		replicas int
		each     time.Duration
		want     string
	}{
		{"del", 1, time.Second, `no load "del"`}, {"get0", 1, time.Second, `no load "get0"`},
		{"get", 0, time.Second, "at least 1"}, {"get", 1, time.Second / 2, "fewer than 6 pairs"},
		{"get", 1, time.Second, "/nonexistent/zankv"},
	} {
		o := Options{Zankv: "true", Base: "/nonexistent", Dir: t.TempDir(), Rounds: 1, Keys: 1, Each: c.each}
		err := Compare(t.Context(), o, Comparison{Loads: []string{c.load}, Replicas: []int{c.replicas}}, t.Output())
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// Both ratios are ours to the base's, and the CPU time is that of one command.
func TestPairedTally(t *testing.T) {
	tally := pairedTally{commands: [2]float64{2e6, 1e6}, cpu: [2]float64{3, 6}}
	for range paired.MinPairs {
		tally.pairs = append(tally.pairs, paired.Pair{Ours: 200, Base: 100})
	}
	want := "200 100 2.000 2.000 – 2.000 1.50/6.00 0.250"
	if got := strings.Join(strings.Fields(tally.String()), " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
