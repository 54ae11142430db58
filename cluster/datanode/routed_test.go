package datanode

import (
	"context"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// lateMeta is metadata whose first view comes late.
type lateMeta struct {
	meta.Store
	late time.Duration
}

func (m lateMeta) Watch(ctx context.Context) <-chan *meta.View {
	out := make(chan *meta.View)
	go func() {
		defer close(out)
		time.Sleep(m.late)
		for v := range m.Store.Watch(ctx) {
			select {
			case out <- v:
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}

// TestNewNodeKnowsNamespaces checks that a node that has just started never tells a client that a
// namespace doesn't exist only because the node hasn't read the metadata yet.
func TestNewNodeKnowsNamespaces(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 2, 1, 0)
		c.fill(c.nodes[0], 0, 10)
		c.tune = func(o *Options) { o.Meta = lateMeta{o.Meta, 200 * time.Millisecond} }
		n := c.start(t.TempDir(), true)
		if got := ask(t, n, "GET", "default:t:7"); got != "7" {
			t.Errorf("the first command of a new node: %s, want 7", got)
		}
	})
}
