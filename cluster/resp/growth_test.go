package resp

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestHoldIgnoresOtherNamespacesOnTheSharedPort(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		other := oneNamespace(1)
		other.Name = "other"
		cl := newCluster(t, 1, nil, oneNamespace(1), other)
		srv, c := cl.nodes[0].srv, cl.nodes[0].dial(SharedPort)
		entered, release := cl.parts["other"][0].stuck(t)
		c.send(encode("SET", "other:t:k", "slow"))
		<-entered
		for name, waits := range map[string]bool{"default": false, "other": true} {
			rehearsed := srv.Rounds(name).Rehearse()()
			srv.Holds().Hold(name)
			time.Sleep(time.Second)
			if quiet := srv.Rounds(name).Quiet(); (rehearsed != nil) != waits || (quiet != nil) != waits {
				t.Errorf("%s: the rehearsal says %v, and the hold %v", name, rehearsed, quiet)
			}
		}
		srv.Holds().Release("other")
		release()
		c.want(c.reply(), "SET", "other:t:k", "default:is no key")
	})
}
