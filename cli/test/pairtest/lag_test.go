package pairtest

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A node's sinks connect by TCP, so this test has no bubble.
func TestLagOfLinkThatNodesRun(t *testing.T) {
	a, b := NewSide(t, "dc-a", 1), NewSide(t, "dc-b", 1)
	feeds, err := admin.Dial([]string{a.GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer feeds.Close()
	spec := changefeed.Spec{ID: "link", Namespace: Namespace, SinkURI: "zankv://" + b.GRPC, Digests: true}
	spec.SetDefaults()
	if _, err := feeds.Create(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	api := nodeapi.Client{HTTP: direct.HTTP(1, nil)}
	defer api.HTTP.CloseIdleConnections()
	caughtUp := func() error {
		var stats nodeapi.LogSync
		resp, err := api.Do(t.Context(), nodeapi.Request{Address: a.cluster.HTTP, Target: "/logsync/stats"})
		if err == nil {
			err = json.Unmarshal(resp.Body, &stats)
		}
		if err != nil {
			t.Fatal(err)
		}
		if len(stats.Sent) != 1 || stats.Sent[0].LagEntries > 0 {
			return fmt.Errorf("log_sent is %+v", stats.Sent)
		}
		return nil
	}
	AllArrives(t, a, b)
	testkit.Await(t, "no lag", caughtUp)
	b.Stop()
	if MustSet(t, a, "late", "1"); caughtUp() == nil {
		t.Error("there is no lag, although the target lacks a write")
	}
}
