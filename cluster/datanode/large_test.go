package datanode

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cluster/command"
)

// TestTheLargestEventArrives sends an event of max_event_bytes through every layer: from a client
// on another node to the log, all replicas and the feed. A larger one is refused immediately, and
// the partition continues. That each layer's limit is high enough for every permitted event is
// checked by TestMessageSizes in archtest, and in the transport by TestLargestEvent.
//
//zankv:test system
func TestTheLargestEventArrives(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		// more than gRPC allows by default, and than raft applies at a time
		const most = 20 << 20
		c := startTuned(t, 3, 1, 3, 0, func(o *Options) {
			o.Limits = command.DefaultLimits
			o.Limits.Event = most
		})
		// makes sure that the leader serves
		if err := c.client().Set(t.Context(), "before", "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
		leader, follower := c.leads(0)
		client, ctx := boundClient(follower, 3), t.Context()
		value := bytes.Repeat([]byte("v"), 2<<20)
		grow := func(from, to int) {
			for i := from; i < to; i++ {
				must(t, client.HSet(ctx, "k", fmt.Sprint(i), value).Err())
			}
		}
		grow(0, most/len(value)-1)
		if n, err := client.Copy(ctx, "k", "copy", 0, false).Result(); n != 1 || err != nil {
			t.Fatalf("COPY of %d bytes: %d, %v", most-len(value), n, err)
		}
		grow(most/len(value)-1, most/len(value)+1)
		if _, err := client.Copy(ctx, "k", "too large", 0, false).Result(); err == nil || !strings.Contains(err.Error(), "max_event_bytes") {
			t.Fatalf("COPY of more than an event: %v", err)
		}
		if err := client.Set(ctx, "after", "v", 0).Err(); err != nil {
			t.Fatal(err)
		}
		if n, err := client.Exists(ctx, "copy", "after", "too large").Result(); n != 2 || err != nil {
			t.Fatalf("%d of 2 keys are there, %v", n, err)
		}

		applied := leader.replica("default", 0).Applied()
		for _, n := range c.nodes {
			if err := n.replica("default", 0).WaitApplied(ctx, applied-1); err != nil {
				t.Fatalf("node %d: %v", n.id, err)
			}
		}
		r, err := feed.Open(ctx, feed.Config{
			Nodes: []string{follower.grpc}, Dial: c.dialOptions(), Namespace: "default",
		})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for {
			e, err := r.Next()
			if err != nil {
				t.Fatal(err)
			}
			if e.Event != nil && string(e.Event.Mutations[0].Key) == "after" {
				return
			}
		}
	})
}
