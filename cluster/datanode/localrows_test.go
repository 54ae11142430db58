package datanode

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
)

// TestNearRows checks that single keys come from this node's replica, with the same rows and the
// same position as over gRPC, and that a replica isn't read before it has the changes asked for.
func TestNearRows(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 1, 1, 1, 1)
		n := c.nodes[0]
		c.fill(n, 0, 10)
		last := c.applied(0)
		if got := ask(t, n, "HSET", "default:t:hash", "a", "1", "b", "2"); got != ":2" {
			t.Fatal(got)
		}
		want := changefeed.Want{AtLeast: last, Keys: [][]byte{[]byte("t:2"), []byte("t:5"), []byte("t:99"), []byte("t:hash")}}
		near, err := n.feeds.Source.Snapshot(t.Context(), "default", 0, want)
		if err != nil {
			t.Fatal(err)
		}
		defer near.Close()
		if _, ok := near.(*feeds.NearRows); !ok {
			t.Errorf("the keys come from a %T", near)
		}
		far, err := n.feeds.Source.Far.Snapshot(t.Context(), "default", 0, want)
		if err != nil {
			t.Fatal(err)
		}
		defer far.Close()
		if got, want := near.Base().Stamp, far.Base().Stamp; got != want {
			t.Errorf("the rows are of %+v, over gRPC of %+v", got, want)
		}
		got := contents(t, near)
		if over := contents(t, far); got != over || got == "" {
			t.Errorf("got %s\nover gRPC %s", got, over)
		}
		want.MostBytes = 5
		for _, source := range []changefeed.Source{n.feeds.Source, n.feeds.Source.Far} {
			rows, err := source.Snapshot(t.Context(), "default", 0, want)
			if err != nil {
				t.Fatal(err)
			}
			if got := contents(t, rows); !strings.Contains(got, `t:hash hset "" 1`) {
				t.Errorf("%T reads beyond the limit: %s", rows, got)
			}
			rows.Close()
		}
		want.AtLeast = event.Position{Term: 1, Index: c.applied(0).Index + 100}
		if n.feeds.Source.OpenKeys("default", 0, want) != nil {
			t.Error("a replica that lacks changes is read")
		}
	})
}

// contents describes all rows.
func contents(t *testing.T, rows changefeed.Rows) (text string) {
	t.Helper()
	for {
		ev, names, err := rows.Next(t.Context())
		if errors.Is(err, io.EOF) {
			return text
		}
		if err != nil {
			t.Fatal(err)
		}
		for i := range ev.Mutations {
			m := &ev.Mutations[i]
			text += fmt.Sprintf("%s %s %q %d\n", m.Key, m.Op, m.Value, len(m.Elements))
			var s event.Scratch
			text += fmt.Sprintf("%x\n", event.DigestOf(m, names, &s))
		}
	}
}
