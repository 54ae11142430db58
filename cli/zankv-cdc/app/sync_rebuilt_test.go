package app

import (
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// A cluster is lost and rebuilt under its old id, and clients write to it at once. Then the syncers
// between it and its peer start again. Neither cluster loses a key, whichever syncer starts first.
func TestSyncRebuilt(t *testing.T) {
	for _, first := range []string{"out of it", "into it"} {
		t.Run(first, func(t *testing.T) {
			a, b := newNodeCluster(t, "dc-a", 1), newNodeCluster(t, "dc-b", 1)
			set := func(c *nodeCluster, keys ...string) {
				t.Helper()
				for _, key := range keys {
					if err := c.Set(t.Context(), key, "x", 0).Err(); err != nil {
						t.Fatal(err)
					}
				}
			}
			has := func(c *nodeCluster, keys ...string) {
				t.Helper()
				testkit.Eventually(t, fmt.Sprintf("%s has %q", c.id, keys), func() bool { return c.Exists(t.Context(), keys...).Val() == int64(len(keys)) })
			}
			var old []string
			for i := range 20 {
				old = append(old, fmt.Sprint("old:", i))
			}
			set(b, old...)
			p := startSync(t, b, a, "before")
			has(a, old...)
			p.end()
			b.end()
			b = newNodeCluster(t, "dc-b", 1)
			set(b, "order:1")
			for i := range 60 {
				set(b, fmt.Sprint("t:", i))
			}
			set(b, "order:2")
			ways := [][2]*nodeCluster{{b, a}, {a, b}}
			if first == "into it" {
				ways[0], ways[1] = ways[1], ways[0]
			}
			for i, way := range ways {
				startSync(t, way[0], way[1], fmt.Sprint("after", i))
				has(way[1], "order:1", "order:2")
			}
			for _, c := range []*nodeCluster{a, b} {
				has(c, append(old, "order:1", "order:2", "t:0", "t:59")...)
			}
			a.equalTo(b)
		})
	}
}
