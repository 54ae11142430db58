package datanode

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// post sends a body to a node's HTTP API.
func (c *testCluster) post(n *testNode, target, body string) *nodeapi.Answer {
	c.t.Helper()
	a, err := nodeapi.Client{HTTP: n.web}.Do(c.t.Context(),
		nodeapi.Request{Method: http.MethodPost, Address: n.http, Target: target, Body: []byte(body)})
	must(c.t, err)
	return a
}

// Only partition 0 hears of a switch, as if its caller had died. The others follow without one, and so does a
// database that comes later.
func TestPartitionsFollowTheRecord(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 4, 3, 0)
		must(t, c.createDatabase(1))
		c.wantRole(1, false)
		for _, query := range []string{"enable=true", "enable=false&generation=77"} {
			leader := c.synceronly(c.nodes[0], "GET", "?namespace=default", 200).Partitions[0].Leader
			at := c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.ID() == leader })]
			c.synceronly(at, "POST", "/default-0?"+query, 200)
			time.Sleep(2 * time.Second)
			if got := c.synceronly(at, "GET", "", 200); !got.Complete ||
				got.SyncerWriteOnly != (query == "enable=true") {
				t.Fatalf("%s: %+v", query, got)
			}
		}
		must(t, c.createDatabase(2))
		c.wantRole(2, false)
		for _, p := range c.synceronly(c.nodes[1], "GET", "", 200).Partitions {
			if p.Generation != 77 || !p.Sole {
				t.Errorf("%+v", p)
			}
		}
		c.synceronly(c.nodes[0], "POST", "?namespace=default_db2&enable=true", 200)
		must(t, c.createDatabase(3)) // the order goes out again
		time.Sleep(2 * time.Second)
		c.wantRole(2, true)
	})
}

// While a switch is under way, nothing opens by hand. Calls that are malformed or stale change nothing.
func TestSwitchRefusals(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 2, 3, 0)
		c.wantRole(0, false)
		const begin = `{"default": {"call": {"kind": "begin", "revision": 0, "to": {"cluster": "b", "state": "standby"}}}}`
		for _, step := range [][2]string{
			{`[]`, "400 "},
			{`{"default": {"call": {"kind": "accept", "revision": 0}}}`, "400 .*needs a grant"},
			{`{"default": {"await": {}}}`, "400 .*need a cluster"},
			{`{"default": {"call": {"kind": "open", "revision": 0}}}`, "200 .*unknown call"},
			{`{"default": {"call": {"kind": "begin"}}}`, `200 .*"stale"`},
			{`{"none": {"call": {"kind": "close"}}}`, `200 \{\}`},
			{begin, `200 .*"leaving"`},
			{begin, `200 .*"stale"`},
		} {
			a := c.post(c.nodes[2], "/switch", step[0])
			if got := fmt.Sprintf("%d %s", a.StatusCode,
				a.Body); !regexp.MustCompile("(?s)^" + step[1]).MatchString(got) {
				t.Errorf("%s: got %s, want %s", step[0], got, step[1])
			}
		}
		must(t, c.createDatabase(1))
		c.wantRole(1, true)
		for _, name := range []string{"default", "default_db1"} {
			if got := c.synceronly(c.nodes[1], "POST", "?enable=false&namespace="+name, 409); got.Complete ||
				!got.SyncerWriteOnly {
				t.Errorf("%s: %+v", name, got)
			}
		}
		c.wantRole(0, true)
	})
}
