package undotest

import (
	"bytes"
	"context"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
)

func TestEditedPlanAndLaterWrite(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.do("mset a 1 b 1 c 1 n 1")
		window := s.window("mset a 50 b 50 c 50 n 50")
		s.do("incr n")
		s.undo(6, window)
		edited := strings.NewReplacer(`put "a"`, `leave "a"`, `leave "n"`, `put "n"`).Replace(s.file("undo.txt"))
		s.must(os.WriteFile("undo.txt", []byte(edited), 0o600))
		s.do("set b later")
		s.apply(6, `"b": it was changed since`)
		s.want("mget a b c n", "[50 later 1 1]")
	})
}

// The lines are as 1.3.0 writes them.
func TestReleasedPlan(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("hset h a bad b 2; mset new bad s bad")
		s.must(os.WriteFile("undo.txt", []byte(`zankv-plan 1
namespace "default"
A "dc-a" "127.0.0.1:12382"
B "" ""
put "h" if=161a72d9fc17125df33951247fdb61f6 at=0 dump=BAIBYQExAWIBMgkAWC8+cyUOu2Q=
put "new" if=0d260157663be86ee830bf15ed6ecaea at=0  # now: string "bad"; future: absent
put "s" if=0d260157663be86ee830bf15ed6ecaea at=0 dump=AANvbGQJAA/Mwza1matp  # now: string "bad"; future: string "old"
`), 0o600))
		s.apply(0)
		s.want("hgetall h; mget new s", "[a 1 b 2] [<nil> old]")
	})
}

func TestPassword(t *testing.T) {
	t.Setenv(direct.PasswordEnv, "") // --password sets it for the whole process
	withSite(t, 1, func(s *site) {
		window := s.window("set k bad")
		s.cluster.SetPassword(s.T, "secret")
		s.do("wait")
		s.undo(2, window, "password")
		s.undo(0, window+" --password secret", "repairs 1 key")
		s.run(0, "zankv-repair apply undo.txt --no-confirm --password secret", "1 key written")
	})
}

func TestPlanShowsTheDifference(t *testing.T) {
	withSite(t, 1, func(s *site) {
		long := strings.Repeat("x", 500)
		s.do("set s " + long + "old; rpush l 1 2 3 4 5 6 7 8 old; zadd z 1800000000000 m")
		s.undo(0, s.window("set s "+long+"bad; lset l 8 bad; zadd z 0.1 m"))
		for _, want := range []string{
			`xbad"; future: string …"x`, `now: list of 9 (… "bad"); future: list of 9 (… "old")`,
			`("m" = 0.1); future: zset of 1 ("m" = 1800000000000)`,
		} {
			if got := s.file("undo.txt"); !strings.Contains(got, want) {
				s.Errorf("want %s in\n%s", want, got)
			}
		}
	})
}

// A client writes after undo has read the log, and before it reads the key.
func TestWriteWhilePlanning(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do("hset k a 1")
		window := s.window("hset k a bad")
		s.onRequest("DUMP", func() error { return s.send(0, "hset k a later").Err() })
		s.undo(6, window, "changed while the plan was made")
	})
}

func TestApplyResumes(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.do(many("k", 1500, "old"))
		s.undo(0, s.window(many("k", 1500, "bad")))
		s.do("set k:1 later")
		s.onRequest("RESTORE\r\n$5\r\nk:9", func() error { return net.ErrClosed })
		s.apply(1)
		s.want("mget k:0 k:999", "[old bad]")
		s.dial = s.office.Dial
		s.apply(6, "1499 keys written", " 1 left alone")
		s.want("mget k:0 k:999", "[old old]")
		s.run(0, "zankv-repair apply --no-confirm undo.txt.undo", "1499 keys written")
	})
}

// onRequest calls f before a tool sends a text. An error fails the connection.
func (s *site) onRequest(text string, f func() error) {
	s.dial = s.office.Dial
	s.alsoOnRequest(text, f)
}

// alsoOnRequest is onRequest, but keeps the earlier calls.
func (s *site) alsoOnRequest(text string, f func() error) {
	dial := s.dial
	s.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return watched{conn, text, f}, err
	}
}

type watched struct {
	net.Conn
	text string
	f    func() error
}

func (w watched) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(w.text)) {
		if err := w.f(); err != nil {
			return 0, err
		}
	}
	return w.Conn.Write(p)
}

func TestStandbyAndFeed(t *testing.T) {
	withSite(t, 2, func(s *site) {
		standby := s.standby()
		defer s.link(standby)()
		s.do("wait; hset h a 1; rpush l x y")
		window := s.window("flushdb; set new bad")
		s.do("hset h b 2; wait")
		s.undo(0, window+" --nodes "+standby.GRPC+" --origin dc-b", "no change in the window")
		s.undo(0, window+" --nodes "+standby.GRPC+" --origin dc-a", "repairs 3 keys")
		s.apply(3, "closed to clients")
		s.undo(0, window)
		s.apply(0)
		s.run(0, "zankv-cdc tail --format text --from 10s --key h", `a = "1"`, "by hset")
		s.do("wait")
		s.run(0, "zankv-repair diff --a "+s.cluster.GRPC+" --b "+standby.GRPC)
		s.clients[0] = standby.Client(0)
		s.want("hgetall h; lrange l 0 -1; exists new", "[a 1 b 2] [x y] 0")
	})
}
