package datanode

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/placedriver"
)

// drive runs a placement driver, and returns the address of its API.
func (c *testCluster) drive() string {
	c.t.Helper()
	l := c.listen()
	address := l.Addr().(*net.TCPAddr)
	d := placedriver.New(placedriver.Options{
		ClusterID: "dc-a", Meta: c.store, Drivers: c.store.Drivers(), Listener: l, Logger: slog.New(slog.DiscardHandler),
		Self: meta.Driver{ID: address.String(), BroadcastAddr: "127.0.0.1", HTTPPort: address.Port}, Interval: 100 * time.Millisecond,
		Dial: c.dial,
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	c.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
	})
	return address.String()
}

// call sends a request to a placement driver, and returns the status and the answer.
func call[T any](c *testCluster, method, address, path string) (status int, answer T) {
	t := c.t
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, http.NoBody)
	must(t, err)
	resp, err := c.web.Do(req)
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	if err := json.Unmarshal(text, &answer); err != nil {
		t.Fatalf("%s %s: %v: %s", method, path, err, text)
	}
	return resp.StatusCode, answer
}

// TestRecoverPartition loses two of three nodes, which have writes that the third one lacks. An operator
// lets the partition go on with that one. The two come back later: they delete their replicas, and get
// new ones.
func TestRecoverPartition(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		driver := c.drive()
		id := meta.PartitionID{Namespace: "default"}
		path := "/cluster/raft/forcenew/" + id.String()
		c.fill(c.nodes[0], 0, 20)
		testkit.Eventually(t, "the driver leads, and refuses to recover a sound partition", func() bool {
			status, _ := call[map[string]string](c, "POST", driver, path+"?survivor="+fmt.Sprint(c.nodes[0].id))
			return status == http.StatusConflict
		})
		_, survivor := c.leads(0)
		var others []*testNode
		for _, n := range c.nodes {
			if n != survivor {
				others = append(others, n)
			}
		}
		state, _ := survivor.replica("default", 0).State()
		survivor.end(t)
		c.fill(others[0], 20, 40)
		for _, n := range others {
			n.end(t)
		}
		survivor = c.start(survivor.opts.DataDir, false)
		c.nodes = []*testNode{survivor}

		var left placedriver.Recovery
		testkit.Eventually(t, "the driver sees what is left", func() bool {
			_, left = call[placedriver.Recovery](c, "GET", driver, path)
			return left.Survivor == survivor.id && left.Leader == 0 && len(left.Wait) == 2
		})
		if len(left.Replicas) != 3 || len(left.Lost) < 2 {
			t.Errorf("it says %+v", left)
		}
		order := path + "?survivor=" + strconv.FormatUint(uint64(survivor.id), 10)
		if status, why := call[map[string]string](c, "POST", driver, order); status != http.StatusConflict {
			t.Errorf("the nodes may come back: status %d, %s", status, why)
		}
		if status, why := call[map[string]any](c, "POST", driver, order+"&force=true"); status != http.StatusOK {
			t.Fatalf("status %d, %v", status, why)
		}
		given := c.store.View().Partition(id).Placement.RaftIDs
		call[map[string]any](c, "POST", driver, order+"&force=true") // changes nothing
		testkit.Eventually(t, "the survivor has followed the order", func() bool {
			have, err := datadir.ReadReplica(datadir.ReplicaDir(survivor.opts.DataDir, id))
			return err == nil && have.Raft == given[survivor.id]
		})
		// It campaigns after an election timeout. Until then, a repeated order isn't refused.
		if status, why := call[map[string]any](c, "POST", driver, order+"&force=true"); status != http.StatusOK {
			t.Fatalf("before the survivor leads: status %d, %v", status, why)
		}
		testkit.Eventually(t, "the survivor leads", func() bool {
			_, left = call[placedriver.Recovery](c, "GET", driver, path)
			return left.Leader == survivor.id
		})
		if got := c.store.View().Partition(id).Placement.RaftIDs; got[survivor.id] != given[survivor.id] {
			t.Errorf("its raft id is %d, the first order gave %d", got[survivor.id], given[survivor.id])
		}
		for i, want := range map[int]string{0: "0", 19: "19", 20: "", 39: ""} {
			if got := ask(t, survivor, "GET", fmt.Sprintf("default:t:%d", i)); got != want {
				t.Errorf("key %d is %q, want %q", i, got, want)
			}
		}
		now, _ := survivor.replica("default", 0).State()
		if now.History == state.History || now.History == 0 {
			t.Errorf("history %s, it was %s", now.History, state.History)
		}
		c.fill(survivor, 100, 120)

		for _, n := range others {
			c.nodes = append(c.nodes, c.start(n.opts.DataDir, false))
		}
		testkit.Eventually(t, "all nodes have a replica again", func() bool {
			p := c.store.View().Partition(id).Placement
			return len(p.Nodes) == 3 && len(p.Removings) == 0
		})
		if sums := c.sums(id, c.nodes...); sums[0] != sums[1] || sums[1] != sums[2] {
			t.Errorf("the replicas differ: %v", sums)
		}
		testkit.Eventually(t, "the lost writes stay lost", func() bool {
			return ask(t, c.nodes[1], "GET", "default:t:39") == ""
		})
		survivor.end(t) // it opens its replica under the new id
		c.nodes[0] = c.start(survivor.opts.DataDir, false)
		testkit.Eventually(t, "it has its replica", func() bool { return c.nodes[0].replica("default", 0) != nil })
		if left, _ := filepath.Glob(filepath.Join(c.nodes[1].opts.DataDir, id.String()+datadir.RemovedMark+"*")); len(left) > 0 {
			t.Errorf("old replicas are left: %v", left)
		}
	})
}
