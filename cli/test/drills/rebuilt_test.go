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
