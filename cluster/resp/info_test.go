package resp

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestShareOfPeakMemory(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, oneNamespace(1)).nodes[0]
		n.srv.peak.note(8 << 30)
		text := n.dial(NamespacePort).do("INFO", "memory")
		field := func(name string) string {
			_, rest, _ := strings.Cut(text, "\n"+name+":")
			value, _, _ := strings.Cut(rest, "\r")
			return value
		}
		used, _ := strconv.ParseFloat(field("used_memory"), 64)
		if got, want := field("used_memory_peak_perc"), fmt.Sprintf("%.2f%%", 100*used/(8<<30)); got != want {
			t.Errorf("got %q, want %s", got, want)
		}
	})
}
