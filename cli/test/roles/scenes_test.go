package roles

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/meta/remote/remotepb"
	"github.com/zankv/zankv/replay/syncer"
)

const (
	shopLogin    = "AUTH shop " + password
	billingLogin = "AUTH billing the-password-of-billing"
)

func TestLogins(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n := w.cluster(home, firstNode).nodes[0]
		r := w.as(shopper).redis(n.shared)
		r.want("AUTH @operator "+password, "-WRONGPASS")
		r.want("CONFIG RESETSTAT", "-DENIED")
		r.want("HELLO 2 AUTH @operator "+token, "*14")
		r.want("CONFIG RESETSTAT", "+OK")
		r.want("SET open:t:k v", "+OK")
		r.want("GET shop:t:k", "-NOAUTH")
		r.want(shopLogin, "+OK")
		r.want("CONFIG RESETSTAT", "+OK")
		r.want("RESET", "+RESET")
		r.want("GET open:t:k", "-DENIED")
		r.want(shopLogin, "+OK")
		r.want("CONFIG RESETSTAT", "-NOPERM")
		r.want("QUIT", "+OK")

		w.as(certifiedPerson).redis(n.shared).want("CONFIG RESETSTAT", "+OK")
		w.as(syncerRole).redis(n.shared).want("GET open:t:k", "-DENIED")
	})
	inWorld(t, byAddress, func(w *world) {
		w.as(shopper).redis(w.cluster(home, firstNode).nodes[0].shared).want(`AUTH @operator ""`, "-WRONGPASS")
	})
}

func TestPasswordReachesOnlyItsNamespace(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n := w.cluster(home, firstNode).nodes[0]
		shop, second := w.as(shopper).redis(n.shared, shopLogin), w.as(shopper).redis(n.shop, "AUTH "+password)
		billing := w.as(shopper).redis(n.shared, billingLogin, "CLIENT SETNAME theirs")
		operator := w.as(tokenHolder).redis(n.shared, "CONFIG SET slowlog-log-slower-than 0")
		theirs := billing.do("CLIENT ID")[1:]
		_, err := billing.Write([]byte("BLPOP t:q 0\r\n"))
		w.must(err)
		w.pause(time.Second)

		shop.want("CONFIG SET notify-keyspace-events KEA", "+OK")
		shop.want("CONFIG SET notify-keyspace-events KEA MaxClients 1", "-NOPERM")
		shop.want("CLIENT UNBLOCK "+theirs, ":0")
		shop.want("CLIENT KILL ID "+theirs, ":0")
		shop.want("CLIENT TRACKING on REDIRECT "+theirs, "-ERR")
		if list := shop.do("CLIENT LIST"); strings.Count(list, "\n") != 2 || strings.Contains(list, "theirs") {
			t.Errorf("CLIENT LIST of shop: %s", list)
		}
		shop.want("CLIENT KILL TYPE normal", ":1")
		if _, err := second.in.ReadByte(); err == nil {
			t.Error("the other connection of shop is open")
		}

		operator.want("SET open:t:k not-for-the-shop", "+OK")
		log := shop.do("SLOWLOG GET 100")
		if strings.Contains(log, "not-for-the-shop") || !strings.Contains(log, "KILL") {
			t.Errorf("SLOWLOG GET of shop: %s", log)
		}
		shop.want("MONITOR", "+OK")
		operator.want("SET open:t:k not-for-the-shop", "+OK")
		w.as(shopper).redis(n.shared, shopLogin, "SET t:k own")
		for line := ""; !strings.Contains(line, `"own"`); {
			if line = shop.reply(); strings.Contains(line, "not-for-the-shop") {
				t.Errorf("MONITOR of shop: %s", line)
			}
		}
		operator.want("CLIENT UNBLOCK "+theirs, ":1")
		operator.want("CLIENT KILL ID "+theirs, ":1")
	})
}

const (
	webhook       = "https://127.0.0.1:1/hooks/SECRET?key=SECRET&zankv-timeout=5s"
	listedWebhook = "https://127.0.0.1:1/…?key=…&zankv-timeout=5s"
)

func TestAPasswordIsToldThatItNeedsTheOperator(t *testing.T) {
	inWorld(t, byAddress, func(w *world) {
		c := w.as(shopper)
		feeds := adminpb.NewChangefeedsClient(c.grpc(w.cluster(home, firstNode).nodes[0].grpc))
		spec := &adminpb.Spec{Id: "hook", Namespace: "shop", SinkUri: webhook}
		_, err := feeds.Create(c.context(), &adminpb.CreateRequest{Spec: spec})
		if !strings.Contains(status.Convert(err).Message(), "only the operator") {
			t.Errorf("got %v", err)
		}
	})
}

func TestOnlyTheOperatorDefinesSinks(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		cl := w.cluster(home, firstNode)
		operator := w.as(tokenHolder)
		feeds := func(c *caller) adminpb.ChangefeedsClient {
			return adminpb.NewChangefeedsClient(c.grpc(cl.nodes[0].grpc))
		}
		create := func(c *caller, id, uri, runner string) error {
			spec := &adminpb.Spec{Id: id, Namespace: "shop", SinkUri: uri, Runner: runner}
			_, err := feeds(c).Create(c.context(), &adminpb.CreateRequest{Spec: spec})
			return err
		}
		w.must(create(operator, "hook", webhook, ""))
		w.must(create(w.as(syncerRole), "link", link().SinkURI, changefeed.RunBySyncer))
		if err := create(operator, "copy", listedWebhook, ""); status.Code(err) != codes.InvalidArgument {
			t.Errorf("a URI from a list: %v", err)
		}

		file := "file://" + t.TempDir()
		for _, r := range []role{shopper, allowed, syncerRole} {
			c := w.as(r)
			update := func(req *adminpb.UpdateRequest) error {
				req.Restart = true
				_, err := feeds(c).Update(c.context(), req)
				return err
			}
			_, paused := feeds(c).Pause(c.context(), &adminpb.PauseRequest{Id: "hook"})
			definition, _ := json.Marshal(changefeed.Spec{ID: "x", Namespace: "shop", SinkURI: file})
			for what, err := range map[string]error{
				"a file":                 create(c, "x", file, ""),
				"a file run by a syncer": create(c, "x", file, changefeed.RunBySyncer),
				"a link run by nodes":    create(c, "x", link().SinkURI, ""),
				"a link becomes a file":  update(&adminpb.UpdateRequest{Id: "link", SinkUri: &file}),
				"a link gets an archive": update(&adminpb.UpdateRequest{Id: "link", Archive: &file}),
				"a link goes to nodes":   update(&adminpb.UpdateRequest{Id: "link", Runner: new("")}),
				"a webhook is changed":   update(&adminpb.UpdateRequest{Id: "hook", Digests: new(true)}),
				"a webhook is paused":    paused,
				"a file through sessions": inSession(c, cl,
					&remotepb.Request{What: &remotepb.Request_Create{Create: definition}}),
				"a webhook is claimed": inSession(c, cl,
					&remotepb.Request{What: &remotepb.Request_Claim{Claim: &remotepb.Claim{Changefeed: "hook"}}}),
			} {
				if status.Code(err) != codes.PermissionDenied {
					t.Errorf("%s: %s: %v", c.name, what, err)
				}
			}
		}

		for _, c := range []*caller{operator, w.as(shopper)} {
			list, err := feeds(c).List(c.context(), &adminpb.ListRequest{Namespace: "shop"})
			w.must(err)
			if got := list.Changefeeds[0].Spec.SinkUri; !strings.HasPrefix(got, listedWebhook) {
				t.Errorf("%s: the list has %s", c.name, got)
			}
		}
		list, err := feeds(w.as(allowed)).List(w.t.Context(), &adminpb.ListRequest{})
		if err != nil || list.Changefeeds != nil {
			t.Errorf("an allowed address sees changefeeds of shop: %v, %v", list, err)
		}
	})
}

// inSession sends a request after the first view has come, and returns the error that ends the session. It
// returns nil if the request is answered, and fails the test if the view has a secret.
func inSession(c *caller, cl *cluster, request *remotepb.Request) error {
	ctx, cancel := context.WithCancel(c.context())
	defer cancel()
	stream, err := remotepb.NewRegistryClient(c.grpc(cl.nodes[0].grpc)).Session(ctx)
	c.must(err)
	hello := &remotepb.Hello{Version: 1, Process: "test"}
	_ = stream.Send(&remotepb.ClientMessage{What: &remotepb.ClientMessage_Hello{Hello: hello}}) // Recv has the reason
	for {
		m, err := stream.Recv()
		switch {
		case err != nil || m.GetResponse() != nil:
			return err
		case strings.Contains(m.String(), "SECRET"):
			c.t.Errorf("%s is shown %s", c.name, m)
		}
		if m.GetChanges() != nil {
			_ = stream.Send(&remotepb.ClientMessage{What: &remotepb.ClientMessage_Request{Request: request}})
		}
	}
}

// TestClusterWorksWithAToken has no certificates. The driver's address is unknown to the nodes.
func TestClusterWorksWithAToken(t *testing.T) {
	inWorld(t, setup{token: token}, func(w *world) {
		cl := w.cluster(home, firstNode, "10.0.0.2")
		cl.startDriver()
		operator := w.as(tokenHolder)
		first, second := operator.redis(cl.nodes[0].shared, shopLogin), operator.redis(cl.nodes[1].shared, shopLogin)
		for i := range 8 {
			first.want(fmt.Sprintf("SET t:%d v", i), "+OK")
			second.want(fmt.Sprintf("GET t:%d", i), "v")
		}
		second.want("SUBSCRIBE news", "*3")
		w.pause(time.Second)
		first.want("PUBLISH news hello", ":")
		if got := second.reply(); !strings.HasSuffix(got, "hello") {
			t.Errorf("the subscriber got %q", got)
		}
		code, body := operator.http(http.MethodPost, cl.nodes[0].http+"/synceronly?enable=false")
		if code != http.StatusOK {
			t.Errorf("a node passes a change on: %d %s", code, body)
		}
		code, body = operator.http(http.MethodGet, cl.driver+"/querytable/stats?namespace=shop")
		if code != http.StatusOK || !strings.Contains(body, `"complete": true`) {
			t.Errorf("the driver asks for tables: %d %s", code, body)
		}
		code, body = operator.http(http.MethodPost,
			cl.driver+"/cluster/namespace/meta/update?namespace=shop&replicator=2")
		if code != http.StatusOK {
			w.t.Fatalf("more replicas: %d %s", code, body)
		}
		testkit.Await(w.t, "the driver has added replicas", func() error {
			w.pause(time.Second)
			_, body := operator.http(http.MethodGet, cl.nodes[0].http+"/raft/stats?namespace=shop&leader_only=false")
			if strings.Count(body, `"raft_replica_id"`) != 4 { // two groups of two
				_, steps := operator.http(http.MethodGet, cl.driver+"/cluster/steps")
				return fmt.Errorf("%s %s", body, steps)
			}
			return nil
		})
	})
}

// TestSyncer replicates with nothing but a syncer's certificate, and tries the syncer's own routes.
func TestSyncer(t *testing.T) {
	routes := expectations(t, "syncer", routesOf(t, "replay/syncer"))
	inWorld(t, requiredTLS, func(w *world) {
		source, target := w.cluster(home, firstNode).nodes[0], w.cluster("b", "10.0.1.1").nodes[0]
		w.as(shopper).redis(source.shared, shopLogin, "SET t:k carried")
		s, err := syncer.Open(w.t.Context(), syncer.Options{
			Source: []string{source.grpc}, Target: []string{target.grpc}, Namespaces: []string{"shop"},
			Dial: []grpc.DialOption{w.as(syncerRole).dial.Option()}, MemoryBytes: syncer.MinMemory,
			Compression: new("none"), // the process has one zstd encoder, and two bubbles can't share it
		})
		w.must(err)
		w.t.Cleanup(func() { w.must(s.Close()) })
		w.run(s.Run)
		there := w.as(shopper).redis(target.shared, shopLogin)
		testkit.Eventually(w.t, "the key arrives", func() bool { return there.do("GET t:k") == "carried" })

		l, address := w.listen("10.3.0.1")
		server := &http.Server{Handler: s.Handler()}
		go func() { _ = server.Serve(l) }() // until Close
		defer server.Close()
		w.setup = byAddress // this port has no TLS
		tryRoutes(address, routes, []*caller{w.as(allRoles[0])})
	})
}

func TestAuditLog(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		cl := w.cluster(home, firstNode)
		cl.startDriver()
		n, operator, ann := cl.nodes[0], w.as(tokenHolder), w.as(certifiedPerson)
		operator.http(http.MethodPost, n.http+"/rsynclimit?limit=7000")
		operator.http(http.MethodGet, n.http+"/rsynclimit")
		ann.http(http.MethodPost, n.http+"/synceronly?enable=perhaps")
		w.as(shopper).http(http.MethodPost, n.http+"/rsynclimit?limit=8")
		_, err := adminpb.NewChangefeedsClient(ann.grpc(n.grpc)).Create(ann.context(),
			&adminpb.CreateRequest{Spec: &adminpb.Spec{Id: "hook", Namespace: "shop", SinkUri: webhook}})
		w.must(err)
		r := operator.redis(n.shared, "CONFIG SET timeout 500", "MULTI")
		r.want("CONFIG SET requirepass SECRET", "+QUEUED")
		r.want("CLIENT UNPAUSE", "+QUEUED")
		r.do("EXEC")
		ann.http(http.MethodPost, cl.driver+"/cluster/namespace/meta/update?namespace=none&password=SECRET")

		want := `operator by token|POST /rsynclimit|map[limit:7000]|
operator "ann" by certificate|POST /synceronly|map[enable:perhaps]|400 Bad Request
unauthenticated client|POST /rsynclimit|map[limit:8]|403 Forbidden
operator "ann" by certificate|Changefeeds/Create|map[id:hook namespace:shop sink_uri:https://127.0.0.1:1]|
operator by token|CONFIG SET|map[arguments:timeout 500]|
operator by token|CONFIG SET|map[arguments:requirepass (redacted)]|the reply is an error
operator by token|CLIENT UNPAUSE|map[]|
operator "ann" by certificate|POST /cluster/namespace/meta/update|map[namespace:none password:(hidden)]|404 Not Found
`
		if got := w.audited(filepath.Join(n.dir, "audit.log")) + w.audited(cl.audits); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}

// audited returns the lines of an audit log that are from strangerAddress.
func (w *world) audited(file string) (lines string) {
	text, err := os.ReadFile(file)
	w.must(err)
	for line := range strings.Lines(string(text)) {
		var e audit.Entry
		w.must(json.Unmarshal([]byte(line), &e))
		if strings.HasPrefix(e.From, strangerAddress) {
			lines += fmt.Sprintf("%s|%s|%v|%s\n", e.Who, e.What, e.Details, e.Error)
		}
	}
	return lines
}

// A node waits a moment for a changefeed that it doesn't know, and learns its namespace only then.
func TestChangefeedCreatedDuringACall(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		cl, c := w.cluster(home, firstNode), w.as(allowed)
		feeds := adminpb.NewChangefeedsClient(c.grpc(cl.nodes[0].grpc))
		time.AfterFunc(200*time.Millisecond, func() { _ = cl.store.Changefeeds().Create(w.t.Context(), link()) })
		if f, err := feeds.Get(c.context(), &adminpb.GetRequest{Id: "link"}); status.Code(err) != codes.Unauthenticated {
			w.t.Errorf("without the password of shop: got %v, %v", f, err)
		}
	})
}
