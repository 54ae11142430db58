package roles

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cluster/nodeapi"
)

func (w *world) wantAudited(n *node, want string) {
	w.t.Helper()
	if got := w.audited(filepath.Join(n.dir, "audit.log")); got != want {
		w.t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestBodiesAreAudited(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n, operator := w.cluster(home, firstNode).nodes[0], w.as(tokenHolder)
		operator.redis(n.shared, shopLogin, "SET t:k v")
		removal, err := json.Marshal(nodeapi.MemberChange{Partition: "shop-0", Node: 7, Replica: 3})
		w.must(err)
		for _, r := range [][2]string{
			{"/kv/delrange/shop/t", `{"start_from": "YQ=="}`},
			{"/switch?kind=read", `{"shop": {"call": {"kind": "close", "force": true}},
				"open": {"call": {"kind": "commit", "revision": 99}}, "none": {}}`},
			{"/cluster/node/remove", string(removal)},
		} {
			operator.send(http.MethodPost, n.http+r[0], r[1])
		}
		w.wantAudited(n,
			`operator by token|POST /kv/delrange/shop/t|map[dryrun:false end:"t;" keys:1 namespace:shop start:"t:a"]|
operator by token|POST /switch|map[kind:read namespace:none outcome:failed]|no such namespace
operator by token|POST /switch|map[force:false kind:commit namespace:open outcome:refused]|`+
				`the role of a has changed since it was read
operator by token|POST /switch|map[force:true kind:close namespace:shop outcome:done]|
operator by token|POST /cluster/node/remove|map[node:7 partition:shop-0 replica:3]|400 Bad Request
`)
	})
}

func TestRefusalsAreAudited(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n, c := w.cluster(home, firstNode).nodes[0], w.as(allRoles[0])
		c.http(http.MethodPost, n.http+"/switch")
		c.http(http.MethodGet, n.http+"/topn/shop")
		_, _ = adminpb.NewChangefeedsClient(c.grpc(n.grpc)).Remove(c.context(), &adminpb.RemoveRequest{Id: "hook"})
		const subscribe = "/zankv.feed.v1.Feed/Subscribe"
		_ = call(c.context(), c.grpc(n.grpc), subscribe, methods()[subscribe])
		w.as(allowed).redis(n.shared, shopLogin, "ACL SETUSER ann on >secret ~a* +get")
		r := c.redis(n.shared, shopLogin)
		for _, line := range []string{"AUTH shop guess", "CLIENT PAUSE 1", "AUTH shop/ann secret", "FLUSHALL", "GET k"} {
			r.do(line)
		}
		for range 100 { // only two fit into the quota
			c.http(http.MethodPost, n.http+"/kv/optimize")
		}
		w.wantAudited(n, `unauthenticated client|POST /switch|map[]|403 Forbidden
unauthenticated client|GET /topn/shop|map[]|403 Forbidden
unauthenticated client|Changefeeds/Remove|map[id:hook]|PermissionDenied
unauthenticated client|Feed/Subscribe|map[namespace:shop]|Unauthenticated
unauthenticated client|login|map[for:namespace shop]|wrong password
user shop/default|CLIENT PAUSE|map[]|only the operator may do this
user shop/ann|FLUSHALL|map[]|no permission for the command
user shop/ann|ACL|map[]|no permission for the key
unauthenticated client|POST /kv/optimize|map[]|403 Forbidden
unauthenticated client|POST /kv/optimize|map[]|403 Forbidden
`)
	})
}
