package resp

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestRedirectWithoutSubscription names a RESP3 connection in REDIRECT, whatever it is doing at that moment.
func TestRedirectWithoutSubscription(t *testing.T) {
	for _, state := range []string{"idle", "broadcast", "blocked", "writing", "RESP2 at first", "idle for long"} {
		t.Run(state, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newCluster(t, 1, func(o *Options) { o.IdleTimeout = 5 * time.Second }, oneNamespace(1)).nodes[0]
				c, listener := n.dial(NamespacePort), n.dial(NamespacePort)
				track := []string{"CLIENT", "TRACKING", "ON", "REDIRECT", strings.Trim(listener.do("CLIENT", "ID"), ":\r\n")}
				long := strings.Repeat("x", 8<<20)
				listener.do("HELLO", "3")
				switch state {
				case "broadcast":
					track = append(track, "BCAST")
				case "blocked":
					listener.send(encode("DELIFEQ", "queue", "0"))
					testkit.Eventually(t, "it waits", func() bool { return n.srv.Stats().Blocked == 1 })
				case "writing":
					listener.send(encode("ECHO", long))
				case "RESP2 at first":
					listener.do("HELLO", "2")
				}
				synctest.Wait()
				c.want("+OK\r\n", track...)
				switch state {
				case "RESP2 at first":
					c.do("GET", "unheard")
					n.srv.KeysChanged("default", 0, [][]byte{[]byte("unheard")}, nil)
					listener.want("+PONG\r\n", "PING")
					listener.do("HELLO", "3")
				case "idle for long":
					for range 10 {
						time.Sleep(time.Second)
						c.do("PING")
					}
				}
				c.do("GET", "k")
				n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil)
				n.srv.Notify("default", changed("k"), nil, 0)
				synctest.Wait()
				if state == "writing" && !strings.HasSuffix(listener.reply(), long+"\r\n") {
					t.Fatal("the invalidation interrupted a reply")
				}
				listener.expect(invalid("k"))
			})
		})
	}
}
