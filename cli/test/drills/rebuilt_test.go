package drills

import (
	"strings"
	"testing"
	"time"
)

// The link is refused for one cause after another, and its log has to show the second one too.
func TestRestoredWithOtherPartitions(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{2, 1}}, func(d *drill) {
		d.work(40)
		d.backUp()
		d.failOver()
		d.standby = d.build(d.standby.ID, 3) // a multiple would count as a growth
		d.run("restore --nodes " + d.standby.GRPC + " --data data/backup")
		d.link(d.standby)
		pass(15 * time.Second)
		d.discardIfAsked()
		pass(time.Minute)
		if log := d.syncers[d.standby.ID][0].String(); !strings.Contains(log, "forget the sender first") {
			d.Error("the syncer doesn't say why it waits")
		}
	})
}

// The rebuilt cluster removes the expired keys of its first full syncs at once. The others, whose watermarks have
// waited for it, still have them during its own full syncs.
func TestRebuiltClusterInAMeshLeavesNoTombstones(t *testing.T) {
	play(t, 1, setup{mesh: true, partitions: [2]int{1, 1}}, func(d *drill) {
		d.settleLinks()
		d.failOver()
		d.do("set s0 v ex 5; hset h0 f v; expire h0 5")
		pass(10 * time.Second)
		d.unlinkAll()
		d.unsent, d.standby = nil, d.build(d.standby.ID, 1)
		d.reconnect()
		d.run(d.command("close"))
		d.link(d.primary)
		d.link(d.third)
		pass(time.Minute)
		d.network.Delay(d.standby.Host, d.primary.Host, time.Second)
		for _, to := range []*cluster{d.primary, d.third} {
			before := d.fullSyncs()
			syncer := d.spawnSyncer(d.standby, d.syncCommands(d.standby, to)[0])
			d.syncers[d.standby.ID] = append(d.syncers[d.standby.ID], syncer)
			for began := time.Now(); d.fullSyncs() == before; pass(10 * time.Millisecond) {
				if time.Since(began) > 2*time.Minute {
					d.Fatalf("no full sync to %s begins", to)
				}
			}
			pass(2 * time.Second) // the relayed rows arrive during the primary's full sync
		}
		pass(10 * time.Second)
		d.network.Delay(d.standby.Host, d.primary.Host, 0)
		d.verifyTidy()
	})
}
