package drills

import (
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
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

// advance writes to each partition through the primary's last node, and waits until all clusters have it. Then it
// does the same with the removal.
func (d *drill) advance() {
	d.Helper()
	// No two of these tags share one of four partitions.
	keys := []string{"{a}probe", "{b}probe", "{c}probe", "{d}probe"}
	for _, want := range []int{len(keys), 0} {
		deadline := time.Now().Add(standStill + 20*d.delay)
		for _, c := range append([]*cluster{d.primary}, d.others(d.primary)...) {
			client := c.ClientOf(c.Nodes-1, 0)
			d.await(time.Until(deadline), func() (err error) {
				for _, key := range keys {
					if c == d.primary && want > 0 {
						err = errors.Join(err, client.Set(d.ctx, key, "", 0).Err())
					} else if c == d.primary {
						err = errors.Join(err, client.Del(d.ctx, key).Err())
					}
				}
				if got := client.Exists(d.ctx, keys...); got.Err() != nil || got.Val() != int64(want) {
					err = errors.Join(err, fmt.Errorf("%s stands still: %v, want %d", c, got, want))
				}
				return err
			})
			client.Close()
		}
	}
}

// awaitTopics waits until the checkpoints of the primary's topics have passed this moment.
func (d *drill) awaitTopics() {
	if d.topic == "" {
		return
	}
	service, now := sure(admin.Dial([]string{d.primary.GRPC}))(d), time.Now()
	defer service.Close()
	pass(time.Second)
	d.advance() // an idle changefeed rarely saves its checkpoint
	d.await(standStill, func() error {
		for _, t := range topics {
			for _, p := range sure(service.Get(d.ctx, t.id))(d).Progress {
				if p.Time < now.UnixNano() {
					return fmt.Errorf("changefeed %s stands still: %+v", t.id, p)
				}
			}
		}
		return nil
	})
}
