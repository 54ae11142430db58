package drills

import (
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// On the virtual clock only distance and timers take time. So this test counts the round trips and the waits for
// which clients pause, wherever the tool runs.
func TestPauseOfADistantSwitch(t *testing.T) {
	const longest = 500 * time.Millisecond
	for _, partitions := range [][2]int{{1, 1}, {4, 4}, {2, 3}} {
		t.Run(fmt.Sprintf("%d to %d", partitions[0], partitions[1]), func(t *testing.T) {
			play(t, 1, setup{delay: farAway, partitions: partitions}, func(d *drill) {
				d.work(10)
				d.link(d.standby)
				site := d.primary.Host // of the old primary in the first switch, and of the new one in the second
				for range 2 {
					if pause := d.switchFrom(site); pause > longest {
						d.Errorf("the pause of the switch to %s: got %v, want at most %v", d.primary, pause, longest)
					}
				}
			})
		})
	}
}

// switchFrom switches with the tool at a site. It returns the longest time between two writes of a client.
// The client writes one key, so the other partitions' checkpoints advance only by heartbeats.
func (d *drill) switchFrom(site *memnet.Host) (pause time.Duration) {
	d.catchUp()
	tool := d.spawnOn(site.Neighbour().Dial, d.story.of("ada"), d.command("switchover"))
	for i, last := 0, time.Now(); tool.running(); i++ {
		for _, c := range d.clusters() {
			switch err := c.clients[0].Set(d.ctx, "busy", i, 0).Err(); {
			case err == nil:
				pause, last = max(pause, time.Since(last)), time.Now()
			case !d.refused(err):
				d.Fatalf("a write in %s: %v", c, err)
			}
		}
		pass(10 * time.Millisecond)
	}
	d.finish(tool)
	d.primary, d.standby = d.standby, d.primary
	return pause
}
