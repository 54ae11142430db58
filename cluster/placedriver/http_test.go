package placedriver

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/metatest"
)

// keys returns the names in a JSON object, in order.
func keys(t *testing.T, v any) string {
	t.Helper()
	object, ok := v.(map[string]any)
	if !ok {
		t.Fatalf("%v is no object", v)
	}
	return strings.Join(slices.Sorted(maps.Keys(object)), " ")
}

// TestShapes compares the answers with what clients of ZanKV read.
func TestShapes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		leader := meta.Leader{Partition: meta.PartitionID{Namespace: "default", Number: 1}, Node: 2, Term: 5}
		if err := store.SetLeader(t.Context(), leader); err != nil {
			t.Fatal(err)
		}
		w.command("POST", "/cluster/balance?enable=false", address) // it leads from here on
		get := func(path string, want int) map[string]any {
			t.Helper()
			var answer map[string]any
			if got := w.call("GET", address, path, &answer); got != want {
				t.Errorf("%s: status %d, want %d: %v", path, got, want, answer)
			}
			return answer
		}
		const node = "broadcast_address dc_info grpc_port hostname http_port node_id redis_port version"
		for path, want := range map[string]string{
			"/info": "cluster_id leads version", "/namespaces": "namespaces", "/datanodes": "nodes", "/listpd": "pdleader pdnodes",
			"/query/default": "eng_type epoch expire_policy fsync_optimized partition_hash partition_num partitions replicator",
			"/cluster/stats": "stable", "/cluster/steps": "steps", "/cluster/health": "findings namespaces nodes partitions settings stable verdict",
		} {
			if got := keys(t, get(path, 200)); got != want {
				t.Errorf("%s has %s, want %s", path, got, want)
			}
		}
		if got := fmt.Sprint(get("/namespaces", 200)["namespaces"]); got != "[default]" {
			t.Errorf("namespaces are %s", got)
		}
		nodes := get("/datanodes", 200)["nodes"].([]any)
		if len(nodes) != 3 || keys(t, nodes[0]) != node || nodes[0].(map[string]any)["redis_port"] != "12381" || nodes[0].(map[string]any)["dc_info"] != "dc1" {
			t.Errorf("data nodes are %v", nodes)
		}
		drivers := get("/listpd", 200)
		if d := drivers["pdleader"].(map[string]any); keys(t, d) != "Hostname HttpPort ID NodeIP Version" || d["ID"] != address || len(drivers["pdnodes"].([]any)) != 1 {
			t.Errorf("drivers are %v", drivers)
		}
		query := get("/query/default", 200)
		p := query["partitions"].(map[string]any)["1"].(map[string]any)
		if keys(t, p) != "leader replicas" || keys(t, p["leader"]) != node || p["leader"].(map[string]any)["node_id"] != "2" || len(p["replicas"].([]any)) != 3 {
			t.Errorf("partition 1 is %v", p)
		}
		if status := w.call("GET", address, fmt.Sprintf("/query/default?epoch=%.0f", query["epoch"]), nil); status != http.StatusNotModified {
			t.Errorf("same epoch: status %d", status)
		}
		if got := keys(t, get("/query/none", 404)); got != "message" {
			t.Errorf("an error has %s", got)
		}
		if status := w.call("GET", address, "/ping", nil); status != 200 {
			t.Errorf("ping: status %d", status)
		}
	})
}

// TestFollower checks that a driver that doesn't lead answers questions, refuses changes, and names
// the leader.
func TestFollower(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		first, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/upgrade/begin", first)
		second, _ := w.drive(store.Drivers(), store, nil)
		var h Health
		if w.call("GET", second, "/cluster/health", &h); !h.Settings.Upgrading || len(h.Partitions) != 2 || !h.Partitions[0].Quorum {
			t.Errorf("health %+v", h)
		}
		for _, change := range []string{
			"POST /cluster/balance?enable=true", "POST /cluster/node/remove?remove_node=1", "DELETE /cluster/partition/remove_node?namespace=default&partition=0&node=1",
			"POST /cluster/upgrade/begin", "POST /cluster/upgrade/done", "POST /cluster/namespace/create?namespace=n&partition_num=1&replicator=1",
			"POST /cluster/namespace/meta/update?namespace=default&replicator=1", "POST /stable/nodenum?number=1", "DELETE /cluster/steps?partition=default-0",
		} {
			method, path, _ := strings.Cut(change, " ")
			var answer map[string]string
			if status := w.call(method, second, path, &answer); status != 400 || answer["message"] != "E_FAILED_ON_NOT_LEADER" || answer["leader"] != first {
				t.Errorf("%s: %d %v", change, status, answer)
			}
		}
		w.await(1, 2, 3)
	})
}

// TestBadRequests checks that nonsense gets an error that says so, and changes nothing.
func TestBadRequests(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/balance?enable=false&window=3-5", address)
		var h Health
		testkit.Eventually(t, "three stable nodes", func() bool {
			w.call("GET", address, "/cluster/health", &h)
			return h.Settings.StableNodes == 3
		})
		revision := store.View().Revision
		for request, want := range map[string]string{
			"POST /cluster/balance":                                                                  "400 parameter enable",
			"POST /cluster/balance?enable=true&window=25":                                            "400 balance window",
			"POST /cluster/node/remove":                                                              "400 parameter remove_node is missing",
			"POST /cluster/node/remove?remove_node=one":                                              "400 no data node's id",
			"POST /cluster/node/remove?remove_node=9":                                                "404 no data node 9",
			"POST /cluster/node/remove?remove_node=1&by=1":                                           "400 can't replace",
			"DELETE /cluster/partition/remove_node?namespace=default&partition=7&node=1":             "404 no partition default-7",
			"DELETE /cluster/partition/remove_node?namespace=default&node=1":                         "400 partition",
			"POST /stable/nodenum?number=4":                                                          "400 want 1 to 3",
			"DELETE /cluster/steps?partition=default-0":                                              "404 no step runs",
			"POST /cluster/namespace/create?namespace=n&partition_num=0&replicator=1":                "400 0 partitions",
			"POST /cluster/namespace/create?namespace=n&partition_num=1024&replicator=1":             "400 1024 partitions",
			"POST /cluster/namespace/create?namespace=n&partition_num=4&replicator=6":                "400 6 replicas",
			"POST /cluster/namespace/create?namespace=n-1&partition_num=4&replicator=1":              "400 letters, digits",
			"POST /cluster/namespace/create?namespace=default&partition_num=4&replicator=1":          "409 exists already",
			"POST /cluster/namespace/create?namespace=n&partition_num=4&replicator=1&colour=red":     "400 unknown parameter",
			"POST /cluster/namespace/create?namespace=n&partition_num=4&replicator=1&engtype=mem":    "400 want rockredis",
			"POST /cluster/namespace/create?namespace=n&partition_num=4&replicator=1&tags=a,,b":      "400 parameter tags",
			"POST /cluster/namespace/meta/update?namespace=none&replicator=1":                        "404 not found",
			"POST /cluster/namespace/meta/update?namespace=default&replicator=x":                     "400 want a number",
			"POST /cluster/namespace/meta/update?namespace=default&replicator=1&partition_num=9":     "400 can't change after the namespace was created: it decides",
			"POST /cluster/namespace/meta/update?namespace=default&tombstone_ttl=soon":               "400 want whole seconds",
			"POST /cluster/namespace/meta/update?namespace=default&expiration_policy=local_deletion": "400 can't change after creation",
			"POST /cluster/namespace/meta/update?namespace=default&expiration_policy=never":          "400 want consistency_deletion",
			"DELETE /cluster/namespace/delete":                                                       "400 parameter namespace",
			"DELETE /cluster/namespace/delete?namespace=none":                                        "404 not found",
			"DELETE /cluster/namespace/delete?namespace=default&partition=1":                         "400 whole namespace",
			"DELETE /cluster/namespace/delete?namespace=default&grace=long":                          "400 parameter grace",
			"POST /cluster/namespace/delete?namespace=default&grace=721h":                            "400 want 0",
			"POST /cluster/namespace/undelete?namespace=default":                                     "409 isn't deleted",
		} {
			method, path, _ := strings.Cut(request, " ")
			var answer map[string]string
			status := w.call(method, address, path, &answer)
			code, text, _ := strings.Cut(want, " ")
			if fmt.Sprint(status) != code || !strings.Contains(answer["message"], text) {
				t.Errorf("%s: %d %s, want %s", request, status, answer["message"], want)
			}
		}
		if now := store.View().Revision; now != revision {
			t.Errorf("the metadata changed from revision %d to %d", revision, now)
		}
		if w.call("GET", address, "/cluster/health", &h); h.Settings != (shownSettings{Window: "3,5", StableNodes: 3}) {
			t.Errorf("settings are %+v", h.Settings)
		}
	})
}

// TestCreateNamespace creates a namespace with every parameter.
func TestCreateNamespace(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 1)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/namespace/create?namespace=n&partition_num=4&replicator=3&partition_hash=murmur3&optimizedfsync=true&expiration_policy=wait_compact"+
			"&data_version=value_header_v1&engtype=rockredis&tags=dc_info%3Ddc1&conflict_policy=element&read_mode=quorum&password=p&forward=false&retain_seconds=60&retain_bytes=70", address)
		got := store.View().Namespaces["n"].Namespace
		want, _ := metatest.Namespace("n", 4, 3)
		want.PartitionHash, want.OptimizedFsync, want.ConflictPolicy, want.ReadMode, want.Password, want.Forward = "murmur3", true, "element", "quorum", "p", false
		want.RetainSeconds, want.RetainBytes, want.Tags = 60, 70, map[string]string{"dc_info": "dc1"}
		want.MagicCode, want.MinGID, want.EventFormat = got.MagicCode, got.MinGID, 1 // the nodes name no format
		if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// TestTags changes the tags that a live namespace's replicas require. Its replica moves to the
// node that has them.
func TestTags(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 1, 1)
		n := store.View().Nodes[3].Node
		n.Tags = map[string]string{"ssd": ""}
		if _, err := store.RegisterNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/namespace/meta/update?namespace=default&tags=ssd", address)
		w.await(3)
	})
}

// TestDeleteNamespace deletes a namespace, brings it back, and deletes it for good.
func TestDeleteNamespace(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 2, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("DELETE", "/cluster/namespace/delete?namespace=default&partition=**", address)
		magic := store.View().Namespaces["default"].MagicCode
		var h Health
		w.call("GET", address, "/cluster/health", &h)
		testkit.Eventually(t, "the deletion", func() bool {
			w.call("GET", address, "/cluster/health", &h)
			return len(h.Namespaces) == 1 && h.Namespaces[0].Deleted
		})
		if kept := h.Namespaces[0].KeptSeconds; kept > 24*3600 || kept < 24*3600-1 {
			t.Errorf("the data is kept for %d s, want a day", kept)
		}
		var answer map[string]any
		if status := w.call("GET", address, "/query/default", &answer); status != 404 || !strings.Contains(fmt.Sprint(answer["message"]), "undelete default") {
			t.Errorf("its partitions: %d %v", status, answer)
		}
		if w.call("GET", address, "/namespaces", &answer); fmt.Sprint(answer["namespaces"]) != "[]" {
			t.Errorf("the namespaces are %v", answer)
		}
		if status := w.call("POST", address, "/cluster/namespace/create?namespace=default&partition_num=1&replicator=1", &answer); status != 409 || !strings.Contains(fmt.Sprint(answer["message"]), "--grace 0") {
			t.Errorf("creating one of the name: %d %v", status, answer)
		}
		w.command("POST", "/cluster/namespace/undelete?namespace=default", address)
		if store.View().Namespaces["default"].Deleted() {
			t.Error("it is still deleted")
		}
		w.command("POST", "/cluster/namespace/delete?namespace=default&grace=1h", address)
		w.command("POST", "/cluster/namespace/delete?namespace=default&grace=0", address)
		testkit.Eventually(t, "the order to purge", func() bool { return store.View().Purged(magic) != nil })
		testkit.Eventually(t, "the purge in the report", func() bool {
			w.call("GET", address, "/cluster/health", &h)
			return len(h.Purges) == 1 && len(h.Namespaces) == 0
		})
		if p := h.Purges[0]; p.Name != "default" || len(p.Nodes) != 3 || len(p.Away) != 0 {
			t.Errorf("purged is %+v", p)
		}
		w.command("POST", "/cluster/namespace/create?namespace=default&partition_num=1&replicator=1", address)
		if v := store.View(); v.Purged(magic) == nil || v.Purged(v.Namespaces["default"].MagicCode) != nil {
			t.Errorf("the orders are %v", v.Purges)
		}
	})
}

// TestCancel cancels a copy that doesn't get on. What it has begun is removed, and nothing new
// begins.
func TestCancel(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 4, 1, 3)
		w.slow = true
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/node/remove?remove_node=1", address)
		var answer struct{ Steps []ShownStep }
		testkit.Eventually(t, "a step that copies", func() bool {
			w.call("GET", address, "/cluster/steps", &answer)
			return len(answer.Steps) == 1 && answer.Steps[0].Doing == "node 4 copies the data"
		})
		if s := answer.Steps[0]; s.Partition != "default-0" || s.Kind != "move" || s.From != 1 || s.To != 4 || s.Reason == "" || s.Left == nil || s.Remaining == nil {
			t.Errorf("the step is %+v", s)
		}
		w.command("DELETE", "/cluster/steps?partition=default-0", address)
		w.command("POST", "/cluster/node/remove?remove_node=1&restore=true", address)
		w.await(1, 2, 3)
	})
}

// A web page of somebody else can't move replicas.
func TestForeignPages(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		w.command("POST", "/cluster/balance?enable=true", address)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/cluster/balance?enable=false", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Origin", "http://page.example")
		resp, err := w.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("status %d, want %d", resp.StatusCode, http.StatusForbidden)
		}
	})
}
