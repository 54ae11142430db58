package drills

import "testing"

// Each growth brings a full sync, while the lists and streams of both clusters' terms as primary go on changing.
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
