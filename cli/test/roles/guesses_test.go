package roles

import (
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed/admin/adminpb"
)

// TestGuessesAreSlow sends wrong passwords in every way that a node takes one, each over a connection of its
// own and all at once. The clock is the bubble's.
func TestGuessesAreSlow(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n := w.cluster(home, firstNode).nodes[0]
		guesser := w.as(role{name: "guesser", address: "10.3.0.1"})
		redis := func(port, line string) func() { return func() { guesser.redis(port).do(line) } }
		web := func(authorization string) func() {
			return func() {
				req, _ := http.NewRequestWithContext(w.t.Context(), http.MethodGet, "http://"+n.http+"/topn/shop", nil)
				req.Header.Set("Authorization", authorization)
				if resp, err := guesser.web.Do(req); err == nil {
					_ = resp.Body.Close()
				}
			}
		}
		call := func(key, value string) func() {
			return func() {
				ctx := metadata.AppendToOutgoingContext(w.t.Context(), key, value)
				_, _ = adminpb.NewChangefeedsClient(guesser.grpc(n.grpc)).List(ctx, &adminpb.ListRequest{Namespace: "shop"})
			}
		}
		for way, guess := range map[string]func(){
			"AUTH with a namespace":  redis(n.shared, "AUTH shop guess"),
			"AUTH with a user":       redis(n.shared, "AUTH shop/ann guess"),
			"AUTH with no namespace": redis(n.shared, "AUTH nosuch guess"),
			"AUTH on its own port":   redis(n.shop, "AUTH guess"),
			"AUTH of the SDK":        redis(n.shared, "AUTH guess"),
			"AUTH with the hash":     redis(n.shared, "AUTH shop "+stored()["shop"]),
			"AUTH with a token":      redis(n.shared, "AUTH @operator guess"),
			"HELLO":                  redis(n.shared, "HELLO 2 AUTH shop guess"),
			"HTTP":                   web("Basic c2hvcDpndWVzcw=="), // shop:guess
			"HTTP with a token":      web("Bearer guess"),
			"gRPC":                   call(direct.PasswordKey, "guess"),
			"gRPC with a token":      call("authorization", "Bearer guess"),
		} {
			start := time.Now()
			var all sync.WaitGroup
			for range 20 {
				all.Go(guess)
			}
			w.pause(time.Second / 2)
			w.as(shopper).redis(n.shared, shopLogin)
			if waited := time.Since(start) - time.Second/2; waited > 0 {
				t.Errorf("%s: a client with the right password waits %s", way, waited)
			}
			if all.Wait(); time.Since(start) != time.Second {
				t.Errorf("%s: 20 guesses take %s, want 10 at once and 10 in a second", way, time.Since(start))
			}
			w.pause(time.Second)
			synctest.Wait()
		}
	})
}

func TestChangesOfIndexesAreAudited(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n := w.cluster(home, firstNode).nodes[0]
		r := w.as(shopper).redis(n.shared, shopLogin, "FT.CREATE prices SCHEMA price NUMERIC")
		r.want("FT.CREATE prices SCHEMA price NUMERIC", "-")
		r.want("FT.DROPINDEX prices", "+OK")
		want := "user shop/default|FT.CREATE|map[index:prices namespace:shop]|\n" +
			"user shop/default|FT.DROPINDEX|map[index:prices namespace:shop]|\n"
		if got := w.audited(filepath.Join(n.dir, "audit.log")); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}

func TestFlushesAreAudited(t *testing.T) {
	inWorld(t, byToken, func(w *world) {
		n := w.cluster(home, firstNode).nodes[0]
		r := w.as(shopper).redis(n.shared, shopLogin, "FLUSHALL")
		r.want("FLUSHDB NOW", "-ERR syntax")
		for _, end := range []string{"DISCARD", "EXEC"} {
			r.want("MULTI", "+OK")
			r.want("FLUSHDB ASYNC", "+QUEUED")
			r.do(end)
		}
		r.want("SELECT 1", "+OK")
		r.want("FLUSHDB", "+OK")
		want := `user shop/default|FLUSHALL|map[database:0 namespace:shop]|
user shop/default|FLUSHDB|map[database:0 namespace:shop]|
user shop/default|FLUSHDB|map[database:1 namespace:shop]|
`
		if got := w.audited(filepath.Join(n.dir, "audit.log")); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	})
}
