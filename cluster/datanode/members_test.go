package datanode

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode/internal/datadir"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// postJSON sends a request to change something, and returns the status and the body.
func postJSON(t *testing.T, n *testNode, path string, body any) (int, string) {
	t.Helper()
	data, err := json.Marshal(body)
	must(t, err)
	resp, err := n.web.Post("http://"+n.http+path, "application/json", bytes.NewReader(data))
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp.StatusCode, string(text)
}

// raft returns what a partition's leader says about the raft group, and its node.
func (c *testCluster) raft(id meta.PartitionID) (leader *testNode, group nodeapi.RaftGroup) {
	c.t.Helper()
	testkit.Eventually(c.t, "the leader shows the raft group", func() bool {
		leader, _ = c.leads(uint32(id.Number))
		var all []nodeapi.RaftGroup
		must(c.t, json.Unmarshal([]byte(get(c.t, leader, "/raft/stats?namespace="+id.Namespace)), &all))
		for _, group = range all {
			if group.Partition == id.String() {
				return true
			}
		}
		return false
	})
	return leader, group
}

// change asks a partition's leader for one change of the raft group, until it is made.
func (c *testCluster) change(id meta.PartitionID, path string, node meta.NodeID, replica uint64) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprintf("%s of replica %d", path, replica), func() bool {
		leader, r := c.raft(id)
		c.pace.hurry()
		status, text := postJSON(c.t, leader, path, nodeapi.MemberChange{
			Partition: id.String(), Group: r.GroupID, Node: node, Replica: replica, Term: r.Stat.Term, ConfIndex: r.Conf.Index,
		})
		if status == http.StatusBadRequest {
			c.t.Fatal(text)
		}
		return status == http.StatusOK
	})
}

func (c *testCluster) place(id meta.PartitionID, change func(*meta.Placement)) meta.Placement {
	c.t.Helper()
	c.pace.hurry()
	p, err := c.store.UpdatePlacement(c.t.Context(), id, func(p *meta.Placement) error { change(p); return nil })
	must(c.t, err)
	return p
}

// bring gives a node a replica with a vote, as a placement driver does.
func (c *testCluster) bring(id meta.PartitionID, to *testNode) {
	c.t.Helper()
	p := c.place(id, func(p *meta.Placement) {
		p.MaxRaftID++
		p.RaftIDs[to.id] = p.MaxRaftID
		p.Learners = map[string][]meta.NodeID{meta.RoleJoining: {to.id}}
	})
	replica := p.RaftIDs[to.id]
	c.change(id, "/cluster/node/addlearner", to.id, replica)
	testkit.Eventually(c.t, "the new replica has caught up", func() bool {
		status, _ := c.fetch(to, "/cluster/israftsynced/"+id.String())
		return status == http.StatusOK
	})
	c.change(id, "/cluster/node/add", to.id, replica)
	c.place(id, func(p *meta.Placement) {
		p.Learners = nil
		p.Nodes = append(p.Nodes, to.id)
	})
}

// dismiss removes a node's replica. heir leads afterwards if the node has led.
func (c *testCluster) dismiss(id meta.PartitionID, from, heir *testNode) {
	c.t.Helper()
	testkit.Eventually(c.t, "another node leads", func() bool {
		leader, _ := c.raft(id)
		if leader != from {
			return true
		}
		c.pace.hurry()
		status, _ := postJSON(c.t, leader, fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", id, heir.id), nil)
		return status == http.StatusOK
	})
	c.change(id, "/cluster/node/remove", from.id, c.store.View().Partition(id).Placement.RaftIDs[from.id])
	c.order(id, from.id)
}

// order makes metadata order a node to delete its replica.
func (c *testCluster) order(id meta.PartitionID, from meta.NodeID) {
	c.t.Helper()
	c.place(id, func(p *meta.Placement) {
		nodes := p.Nodes[:0]
		for _, n := range p.Nodes {
			if n != from {
				nodes = append(nodes, n)
			}
		}
		p.Nodes, p.Removings = nodes, map[meta.NodeID]meta.Removal{from: {RaftID: p.RaftIDs[from], Time: time.Now().UnixNano()}}
		delete(p.RaftIDs, from)
	})
}

// fetch returns the status and the body of a page.
func (c *testCluster) fetch(n *testNode, path string) (int, string) {
	c.t.Helper()
	resp, err := n.web.Get("http://" + n.http + path)
	must(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(c.t, err)
	return resp.StatusCode, string(text)
}

// gone waits until nothing of a node's replica is left.
func (n *testNode) gone(t *testing.T, id meta.PartitionID, group uint64) {
	t.Helper()
	testkit.Eventually(t, "the replica's files are gone", func() bool {
		left, err := filepath.Glob(filepath.Join(n.opts.DataDir, id.String()+"*"))
		must(t, err)
		return len(left) == 0
	})
	if s := n.log.Group(group).Stats(); s.Last != 0 {
		t.Errorf("the log still has entries %d-%d of the group", s.First, s.Last)
	}
}

// sums returns the checksums of a partition's replicas at one position. If an entry passes that
// position meanwhile, it takes a later one.
func (c *testCluster) sums(id meta.PartitionID, nodes ...*testNode) (all []string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the replicas have told their checksums", func() bool {
		leader, _ := c.leads(uint32(id.Number))
		state, _ := leader.replica(id.Namespace, uint32(id.Number)).State()
		all = nil
		for _, n := range nodes {
			status, text := c.fetch(n, fmt.Sprintf("/cluster/checksum/%s?at=%s", id, state.Applied))
			if status == http.StatusOK {
				var answer nodeapi.Checksum
				must(c.t, json.Unmarshal([]byte(text), &answer))
				all = append(all, fmt.Sprint(answer.Checksum.Keys, answer.Checksum.Total))
			}
		}
		return len(all) == len(nodes)
	})
	return all
}

// writers increments a counter of its own for each client, through all nodes, and checks each
// answer. stop returns the last counts.
func (c *testCluster) writers(clients int) (stop func() []int64) {
	c.pace = newPace(30)
	ctx, cancel := context.WithCancel(c.t.Context())
	var group sync.WaitGroup
	counts := make([]int64, clients)
	for i := range clients {
		group.Go(func() {
			client := boundClient(c.nodes[i%len(c.nodes)], 3)
			for ctx.Err() == nil {
				c.pace.pause()
				got, err := client.Incr(context.Background(), fmt.Sprint("counter:", i)).Result()
				if err != nil || got != counts[i]+1 {
					c.t.Errorf("client %d: %d, %v; want %d", i, got, err, counts[i]+1)
					return
				}
				counts[i] = got
			}
		})
	}
	return func() []int64 {
		cancel()
		group.Wait()
		return counts
	}
}

// TestEachReplicaMoves moves all replicas of a partition to other nodes, one by one, while clients
// write through every node and a changefeed runs. No client may see an error, nothing acknowledged
// may be missing, and the changefeed must deliver all.
func TestEachReplicaMoves(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 6, 1, 3, 0)
		id := meta.PartitionID{Namespace: "default"}
		_, err := c.admin(c.nodes[0]).Create(t.Context(), spec("moving"))
		must(t, err)
		var old, fresh []*testNode
		for _, n := range c.nodes {
			if c.store.View().Partition(id).Placement.Has(n.id) {
				old = append(old, n)
			} else {
				fresh = append(fresh, n)
			}
		}
		group := c.store.View().Namespaces["default"].GroupID(0)
		stop := c.writers(6)
		for i := range old {
			c.bring(id, fresh[i])
			c.dismiss(id, old[i], fresh[i])
			old[i].gone(t, id, group)
		}
		counts := stop()
		gapless(t, c.sink.until(t, "at the end", 0, caughtUp(c.applied(0))))
		sums := c.sums(id, fresh...)
		if sums[0] != sums[1] || sums[0] != sums[2] {
			t.Errorf("the replicas differ: %q", sums)
		}
		for i, want := range counts {
			if got := ask(t, old[0], "GET", fmt.Sprint("default:counter:", i)); got != fmt.Sprint(want) {
				t.Errorf("counter %d is %s, want %d", i, got, want)
			}
			if want == 0 {
				t.Errorf("client %d wrote nothing", i)
			}
		}
		if left := c.store.View().Partition(id).Placement; len(left.Nodes) != 3 || left.MaxRaftID != 6 {
			t.Errorf("the placement is %+v", left)
		}
	})
}

// TestRemovedWhileAway removes the replica of a node that is down. When the node starts again, it
// deletes the data as soon as metadata orders that, and may get a new replica.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1, 3, 0)
		id := meta.PartitionID{Namespace: "default"}
		c.fill(c.nodes[0], 0, 10)
		leader, away := c.leads(0)
		dir, group := away.opts.DataDir, c.store.View().Namespaces["default"].GroupID(0)
		away.end(t)
		c.change(id, "/cluster/node/remove", away.id, c.store.View().Partition(id).Placement.RaftIDs[away.id])
		// a placement that merely lacks the node deletes nothing
		order := c.store.View().Partition(id).Placement.RaftIDs[away.id]
		c.place(id, func(p *meta.Placement) {
			var nodes []meta.NodeID
			for _, n := range p.Nodes {
				if n != away.id {
					nodes = append(nodes, n)
				}
			}
			p.Nodes = nodes
			delete(p.RaftIDs, away.id)
		})
		back := c.start(dir, false)
		testkit.Eventually(t, "it has opened its partitions", func() bool {
			status, _ := c.fetch(back, "/node/allready")
			return status == http.StatusOK
		})
		if _, err := os.Stat(filepath.Join(dir, id.String(), "store")); err != nil {
			t.Errorf("the data was deleted without an order: %v", err)
		}
		if got := ask(t, back, "GET", "default:t:3"); got != "3" {
			t.Errorf("a node without a replica answers %q", got)
		}
		c.place(id, func(p *meta.Placement) { p.Removings = map[meta.NodeID]meta.Removal{away.id: {RaftID: order}} })
		back.gone(t, id, group)
		back.end(t)
		again := c.start(dir, false)
		c.bring(id, again) // the node gets a new replica, with a new raft id
		if sums := c.sums(id, leader, again); sums[0] != sums[1] {
			t.Errorf("the replicas differ: %q", sums)
		}
	})
}

// TestRemovalIsFinishedAfterACrash starts a node whose removal of a replica was interrupted after
// each of its steps.
func TestRemovalIsFinishedAfterACrash(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 2, 0)
		id := meta.PartitionID{Namespace: "default"}
		c.fill(c.nodes[0], 0, 10)
		leader, n := c.leads(0)
		dir, group := n.opts.DataDir, c.store.View().Namespaces["default"].GroupID(0)
		replica := c.store.View().Partition(id).Placement.RaftIDs[n.id]
		n.end(t)
		c.place(id, func(p *meta.Placement) {
			p.Nodes = []meta.NodeID{leader.id}
			delete(p.RaftIDs, n.id)
		})
		removed := filepath.Join(dir, fmt.Sprintf("%s%s%d", id, datadir.RemovedMark, replica))
		must(t, os.Rename(filepath.Join(dir, id.String()), removed))
		n = c.start(dir, false)
		n.gone(t, id, group)
		n.end(t)
		// the group's part of the log is free already, and may belong to a new replica
		must(t, os.MkdirAll(filepath.Join(removed, "store"), 0o755))
		n = c.start(dir, false)
		n.gone(t, id, group)
	})
}

// TestNonsenseAboutMembers sends requests that no driver should send. They change nothing.
func TestNonsenseAboutMembers(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 1, 2, 0)
		id := meta.PartitionID{Namespace: "default"}
		leader, before := c.raft(id)
		c.sendNonsense(leader, &before)
		if now, after := c.raft(id); now != leader || fmt.Sprint(after.Conf) != fmt.Sprint(before.Conf) {
			t.Errorf("node %d led with %+v, and node %d leads with %+v", leader.id, before.Conf, now.id, after.Conf)
		}
	})
}

func (c *testCluster) sendNonsense(leader *testNode, group *nodeapi.RaftGroup) {
	follower := c.nodes[0]
	if follower == leader {
		follower = c.nodes[1]
	}
	good := nodeapi.MemberChange{
		Partition: group.Partition, Group: group.GroupID, Node: follower.id, Term: group.Stat.Term, ConfIndex: group.Conf.Index,
	}
	for _, m := range group.Members {
		if m.Node == follower.id {
			good.Replica = m.Replica
		}
	}
	with := func(change func(*nodeapi.MemberChange)) nodeapi.MemberChange {
		c := good
		change(&c)
		return c
	}
	for name, test := range map[string]struct {
		to   *testNode
		path string
		body any
		want int
	}{
		"no JSON object": {leader, "node/remove", "x", http.StatusBadRequest},
		"unknown partition": {leader, "node/remove",
			with(func(c *nodeapi.MemberChange) { c.Partition = "other-0" }), http.StatusBadRequest},
		"no partition": {leader, "node/remove", with(func(c *nodeapi.MemberChange) { c.Partition = "" }),
			http.StatusBadRequest},
		"another raft group": {leader, "node/remove", with(func(c *nodeapi.MemberChange) { c.Group++ }),
			http.StatusBadRequest},
		"take a vote away": {leader, "node/addlearner", good, http.StatusBadRequest},
		"an old term": {leader, "node/remove", with(func(c *nodeapi.MemberChange) { c.Term-- }),
			http.StatusConflict},
		"an old configuration": {leader, "node/remove", with(func(c *nodeapi.MemberChange) { c.ConfIndex-- }),
			http.StatusConflict},
		"not the leader":     {follower, "node/remove", good, http.StatusMisdirectedRequest},
		"what holds already": {leader, "node/add", with(func(c *nodeapi.MemberChange) { c.ConfIndex-- }), http.StatusOK},
		"to no number":       {leader, "leader/transfer/default-0?to=x", nil, http.StatusBadRequest},
		"of no partition":    {leader, "leader/transfer/default-9?to=1", nil, http.StatusNotFound},
		"to an unknown node": {leader, "leader/transfer/default-0?to=999999", nil, http.StatusConflict},
	} {
		if status, text := postJSON(c.t, test.to, "/cluster/"+test.path, test.body); status != test.want {
			c.t.Errorf("%s: %d, want %d: %s", name, status, test.want, text)
		}
	}
}
