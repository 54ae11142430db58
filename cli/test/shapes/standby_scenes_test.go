package shapes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// pastTombstones is how long an outage must last until a key with an expiry of 10 s is removed.
const pastTombstones = shortTombstoneTTL + shortClockOffset + 30*time.Second

// addWithStandbys starts a primary and some closed standbys, with short limits.
func (w *world) addWithStandbys(standbys int) {
	for i := range 1 + standbys {
		c := w.add(setup{partitions: 1, hash: meta.HashCRC16, policy: meta.ConflictDefault, shortLimits: true})
		w.setClosed(c, i > 0)
	}
}

// sessions writes keys that expire in 10 s. One of them has more members than a full sync decides in a step.
func (w *world) sessions(c *cluster) {
	var members strings.Builder
	for i := range largeSet {
		fmt.Fprint(&members, " ", i)
	}
	w.script(c, "set string v ex 10,hset hash f v,expire hash 10,rpush list x,expire list 10")
	w.script(c, "sadd large"+members.String()+",expire large 10")
	pass(2 * time.Second)
}

const prolongSessions = "persist string,expire hash 86400,persist list,expire large 86400"

func (w *world) expectSessions(all ...*cluster) {
	w.t.Helper()
	w.expectReply("exists string hash list", "3", all...)
	w.expectReply("scard large", fmt.Sprint(largeSet), all...)
}

// A standby has removed keys by their old expiry during an outage. They stay in the primary and return to the standby,
// whichever full sync comes first.
func TestProlongedKeysOutlastAnOutage(t *testing.T) {
	t.Parallel()
	for first := range 2 {
		t.Run(fmt.Sprint("first link ", first), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.addWithStandbys(1)
				a, b := w.clusters[0], w.clusters[1]
				links := []*link{w.link(a, b, 0), w.link(b, a, 0)}
				pass(15 * time.Second)
				w.sessions(a)
				links[0].stop()
				links[1].stop()
				w.script(a, prolongSessions)
				pass(pastTombstones)
				w.expectReply("dbsize", "0", b)
				for i := range links {
					w.start(links[(first+i)%2])
					pass(15 * time.Second)
				}
				w.expectSessions(a, b)
				w.checkNoGap(a, w.began)
			})
		})
	}
}

// Only the standby behind a relay has given up on the primary. The relay's log has the new expiries, but no content.
func TestProlongedKeysReturnBehindARelay(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.addWithStandbys(0)
		a := w.clusters[0]
		b := w.add(setup{partitions: 1, hash: meta.HashCRC16, policy: meta.ConflictDefault})
		c := w.add(a.setup)
		there := w.link(a, b, 0)
		w.link(b, c, 0)
		pass(15 * time.Second)
		w.sessions(a)
		there.stop()
		w.script(a, prolongSessions)
		pass(pastTombstones)
		w.expectReply("dbsize", "4", b)
		w.expectReply("dbsize", "0", c)
		w.start(there)
		pass(time.Minute)
		w.expectSessions(a, b, c)
	})
}

// After a failover, clients delete keys before their expiry, and create them again after the link back has begun. The
// old primary, and the standby behind it, still have the expired rows.
func TestRecreatedKeyJoinsNoExpiredRow(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.addWithStandbys(2)
		a, b, c := w.clusters[0], w.clusters[1], w.clusters[2]
		there := w.link(a, b, 0)
		w.link(a, c, 0)
		pass(15 * time.Second)
		w.script(a, "hset cart lamp 1,expire cart 40,hset other lamp 1,expire other 40")
		pass(2 * time.Second)
		w.setClosed(a, true)
		w.setClosed(b, false)
		w.script(b, "del cart other")
		pass(30 * time.Second) // until the tombstones are forgotten
		there.stop()
		pass(10 * time.Second)
		w.link(b, a, 0)
		pass(3 * time.Second)
		w.script(b, "hset cart book 1,expire cart 3600,hset other book 1")
		pass(5 * time.Second)
		w.expectReply("hkeys cart", "[book]", a, b, c)
		w.expectReply("hkeys other", "[book]", a, b, c)
	})
}

// The first link back from a new standby lacks expired keys that the primary still has. The primary's former standby
// is forgotten, or its changes lag.
func TestLinkBackBesideAThirdCluster(t *testing.T) {
	t.Parallel()
	for _, forgotten := range []bool{true, false} {
		t.Run(fmt.Sprint("forgotten ", forgotten), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.addWithStandbys(2)
				a, old, next := w.clusters[0], w.clusters[1], w.clusters[2]
				there, back := w.link(a, old, 0), w.link(old, a, 0)
				pass(15 * time.Second)
				if back.stop(); forgotten {
					there.stop()
					w.forget(a, old)
				} else {
					w.link(old, next, 0)
				}
				w.link(a, next, 0)
				pass(5 * time.Second)
				w.sessions(a)
				for range 60 {
					if pass(time.Second); w.script(next, "dbsize") == "0" {
						break
					}
				}
				w.expectReply("dbsize", "4", a)
				w.expectReply("dbsize", "0", next)
				w.link(next, a, 0)
				pass(2 * time.Minute)
				w.expectReply("dbsize", "0", a)
				w.checkNoGap(a, w.began)
			})
		})
	}
}

// The relay has removed a key that the standby behind it still has. The primary has prolonged it, and deleted a field.
func TestDeletedFieldStaysGoneBehindARelay(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.addWithStandbys(1)
		a, b := w.clusters[0], w.clusters[1]
		c := w.add(setup{partitions: 1, hash: meta.HashCRC16, policy: meta.ConflictDefault})
		there := w.link(a, b, 0)
		w.link(b, c, 0)
		pass(15 * time.Second)
		w.script(a, "hset cart lamp 1 book 1,expire cart 10")
		pass(2 * time.Second)
		there.stop()
		w.script(a, "persist cart,hdel cart lamp")
		pass(pastTombstones)
		w.expectReply("dbsize", "0", b)
		w.expectReply("dbsize", "1", c)
		w.start(there)
		pass(time.Minute)
		w.expectReply("hkeys cart", "[book]", a, b, c)
	})
}
