package partition

import (
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// recovery is the term in which restarted members go on alone, 0 for none.
type recovery struct{ term uint64 }

func (r *recovery) tune(o *Options) { o.RecoverIn = r.term }

// loses ends all members but a follower, which lacks what happens during last. That one goes on alone.
func (c *cluster) loses(r *recovery, last func()) (survivor *member) {
	c.t.Helper()
	c.equal()
	survivor = c.members[int(c.leader().id)%len(c.members)]
	c.isolate(survivor, true)
	last()
	for _, m := range c.members {
		m.shutdown()
	}
	c.isolate(survivor, false)
	survivor.raft, r.term = uint64(len(c.members)+1), 1000
	c.members = []*member{survivor}
	survivor.start()
	return survivor
}

// A partition loses two of its three members, which had a write that the third one lacks. The third
// goes on alone, in another history, and gets a new member.
func TestPartitionLosesItsQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := &recovery{}
		c := newGrowingCluster(t, 3, 4, r.tune)
		next := c.members[3]
		c.members = c.members[:3]
		c.do("set", "before", "1")
		old, _ := c.history()
		clock := int64(0)
		survivor := c.loses(r, func() {
			for _, m := range c.members {
				state, _ := m.replica.State()
				clock = max(clock, state.Clock)
			}
			c.do("set", "lost", "1")
		})
		var renewed event.History
		for range 2 { // the second time, everything since the last flush is applied again
			if before, lost := c.do("get", "before"), c.do("get", "lost"); before != "$1\r\n1\r\n" || lost != "$-1\r\n" {
				t.Errorf("the survivor has %q and %q", before, lost)
			}
			id, born := c.history()
			if id == old || renewed != 0 && id != renewed || born <= clock || survivor.applied().Term <= r.term {
				t.Errorf("history %s, born %d, at %s; it was %s, %s before the crash, and the clock %d", id, born, survivor.applied(), old, renewed, clock)
			}
			renewed = id
			survivor.crash(func(int) int { return 0 })
			survivor.start()
		}
		r.term, next.raft = 0, 5
		survivor.shutdown()
		survivor.start()
		c.do("set", "after", "1")
		c.members = append(c.members, next)
		members, _ := c.group(false)
		survivor.replica.SetMembers(members)
		c.join(next)
		c.equal()
		if id, _ := c.history(); id != renewed {
			t.Errorf("history %s, want %s", id, renewed)
		}
	})
}

// A peer has changes that a partition lost with its quorum. The full sync that follows takes nothing
// from the peer, and the partition gets them back.
func TestPeerKeepsWhatAPartitionLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, draw := &recovery{}, seeded(t)
		a, b := newSide(t, "dc-a", 1, 3, r.tune), newSide(t, "dc-b", 1, 1)
		a.replicates("dc-b")
		b.replicates("dc-a")
		a.do("set", "old", "1")
		a.do("set", "deleted", "1")
		a.fullSync(b, draw, 0)
		a.do("del", "deleted")
		a.parts[0].loses(r, func() {
			a.do("set", "late", "1")
			a.fullSync(b, draw, 0)
		})
		a.has("0", "late")
		a.do("set", "new", "1")
		a.fullSync(b, draw, 0)
		b.has("1", "old", "late", "new")
		b.has("0", "deleted")
		b.fullSync(a, draw, 0)
		a.has("1", "old", "late", "new")
		a.equals(b)
	})
}
