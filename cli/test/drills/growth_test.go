package drills

import (
	"regexp"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/internal/client"
)

// The lists and streams of both clusters' terms as primary go on changing.
func TestBothGrowBetweenSwitches(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		d.link(d.standby)
		for range 2 {
			d.work(60)
			d.switchWith((*handover).undisturbed)
			d.grow(d.standby)
			d.grow(d.primary)
		}
		d.switchWith((*handover).undisturbed)
		d.verifyTidy()
	})
}

// interruptLink stops the primary's syncer to the standby. The third cluster relays the next writes, and the standby
// skips them.
func (d *drill) interruptLink() {
	d.catchUp() // a first full sync would log the keys as only-here
	d.work(40)
	d.catchUp()
	d.syncers[d.primary.ID][0].end()
	d.work(60)
	pass(5 * time.Second)
}

// Each new partition hears from only one of the primary's, and must not wait for the other one.
func TestTargetGrowsBehindARelay(t *testing.T) {
	play(t, 1, setup{mesh: true, partitions: [2]int{2, 1}}, func(d *drill) {
		d.interruptLink()
		d.standby.Grow(d.T, 2)
		d.link(d.primary)
		d.catchUp()
		peer := client.Dial([]string{d.standby.GRPC})
		defer peer.Close()
		for n, p := range sure(peer.Places(d.ctx, "default"))(d) {
			for _, s := range p.Senders {
				if s.Sender.Partitions == 2 && int(s.Sender.Partition) != n {
					d.Errorf("partition %d has the sender %v", n, s.Sender)
				}
			}
		}
		d.verifyTidy()
	})
}

// The relay names partitions that the standby doesn't know yet. Their writes follow some that it has skipped.
func TestSourceGrowsBehindARelay(t *testing.T) {
	play(t, 1, setup{mesh: true, partitions: [2]int{1, 2}}, func(d *drill) {
		d.interruptLink()
		d.primary.AllowFullSync = true
		d.primary.Grow(d.T, 4)
		pass(5 * time.Second)
		d.work(120)
		pass(5 * time.Second)
		d.link(d.primary)
		d.catchUp()
		for _, c := range d.status().Clusters {
			if c.Conflicts > 0 || c.Diverged > 0 {
				d.Errorf("with one writer: %+v", c)
			}
		}
		d.verifyTidy()
	})
}

// The primary has removed expired keys that both others still hold. The relay's full sync leaves those rows to their
// expiry, and puts no tombstone in their place.
func TestFullSyncBehindARelayLeavesNoTombstones(t *testing.T) {
	play(t, 1, setup{mesh: true, partitions: [2]int{1, 1}}, func(d *drill) {
		d.work(20)
		d.catchUp()
		d.do("set s0 v ex 50; hset h0 f v; expire h0 50")
		pass(40 * time.Second)
		d.syncers["dc-c"][1].end()
		pass(110 * time.Second)
		d.unlink(d.primary)
		d.work(20)
		d.mustGrow(d.primary, true)
		d.unlink(d.third)
		d.run("curl -X POST http://" + d.third.HTTP + "/syncer/forget/dc-a?namespace=default")
		d.syncers["dc-a"] = []*process{d.spawnSyncer(d.primary, d.syncCommands(d.primary, d.standby)[0])}
		pass(10 * time.Second)
		err := d.deadRows(d.third, "default", 0)
		if err != nil && regexp.MustCompile(`"[hs]0" in default: h?del`).MatchString(err.Error()) {
			d.Fatal(err)
		}
	})
}
