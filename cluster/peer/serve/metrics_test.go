package serve

import (
	"testing"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// TestEveryRefusalIsCounted refuses one call for each reason that the protocol has.
func TestEveryRefusalIsCounted(t *testing.T) {
	var m Metrics
	for kind := range replaypb.Problem_Kind_name {
		m.refused(problem.Kind(kind))
	}
	refusals := m.Refusals()
	for kind, name := range replaypb.Problem_Kind_name {
		if refusals[problem.Kind(kind)] != 1 {
			t.Errorf("%s was counted %d times, want once", name, refusals[problem.Kind(kind)])
		}
	}
}
