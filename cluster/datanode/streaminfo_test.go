package datanode

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestXInfoOfEvents checks that every node tells clients where a partition's change events begin and
// end, also a node without a replica.
func TestXInfoOfEvents(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 1, 0)
		c.fill(c.nodes[0], 0, 5)
		for _, n := range c.nodes {
			client := c.connect(redis.Options{Addr: n.bound})
			const key = "__cdc__:default:0"
			all, err := client.XRange(t.Context(), key, "-", "+").Result()
			if err != nil || len(all) == 0 {
				t.Fatalf("%d events, %v", len(all), err)
			}
			info, err := client.XInfoStream(t.Context(), key).Result()
			if err != nil {
				t.Fatal(err)
			}
			first, last := all[0].ID, all[len(all)-1].ID
			if info.FirstEntry.ID != first || info.LastEntry.ID != last || info.LastGeneratedID != last || info.MaxDeletedEntryID != "0-0" {
				t.Errorf("got %+v, want %s to %s", info, first, last)
			}
		}
	})
}
