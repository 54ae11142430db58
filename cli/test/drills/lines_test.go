package drills

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// standStill is how long a client or a link may get nothing while a majority of each cluster is connected. The
// round trips of a new connection come on top.
const standStill = 15 * time.Second

// breakLines disturbs the network of healthy clusters, and demands progress.
func (d *drill) breakLines() {
	d.link(d.primary)
	d.catchUp()
	for _, c := range d.clusters() {
		if c.Nodes > 1 {
			d.cutLines(c)
		}
	}
	if d.large == nil || d.oneIn(2) {
		d.swapAddresses()
	}
	pass(5 * time.Second)
	d.reconnect()
	d.catchUp()
}

// cutLines cuts one or both lines of a cluster's first node, which is the only one that tools and links were given.
func (d *drill) cutLines(c *cluster) {
	hosts := c.Hosts()
	others, ways := pick(d, hosts[1:2], hosts[1:]), pick(d, "in", "out", "in and out")
	set := func(cut bool) {
		d.tell("%d lines of the first node of %s are cut, %s: %t", len(others), c, ways, cut)
		for _, other := range others {
			other.Block(hosts[0], cut && ways != "out")
			hosts[0].Block(other, cut && ways != "in")
		}
	}
	set(true)
	for began := time.Now(); time.Since(began) < 2*standStill; pass(2 * time.Second) {
		d.advance()
	}
	d.catchUp()
	d.awaitTopics()
	set(false)
	// A node that was cut off closes its older connections, and a pool in memory notices that only by a failed write.
	pass(5 * time.Second)
	d.connect(c)
}

// swapAddresses gives the first nodes of two clusters each other's addresses for a while. The application writes on.
func (d *drill) swapAddresses() {
	a, b := d.primary, d.standby
	lead := func(from, to *cluster) {
		d.tell("the addresses of %s lead to %s", from, to)
		d.network.Redirect(from.GRPC, to.GRPC)
		d.network.Redirect(from.HTTP, to.HTTP)
	}
	lead(a, b)
	lead(b, a)
	for _, c := range []*cluster{a, b} {
		c.Host.Reset()
		d.connect(c)
	}
	pass(time.Second)
	d.work(10)
	pass(pick(d, time.Second, 8*time.Second))
	lead(a, a)
	lead(b, b)
	d.advance()
}

// No two probeKeys share one of four partitions.
var probeKeys = []string{"{a}probe", "{b}probe", "{c}probe", "{d}probe"}

// advance writes to each partition through the primary's last node, and waits until all clusters have it. Then it
// does the same with the removal.
func (d *drill) advance() {
	d.Helper()
	for _, want := range []int{len(probeKeys), 0} {
		deadline := time.Now().Add(standStill + 20*d.delay)
		for _, c := range append([]*cluster{d.primary}, d.others(d.primary)...) {
			client := c.ClientOf(c.Nodes-1, 0)
			d.await(time.Until(deadline), func() (err error) {
				for _, key := range probeKeys {
					if c == d.primary && want > 0 {
						err = errors.Join(err, client.Set(d.ctx, key, "", 0).Err())
					} else if c == d.primary {
						err = errors.Join(err, client.Del(d.ctx, key).Err())
					}
				}
				if got := client.Exists(d.ctx, probeKeys...); got.Err() != nil || got.Val() != int64(want) {
					err = errors.Join(err, fmt.Errorf("%s stands still: %v, want %d", c, got, want))
				}
				return err
			})
			client.Close()
		}
	}
}

// awaitTopics writes to each partition, and waits until the primary's topics have that.
func (d *drill) awaitTopics() {
	if d.topic == "" {
		return
	}
	client, value := d.primary.ClientOf(d.primary.Nodes-1, 0), fmt.Sprint(time.Now().UnixNano())
	defer client.Close()
	for _, key := range probeKeys {
		d.must(client.Set(d.ctx, key, value, 0).Err())
	}
	for _, t := range []topic{keptChanges, addedChanges, states} {
		d.await(standStill, func() error {
			got := d.consume(t).values()
			if i := slices.IndexFunc(probeKeys, func(key string) bool { return got[key] != value }); i >= 0 {
				return fmt.Errorf("topic %s stands still: it lacks %s", t.id, probeKeys[i])
			}
			return nil
		})
	}
	d.advance() // removes the keys
}
