package roles

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

func TestHoldsOfOthers(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		cl, operator := w.cluster(home, firstNode), w.as(tokenHolder)
		n, ctx := cl.nodes[0], w.t.Context()
		const reader = " on >secret %R~* +xread"
		operator.redis(n.shared, shopLogin, "ACL SETUSER ann"+reader, "ACL SETUSER bob"+reader, "SET k v")
		hook := changefeed.Spec{ID: "hook", Namespace: "shop", SinkURI: webhook, Generation: 1}
		hook.SetDefaults()
		w.must(cl.store.Changefeeds().Create(ctx, hook))
		w.must(cl.store.Changefeeds().Create(ctx, link()))
		w.pause(time.Second)
		dial := func(r role, user, password string) *feed.Consumers {
			login := grpc.WithPerRPCCredentials(direct.Login{User: user, Password: password})
			c := feed.NewConsumers([]string{n.grpc}, w.as(r).dial.Option(), login)
			w.t.Cleanup(func() { _ = c.Close() })
			return c
		}
		callers := map[string]*feed.Consumers{
			"ann": dial(allRoles[0], "ann", "secret"), "bob": dial(allowed, "shop/bob", "secret"),
			"password": dial(allowed, "", password), "syncer": dial(syncerRole, "", ""),
			"operator": dial(certifiedPerson, "", ""),
		}
		for _, hold := range []struct{ id, owner, may string }{
			{"cache", "ann", "ann password syncer operator"},
			{"search", "password", "password syncer operator"},
			{"group/mailers", "operator", "password syncer operator"},
			{"changefeed/link", "syncer", "syncer operator"},
			{"changefeed/hook", "operator", "operator"},
		} {
			for name, c := range callers {
				_, err := callers[hold.owner].Set(ctx, "shop", 0, hold.id, event.LogStart)
				w.must(err)
				_, moved := c.SetBack(ctx, "shop", 0, hold.id, event.LogStart)
				removed := c.Remove(ctx, "shop", 0, hold.id)
				want, stays := codes.OK, !strings.Contains(hold.may, name)
				if stays {
					want = codes.PermissionDenied
				}
				_, stats := operator.http(http.MethodGet, n.http+"/logsync/stats")
				if status.Code(moved) != want || status.Code(removed) != want || strings.Contains(stats, hold.id) != stays {
					w.t.Errorf("%s changes %s: got %v and %v, want %s", name, hold.id, moved, removed, want)
				}
				w.pause(time.Minute / 4) // for the quota of refusals
			}
		}
		lines := w.audited(filepath.Join(n.dir, "audit.log"))
		for _, want := range []string{
			"(remove)|map[id:cache namespace:shop user:ann]|\n",
			"(remove)|map[id:changefeed/hook namespace:shop user:ann]|PermissionDenied\n",
			`operator "ann" by certificate|Feed/SetConsumer (remove)|map[id:changefeed/hook namespace:shop]|` + "\n",
		} {
			if !strings.Contains(lines, want) {
				w.t.Errorf("the audit log lacks %sin\n%s", want, lines)
			}
		}
	})
}
