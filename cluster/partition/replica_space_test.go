package partition

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft"
)

func (c *cluster) fillDisks(space multiraft.Space, members ...*member) {
	for _, m := range members {
		m.space.Store(uint32(space))
	}
}

// TestFullDisks checks what a partition serves while the disks of its replicas are full: reads,
// and deletes while there is space for them. It takes writes again as soon as there is space.
func TestFullDisks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const own = "MISCONF the disk of /data is full"
		c := newCluster(t, 3, func(o *Options) { o.DiskFull = func() string { return own } })
		c.do("mset", "a", "1", "b", "2", "c", "3")
		c.do("rpush", "jobs", "1", "2")
		check := func(when string, cases ...string) {
			t.Helper()
			for i := 0; i < len(cases); i += 2 {
				if got := c.do(strings.Fields(cases[i])...); got != cases[i+1] {
					t.Errorf("%s: %s: %q, want %q", when, cases[i], got, cases[i+1])
				}
			}
		}
		const refused = "-" + own + "\r\n"
		c.fillDisks(multiraft.SpaceLow, c.members...)
		check("the disks are full", "get a", "$1\r\n1\r\n", "set a 2", refused, "append a 2", refused, "del a", ":1\r\n", "get a", "$-1\r\n")
		check("scripts on full disks",
			"eval return(redis.pcall('set','a',1)) 0", refused,
			"eval return(redis.call('llen','jobs')) 0", ":2\r\n",
			"eval return(redis.call('rpush','active',redis.call('lpop','jobs'))) 0", ":1\r\n",
			"eval return(redis.call('del','jobs','active')) 0", ":2\r\n")
		testkit.Eventually(t, "a transaction that writes is refused", func() bool {
			tx := exec("get b", "set b 3")
			c.leader().submit(tx)
			return string(tx.Reply.Buf) == refused
		})
		c.fillDisks(multiraft.SpaceNone, c.members...)
		check("scripts without any space",
			"eval return(redis.pcall('del','b')) 0", refused, "eval return(redis.call('exists','b')) 0", ":1\r\n")
		check("nothing is left", "get b", "$1\r\n2\r\n", "set b 3", refused, "del b", refused)
		c.fillDisks(multiraft.SpaceEnough, c.members...)
		check("there is space again", "set b 3", "+OK\r\n", "get b", "$1\r\n3\r\n")
		c.equal()
	})
}

// TestFullDiskOfFollowers checks that a follower without space takes nothing, that the leader
// knows it, and that the partition refuses writes when too few replicas have space.
func TestFullDiskOfFollowers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		full, short := c.members[leader.id%3], c.members[(leader.id+1)%3]
		c.fillDisks(multiraft.SpaceNone, full)
		testkit.Eventually(t, "the leader knows of the full disk, and that follower lacks writes", func() bool {
			c.do("set", "k", "1")
			groups, err := leader.node.Survey(t.Context())
			must(t, err)
			for _, f := range groups[0].Followers {
				if f.Node == full.id {
					return f.Space == multiraft.SpaceNone && f.Match < groups[0].Last
				}
			}
			return false
		})
		c.fillDisks(multiraft.SpaceLow, short)
		testkit.Eventually(t, "writes are refused, deletes are taken", func() bool {
			return c.do("set", "k", "2") == "-"+othersFullText+"\r\n" && c.do("del", "none") == ":0\r\n"
		})
		c.fillDisks(multiraft.SpaceEnough, full, short)
		testkit.Eventually(t, "writes are taken again", func() bool { return c.do("set", "k", "3") == "+OK\r\n" })
		c.equal()
	})
}
