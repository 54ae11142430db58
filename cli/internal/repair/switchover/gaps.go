package switchover

import (
	"context"
	"fmt"
	"sync"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/cdc/succession"
	"github.com/zankv/zankv/cli/internal/client"
)

// nameGaps warns of each open gap of the successors in To, and returns the ids of those that have one.
func nameGaps(ctx context.Context, r *run, moves []succession.Move) (map[string]bool, error) {
	var mu sync.Mutex
	gapped := map[string]bool{}
	return gapped, eachMove(moves, r.To, func(m *succession.Move, to *admin.Client) error {
		id := m.Spec.ID
		gaps, complete, err := m.Gaps(ctx, to)
		mu.Lock()
		defer mu.Unlock()
		for _, gap := range gaps {
			r.warn("changefeed %s has a gap: %s", id, gap)
		}
		if gapped[id] = len(gaps) > 0; gapped[id] {
			r.warn("%s", GapAdvice(r.To, id))
		}
		if !m.Drained && !gapped[id] && m.Spec.OnGap == "" && m.Spec.ContinuesFromLog() {
			r.warn("the topic of %s keeps any writes that only %s had. If its readers rebuild the data, pause it, "+
				"run zankv-cdc checkpoint set --nodes %s -c %[1]s --partition all --snapshot, and resume it",
				id, m.From, r.To)
		}
		if !complete {
			r.warn("not checked: whether the snapshot of changefeed %s leaves a gap: "+
				"zankv-cdc changefeed query --nodes %s -c %[1]s", id, r.To)
		}
		return err
	})
}

// GapAdvice says what to do about the gaps of a cluster's changefeed.
func GapAdvice(c *client.Cluster, id string) string {
	return fmt.Sprintf("tell the readers of %s, and then: zankv-cdc changefeed accept-gap --nodes %s -c %[1]s", id, c)
}
