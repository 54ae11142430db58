package metatest

import (
	"reflect"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// RunPutBack checks the corrections of an empty registry of changefeeds.
func RunPutBack(t *testing.T, r meta.FeedRegistry) {
	created := createFeed(t, r, "f")
	claim := claimFeed(t, FeedProcess{Registry: r, Name: "a"}, "f", 999)
	if err := claim.Save(t.Context(), Progress(1)); err != nil {
		t.Fatal(err)
	}
	changed := UntilFeeds(t, r, "a time", func(v *changefeed.View) bool { return v.Changed["f"] > 0 }).Changed["f"]
	putBack := func(at int64, f *changefeed.Feed) {
		t.Helper()
		if err := r.PutBack(t.Context(), "f", at, f); err != nil {
			t.Fatal(err)
		}
	}
	shown := func(at int64) *changefeed.Feed {
		return UntilFeeds(t, r, "the change", func(v *changefeed.View) bool { return v.Changed["f"] == at }).Feeds["f"]
	}

	putBack(changed, nil)
	if err := claim.Save(t.Context(), Progress(2)); err != nil {
		t.Fatalf("a change that isn't later has ended the claim: %v", err)
	}

	known := &changefeed.Feed{Spec: created, Progress: map[uint32]changefeed.Progress{}}
	known.Spec.Paused, known.Spec.Generation = true, 7
	for n := range uint32(300) { // more than one transaction of etcd takes
		known.Progress[n] = Progress(uint64(n) + 1)
	}
	putBack(changed+1, known)
	waitLost(t, claim, "the correction")
	if f := shown(changed + 1); f.Spec.Generation != 7 || !f.Spec.Paused || !reflect.DeepEqual(f.Progress, known.Progress) {
		t.Errorf("put back is %+v with %d checkpoints", f.Spec, len(f.Progress))
	}

	future := 2 * changed
	if putBack(future, nil); shown(future) != nil {
		t.Error("a later removal has left the changefeed")
	}
	createFeed(t, r, "f")
	if shown(future+1) == nil {
		t.Error("the changefeed wasn't created again")
	}
}
