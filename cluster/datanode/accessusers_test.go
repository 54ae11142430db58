package datanode

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// usersScene is a node whose namespace secret has users, and a client from outside.
type usersScene struct {
	t     *testing.T
	n     *testNode
	from  direct.Dial
	admin *redis.Client
}

func startWithUsers(t *testing.T, allow ...netip.Prefix) *usersScene {
	n, outside := startGuarded(t, func(o *Options) { o.Allow = allow })
	s := &usersScene{t: t, n: n}
	s.from = func(ctx context.Context, addr string) (net.Conn, error) { return outside.dialContext(ctx, "", addr) }
	s.admin = n.connect(redis.Options{Addr: n.redis, Username: "secret", Password: "sésame"})
	for _, user := range []string{"admin on >pw +@all ~*", "reader on >pw +@read ~*", "writer on >pw +@all %W~*",
		"partial on >pw +@all ~t:*", "pinger on >pw +ping ~*", "asleep off >pw +@all ~*", "anybody on nopass +@all ~*"} {
		s.do("ACL SETUSER " + user)
	}
	s.admin = n.connect(redis.Options{Addr: n.redis, Username: "secret/admin", Password: "pw"})
	s.do("SET t:k v")
	return s
}

func (s *usersScene) do(line string) {
	s.t.Helper()
	var args []any
	for word := range strings.FieldsSeq(line) {
		args = append(args, word)
	}
	must(s.t, s.admin.Do(s.t.Context(), args...).Err())
}

func (s *usersScene) login(user, password string) {
	s.t.Setenv(direct.UserEnv, user)
	s.t.Setenv(direct.PasswordEnv, password)
}

func (s *usersScene) status(method, path, user, password string) int {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.n.http+path,
		strings.NewReader(`{"delete_all": true}`))
	must(s.t, err)
	req.SetBasicAuth(user, password)
	client := direct.HTTP(1, s.from)
	defer client.CloseIdleConnections()
	resp, err := client.Do(req)
	must(s.t, err)
	must(s.t, resp.Body.Close())
	return resp.StatusCode
}

func TestUsersNeedAllKeysOverGRPCAndHTTP(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := startWithUsers(t, netip.MustParsePrefix("10.9.0.2/32")) // HTTP takes no changes from other addresses
		const readAll, wrong = "the right to read all keys", "wrong user or password"
		for _, c := range []struct {
			user, password, refusal string
			writes                  bool
		}{
			{"reader", "pw", "", false}, {"secret/reader", "pw", "", false}, {"admin", "pw", "", true},
			{"default", "sésame", "", true}, {"writer", "pw", readAll, true}, {"partial", "pw", readAll, false},
			{"pinger", "pw", readAll, false}, {"reader", "sésame", wrong, false}, {"asleep", "pw", wrong, false},
			{"anybody", "pw", "", true}, {"other/reader", "pw", wrong, false},
			{"nobody", "pw", "has a password", false},
		} {
			s.login(c.user, c.password)
			wants(t, "tail as "+c.user, tail(s.n, "secret", s.from), c.refusal)
			if got := s.status(http.MethodGet, "/topn/secret", c.user, c.password); got == 200 != (c.refusal == "") {
				t.Errorf("hot keys as %s: status %d", c.user, got)
			}
			if got := s.status(http.MethodPost, "/kv/delrange/secret/u", c.user, c.password); got == 200 != c.writes {
				t.Errorf("deleting a range as %s: status %d", c.user, got)
			}
		}
	})
}

func TestUsersOfOtherAddressesNeedAPassword(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := startWithUsers(t)
		s.login("anybody", "pw")
		wants(t, "tail with nopass", tail(s.n, "secret", s.from), "wrong user or password")
		s.login("reader", "pw")
		wants(t, "tail with a password", tail(s.n, "secret", s.from), "")
	})
}

func TestStreamEndsWithItsUsersRight(t *testing.T) {
	for _, c := range []struct{ user, password, change string }{
		{"reader", "pw", "ACL SETUSER reader resetkeys ~t:*"}, {"reader", "pw", "ACL DELUSER reader"},
		{"", "sésame", "ACL SETUSER default off"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			s := startWithUsers(t)
			s.login(c.user, c.password)
			conn, err := direct.GRPC(s.n.grpc, s.from.Option())
			must(t, err)
			defer conn.Close()
			stream, err := feedpb.NewFeedClient(conn).Subscribe(t.Context(), &feedpb.SubscribeRequest{
				Namespace: "secret", From: &feedpb.SubscribeRequest_Latest{Latest: true}, Follow: true,
			})
			must(t, err)
			_, err = stream.Recv()
			must(t, err)
			s.do(c.change)
			s.do("SET t:later v")
			for {
				m, err := stream.Recv()
				if err != nil {
					break
				}
				if m.GetBatch() != nil {
					t.Fatalf("after %s the stream has shown a change", c.change)
				}
			}
		})
	}
}
