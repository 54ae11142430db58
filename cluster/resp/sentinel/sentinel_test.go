package sentinel_test

import (
	"context"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cluster/resp/sentinel"
)

// serve returns a server and a connection to it.
func serve(t *testing.T, master string) (*sentinel.Server, net.Conn) {
	return serveView(t, sentinel.View{Master: master, Others: []string{"10.0.0.2:26379"}})
}

func serveView(t *testing.T, view sentinel.View) (*sentinel.Server, net.Conn) {
	host := memnet.New().Host()
	ln, err := host.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := sentinel.New(sentinel.Options{
		Namespace: "shop",
		View:      func(context.Context) sentinel.View { return view },
		Admits:    func(_ net.Conn, user string, password []byte) bool { return string(password) == user+"-secret" },
	})
	go s.Serve(t.Context(), ln)
	nc, err := host.Dial(t.Context(), ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return s, nc
}

// exchange sends a text, and returns what arrives within a second, with spaces for the ends of lines.
func exchange(nc net.Conn, text string) (reply string, ended bool) {
	nc.SetDeadline(time.Now().Add(time.Second))
	io.WriteString(nc, text)
	got, err := io.ReadAll(nc)
	return strings.ReplaceAll(string(got), "\r\n", " "), err == nil
}

func TestReplies(t *testing.T) {
	for _, c := range []struct{ master, command, want string }{
		{"10.0.0.1:6379", "SENTINEL get-master-addr-by-name shop", "*2 $8 10.0.0.1 $4 6379 "},
		{"[::1]:6379", "SENTINEL get-master-addr-by-name shop", "*2 $3 ::1 $4 6379 "},
		{"10.0.0.1:6379", "SENTINEL get-master-addr-by-name other", "*-1 "},
		{"10.0.0.1:6379", "SENTINEL masters", "*1 *40 $4 name $4 shop $2 ip $8 10.0.0.1 $4 port $4 6379 "},
		{"10.0.0.1:6379", "SENTINEL master other", "-ERR No such master with that name "},
		{"10.0.0.1:6379", "SENTINEL replicas shop", "*0 "},
		{"10.0.0.1:6379", "SENTINEL failover shop", "-ERR a person or a script decides"},
		{"", "SENTINEL get-master-addr-by-name shop", "-IDONTKNOW "},
		{"", "sentinel get-master-addr-by-name shop", "*-1 "},
		{"", "client|id", "-ERR unknown command"},
		{"", "SENTINEL masters", "*0 "},
		{"", "SENTINEL sentinels shop", "*1 *28 $4 name $40 "},
		{"", "AUTH cart cart-secret", "+OK "},
		{"", "AUTH wrong", "-WRONGPASS"},
		{"", "HELLO 3 AUTH cart wrong", "-WRONGPASS"},
		{"", "HELLO 3 AUTH cart cart-secret SETNAME me", "%6 $6 server "},
		{"", "ROLE", "*2 $8 sentinel *1 $4 shop "},
		{"", "GET key", "-ERR unknown command"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			_, nc := serve(t, c.master)
			if got, _ := exchange(nc, c.command+"\r\n"); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s with the master %q: got %q, want %q", c.command, c.master, got, c.want)
			}
		})
	}
}

func TestSubscriberHearsSwitchAfterHours(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s, nc := serve(t, "")
		s.Observe("10.0.0.1:1")
		exchange(nc, "SUBSCRIBE +switch-master\r\n")
		time.Sleep(5 * time.Hour)
		s.Observe("10.0.0.2:2")
		synctest.Wait()
		const want = "*3 $7 message $14 +switch-master $26 shop 10.0.0.1 1 10.0.0.2 2 "
		if got, _ := exchange(nc, ""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// An event arrives while the question for the master waits for the end of a switch.
func TestEventFollowsAWaitingReply(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s, nc := serveView(t, sentinel.View{InContact: true})
		exchange(nc, "HELLO 3\r\nSUBSCRIBE +switch-master\r\n")
		time.AfterFunc(time.Millisecond, func() { s.Observe("a:1") })
		early, _ := exchange(nc, "SENTINEL get-master-addr-by-name shop\r\n")
		late, _ := exchange(nc, "")
		if got := early + late; !strings.HasPrefix(got, "-IDONTKNOW") || !strings.Contains(got, "+switch-master") {
			t.Errorf("got %q", got)
		}
	})
}

func TestEvents(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s, nc := serve(t, "")
		exchange(nc, "PSUBSCRIBE *\r\n")
		for _, step := range [][2]string{
			{"", ""}, {"a:1", "-sdown +switch-master"}, {"a:1", ""},
			{"", "+sdown +odown"}, {"", ""}, {"a:1", "-sdown -odown"},
			{"b:1", "+sdown +odown +new-epoch +switch-master +slave +sdown"},
			{"", "+sdown +odown"}, {"a:1", "+new-epoch +switch-master +slave +sdown"},
		} {
			s.Observe(step[0])
			text, _ := exchange(nc, "")
			if got := strings.Join(regexp.MustCompile(`[+-][a-z-]+`).FindAllString(text, -1), " "); got != step[1] {
				t.Errorf("with the master %q: got %q, want %q", step[0], got, step[1])
			}
		}
	})
}

func TestLargeCommandEndsConnection(t *testing.T) {
	for _, text := range []string{"*1\r\n$100000\r\n", "*100000\r\n", "PING "} {
		testkit.Bubble(t, func(t *testing.T) {
			_, nc := serve(t, "")
			if got, ended := exchange(nc, text+strings.Repeat("x", 5000)); !strings.HasPrefix(got, "-ERR Protocol error") || !ended {
				t.Errorf("%q: got %q, ended: %v", text, got, ended)
			}
		})
	}
}
