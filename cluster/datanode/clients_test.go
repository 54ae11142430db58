package datanode

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestConnections checks the shares of the file descriptors, and that a node holds its clients to
// them.
func TestConnections(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		for _, c := range []struct {
			files uint64
			nodes int
			want  connections
		}{
			{1024, 1, connections{512, 128}},
			{20000, 0, connections{10000, 2500}},
			{1 << 20, 1, connections{10000, 1 << 17}},
			{1 << 63, 1, connections{10000, 1 << 27}}, // no limit
			{3000, 3, connections{500, 125}},
			{1, 9, connections{1, 1}},
		} {
			if got := connectionsFor(c.files, c.nodes); got != c.want {
				t.Errorf("%d files, %d nodes: %+v, want %+v", c.files, c.nodes, got, c.want)
			}
		}
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.NodesInProcess = 1 << 30 })
		if got := ask(t, c.nodes[0], "CONFIG", "SET", "maxclients", "2"); !strings.HasSuffix(got, fmt.Sprintf("clients, try with %d", 1)) {
			t.Errorf("more clients than file descriptors: %q", got)
		}
	})
}
