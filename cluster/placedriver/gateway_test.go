package placedriver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// TestGateway checks who is told a gateway, and which one.
func TestGateway(t *testing.T) {
	ns := &meta.NamespaceView{Namespace: meta.DefaultNamespace(), Partitions: make([]meta.PartitionView, 4)}
	v := &meta.View{Nodes: map[meta.NodeID]*meta.NodeView{}}
	for _, id := range []meta.NodeID{1, 2, 3} {
		v.Nodes[id] = &meta.NodeView{Node: meta.Node{ID: id}, Live: id != 3}
	}
	for i := range ns.Partitions {
		ns.Partitions[i].Leader.Node = meta.NodeID(i) // no leader, two live ones and a dead one
	}
	const sdk = "Go-http-client/1.1"
	want := func(what, agent, query, want string) {
		t.Helper()
		named := map[string]bool{}
		for client := range 50 {
			r := httptest.NewRequest(http.MethodGet, "/query/default"+query, nil)
			r.Header.Set("User-Agent", agent)
			r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1", client)
			named[describe(gatewayFor(r, v, ns)).ID] = true
		}
		if got := fmt.Sprint(named); got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	const none = "map[:true]"
	want("the SDK", sdk, "?epoch=0", "map[1:true 2:true]")
	want("without an epoch", sdk, "", none)
	want("curl", "curl/8", "?epoch=0", none)
	v.Nodes[1].Live, v.Nodes[2].Live = false, false
	want("without live nodes", sdk, "?epoch=0", "map[1:true 2:true 3:true]")
	for i := range ns.Partitions {
		ns.Partitions[i] = meta.PartitionView{Placement: meta.Placement{Nodes: []meta.NodeID{2, 1}}}
	}
	want("before the first election", sdk, "?epoch=0", none)
	ns.Growths = make([]meta.Growth, 1)
	want("before the first election after a growth", sdk, "?epoch=0", "map[2:true]")
	ns.Forward = false
	want("without forwarding", sdk, "?epoch=0", none)
	ns.Forward, ns.SDKRouting = true, true
	want("with sdk_routing", sdk, "?epoch=0", none)
}

// TestSDKRoutingSelectsHash checks that only the setting changes a new namespace's hash, and that
// it refuses another one.
func TestSDKRoutingSelectsHash(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		address, _ := w.drive(store.Drivers(), store, nil)
		const create = "/cluster/namespace/create?partition_num=1&replicator=1&namespace="
		w.command("POST", create+"plain", address)
		w.command("POST", create+"routed&sdk_routing=true", address)
		all := store.View().Namespaces
		if all["plain"].PartitionHash != "crc16" || all["routed"].PartitionHash != "murmur3" {
			t.Errorf("the hashes are %s and %s", all["plain"].PartitionHash, all["routed"].PartitionHash)
		}
		for _, path := range []string{
			create + "both&sdk_routing=true&partition_hash=crc16",
			"/cluster/namespace/meta/update?namespace=plain&sdk_routing=true",
		} {
			var answer map[string]any
			status := w.call("POST", address, path, &answer)
			if status != http.StatusBadRequest || !strings.Contains(fmt.Sprint(answer["message"]), "murmur3") {
				t.Errorf("%s: %d %v", path, status, answer)
			}
		}
	})
}
