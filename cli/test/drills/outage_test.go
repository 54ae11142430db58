package drills

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// outage makes a primary useless without stopping all of it. end brings it back after the failover.
type outage func(c *cluster) (end func())

// outlast fails over during an outage, and follows the runbook when that has ended.
func (d *drill) outlast(begin outage) {
	d.fallBehind()
	end := begin(d.primary)
	d.promote()
	d.changeUsers()
	end()
	if s := d.status(); d.isOpen(d.standby) && (s.code != 1 || !strings.Contains(s.Namespaces[0].Next, " close ")) {
		d.Fatalf("both clusters are open, but status doesn't advise to close one: %s", s)
	}
	d.closeByHand()
	d.reconnect()
	d.rejoinAtRandom()
}

// freeze suspends a cluster. A client's write waits in its socket.
func (d *drill) freeze(c *cluster) (end func()) {
	d.tell("%s freezes", c)
	thaw := c.Freeze()
	return func() {
		time.AfterFunc(pick(d, time.Second, 10*time.Second), func() {
			d.tell("%s thaws", c)
			thaw()
		})
		if d.stray(c) && d.sentinel {
			d.Fatalf("%s takes a write when it thaws", c)
		}
	}
}

// cutOff separates a cluster's site from all others. It can't know of the failover, so its clients go on.
func (d *drill) cutOff(c *cluster) (end func()) {
	cut := func(cut bool) {
		d.tell("%s is cut off: %t", c, cut)
		d.network.Cut(c.Host, d.office, cut)
		for _, other := range d.others(c) {
			d.network.Cut(c.Host, other.Host, cut)
		}
	}
	cut(true)
	return func() {
		for range 3 {
			if !d.stray(c) {
				d.Fatalf("%s refuses a write, although it reaches no other cluster", c)
			}
		}
		if d.failback {
			d.strayWidely(c)
		}
		d.work(10)
		cut(false)
		if pass(3 * time.Second); d.sentinel && d.isOpen(c) {
			d.Fatalf("%s stays open after the cut", c)
		}
	}
}

// loseQuorum stops two of three nodes.
func (d *drill) loseQuorum(c *cluster) (end func()) {
	d.tell("%s keeps one node", c)
	c.StopAllBut(1)
	pass(5 * time.Second)
	return func() {
		if d.start(c); d.stray(c) && d.sentinel {
			d.Fatalf("%s takes a write when it regains its quorum", c)
		}
	}
}

// stray raises a counter in the old primary after the failover. It returns false if that refuses. The value may build
// on either cluster's last one, because a link may deliver first.
func (d *drill) stray(old *cluster) bool {
	pass(20 * time.Millisecond)
	n := d.counter()
	value, err := old.clients[n.db].Incr(d.ctx, n.key).Result()
	// A node that has lacked its quorum for long holds no command. The first one after the election counts.
	// Until it has heard from the other nodes again, it also closes its connections unread.
	for began := time.Now(); time.Since(began) < standStill; {
		if errors.Is(err, io.EOF) {
			d.connect(old)
		} else if !strings.Contains(fmt.Sprint(err), "has no leader") {
			break
		}
		pass(5 * time.Millisecond)
		value, err = old.clients[n.db].Incr(d.ctx, n.key).Result()
	}
	if d.refused(err) {
		return false
	}
	d.tell("%s raises %s to %d", old, n, value)
	d.must(err)
	s := state{written: d.next()}
	s.set("", fmt.Sprint(value))
	if was := d.unsent[n]; was.exists() || was.expireAt == 0 {
		s.expireAt, s.prolonged = was.expireAt, was.prolonged
	} else {
		s.expire(0)
	}
	if _, unsent := d.unsent[n]; !unsent {
		d.strayed[n] = s.written
	}
	d.unsent[n], d.trail[n] = s, append(d.trail[n], s)
	return true
}

// strayWidely writes any keys in an old primary that has received nothing since the failover.
func (d *drill) strayWidely(old *cluster) {
	for range 16 {
		pass(20 * time.Millisecond)
		n := pick(d, d.names()...)
		s, unsent := d.unsent[n]
		if !unsent {
			s = d.shared[n]
		}
		s, written := d.send(old, old.clients[n.db], n, s)
		if !written {
			d.Fatalf("%s refuses a write, although it reaches no other cluster", old)
		}
		d.unsent[n], d.trail[n] = s, append(d.trail[n], s)
	}
}

// isOpen reports whether a cluster takes a write. The write leaves no trace.
func (d *drill) isOpen(c *cluster) bool {
	client := c.Client(0)
	defer client.Close()
	err := client.Del(d.ctx, "probe").Err()
	if d.refused(err) {
		return false
	}
	d.must(err)
	return true
}
