package datanode

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command/script"
)

// logEnds lists the namespaces and databases that exist, each with the sum of its replicas' applied indexes.
func (c *testCluster) logEnds() string {
	c.settle()
	ends := map[string]uint64{}
	for name, ns := range c.store.View().Namespaces {
		for _, n := range c.nodes {
			for number := range ns.Namespace.Partitions {
				if r := n.replica(name, uint32(number)); r != nil {
					state, _ := r.State()
					ends[name] += state.Applied.Index
				}
			}
		}
	}
	return fmt.Sprint(ends)
}

// A user who may not load scripts adds nothing to a log, and creates no database. Each partition has one
// replica, so that both nodes forward.
func TestReaderStoresNothing(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 2, 2, 1, 0)
		in := func(node, database int, first ...string) *talker {
			return talk(t, c.nodes[node], c.nodes[node].bound, append(first, "SELECT "+strconv.Itoa(database))...)
		}
		const login = "AUTH report secret"
		sha := func(n int) string { return script.SHA([]byte("return " + strconv.Itoa(n))) }
		owner := in(0, 0)
		owner.want("OK", "ACL SETUSER report on >secret %R~* &* +@read +@connection +@transaction +@pubsub +info "+
			"+eval +eval_ro +evalsha_ro +fcall_ro +script|exists +function|list")
		in(0, 1).want("OK", "SET k v")
		// Node 0 still lists this script as stored after node 1 has flushed it.
		owner.want("1", "EVAL 'return 1' 0")
		in(1, 0).want("OK", "SCRIPT FLUSH")
		c.settle()
		listener := in(0, 0, "SUBSCRIBE news")

		before := c.logEnds()
		check := func(what string) {
			t.Helper()
			if after := c.logEnds(); after != before {
				t.Errorf("%s: the logs ended at %s, and end at %s", what, before, after)
				before = after
			}
		}
		zero, one, unused := in(0, 0, login), in(0, 1, login), in(0, 2, login)
		for _, key := range []string{" 1 a", " 1 b"} {
			zero.want(noScript+"|2|2", "EVALSHA_RO "+sha(2)+key, "EVAL_RO 'return 2'"+key, "EVALSHA_RO "+sha(2)+key)
		}
		check("EVAL_RO")
		zero.want("OK|QUEUED|3", "MULTI", "EVAL_RO 'return 3' 0", "EXEC")
		check("EVAL_RO in a transaction")
		zero.want("1|1", "EVAL_RO 'return 1' 1 a", "EVAL_RO 'return 1' 1 b")
		c.settle()
		zero.want("1", "EVAL_RO 'return 1' 1 a")
		check("a flushed script")
		one.want(noScript+"|2|2", "EVALSHA_RO "+sha(2)+" 0", "EVAL_RO 'return 2' 0", "EVALSHA_RO "+sha(2)+" 0")
		check("a script that database 0 only remembers")

		for _, line := range []string{
			`EVAL_RO "redis.log(redis.LOG_DEBUG, 'x') return 4" 0`,
			`EVAL_RO "return redis.call('PUBSUB', 'NUMSUB', 'news')" 0`,
			`EVAL_RO "return redis.call('INFO', 'cluster')" 0`,
			`EVAL_RO "return redis.pcall('XLEN', '__cdc__:0')" 0`,
			`EVAL_RO "return redis.pcall('XLEN', '__cdc__:1')" 0`,
			`EVAL "return redis.call('PUBLISH', 'news', 'x')" 0`,
			`FCALL_RO none 0`, "SCRIPT EXISTS " + sha(9), "FUNCTION LIST",
		} {
			unused.want(one.do(line), line)
			unused.want(one.do("MULTI", line, "EXEC"), "MULTI", line, "EXEC")
			check(line)
		}
		for range 4 { // one from each call that has published
			if got := listener.next(); got != "message news x" {
				t.Errorf("the subscriber got %q", got)
			}
		}
		for _, words := range readsOfAllKinds() {
			line := fmt.Sprintln(words...)
			zero.do(line[:len(line)-1])
			unused.do(line[:len(line)-1])
		}
		check("reads of all kinds")

		// A script that its owner has loaded belongs to later databases too.
		owner.want(sha(5), "SCRIPT LOAD 'return 5'")
		in(0, 3).want("OK", "SET k v")
		in(1, 3, login).want("5|5", "EVALSHA_RO "+sha(5)+" 1 a", "EVALSHA_RO "+sha(5)+" 1 b")
	})
}
