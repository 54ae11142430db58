package switchover

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cluster/local"
)

// A pause that was begun has its answer when the Run ends, also after an interruption. Otherwise it
// could take effect after the undo has resumed the changefeed.
func TestPauseEnds(t *testing.T) {
	t.Parallel()
	s := pairtest.NewSide(t, "dc-a", 1)
	client, err := admin.Dial([]string{s.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	spec := changefeed.Spec{ID: "feed", Namespace: local.Namespace, SinkURI: "file://" + t.TempDir()}
	spec.SetDefaults()
	feed, err := client.Create(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	r := newWorld().open(t, filepath.Join(t.TempDir(), "state"), func(o *Options) { o.From = s.Peer })
	r.carrying = []admin.Status{feed}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if _, err := stopFeeds(ctx, r); err != nil {
		t.Fatal(err)
	}
	r.Close()
	if feed, err = client.Get(t.Context(), spec.ID); err != nil || !feed.Spec.Paused {
		t.Errorf("paused: %v, %v", feed.Spec.Paused, err)
	}
	s.Stop() // before the changefeed's folder is removed
}
