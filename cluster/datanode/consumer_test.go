package datanode

import (
	"regexp"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
)

// TestConsumersOverHTTP checks how /stats and /logsync/stats write a consumer: members, order,
// whole seconds.
func TestConsumersOverHTTP(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 0)
		client := c.client()
		n, ctx := c.nodes[0], t.Context()
		for i := range 5 {
			must(t, client.Set(ctx, "k", i, 0).Err())
		}
		r := n.table.Lookup("default").Replicas[0].Load()
		state, _ := r.State()
		at := event.Position{Term: state.LastEvent.Term, Index: state.LastEvent.Index - 4}
		must(t, r.SetConsumer(ctx, "sync-a&b-to-b", at))
		figures := `"id": "sync-a\\u0026b-to-b",\s+"position": "` + at.String() + `",\s+"lag_entries": 4,\s+"lag_bytes": \d+,\s+"lag_seconds": \d+,\s+` +
			`"headroom_bytes": \d+,\s+"headroom_seconds": \d+,\s+"headroom_disk_bytes": \d+,\s+"lost": false,\s+` +
			`"seconds_left": \d+\s+}\s+]`
		for path, before := range map[string]string{
			"/stats":                   `"cdc_consumers": \[\s+{\s+`,
			"/logsync/stats?cluster=b": `"log_consumers": \[\s+{\s+"name": "default-0",\s+"is_leader": true,\s+`,
		} {
			if got := get(t, n, path); !regexp.MustCompile(before + figures).MatchString(got) {
				t.Errorf("%s: want a match of %s in\n%s", path, before+figures, got)
			}
		}
	})
}
