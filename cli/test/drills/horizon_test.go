package drills

import (
	"fmt"
	"testing"
	"time"
)

// timesArrive is a little more than the interval at which an idle partition reports its time through a link.
const timesArrive = 12 * time.Second

// A full sync vouches for the old primary's writes only up to the time that all its partitions have reported. A list
// with a later write diverges, as the runbook says, although that write had arrived.
func TestFullSyncAfterASuddenDeath(t *testing.T) {
	for quiet, diverged := range map[time.Duration]int{20 * time.Millisecond: 1, timesArrive: 0} {
		t.Run(fmt.Sprint(quiet), func(t *testing.T) {
			play(t, 1, setup{partitions: [2]int{2, 1}}, func(d *drill) {
				d.work(40)
				d.catchUp()
				pass(time.Minute)
				d.do("rpush l a")
				pass(quiet)
				d.stopSending()
				d.stop(d.primary)
				d.promote()
				d.do("rpush l b")
				d.comeBack()
				d.link(d.primary)
				pass(20 * time.Second)
				d.link(d.standby)
				d.catchUp()
				if both := d.status().Clusters; both[0].Diverged+both[1].Diverged != diverged {
					d.Errorf("got %+v, want %d diverged keys", both, diverged)
				}
				d.run(d.command("--prefer newest --nodes 127.0.0.1:12382"))
				d.catchUp()
				d.run(d.command("diff"))
				if got := d.do("lrange l 0 -1"); got != "[[a b]]" {
					d.Errorf("the list is %s, want a and b", got)
				}
			})
		})
	}
}
