package drills

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/diff"
)

func (d *drill) mustGrow(c *cluster, override bool) {
	d.Helper()
	if !d.tryGrow(c, override) {
		d.Fatalf("%s hasn't grown", c)
	}
}

// The primary has all its data, but no log of the writes that the standby lacks.
func TestFailbackAfterAnOverriddenGrowth(t *testing.T) {
	play(t, 1, setup{failback: true, partitions: [2]int{1, 2}}, func(d *drill) {
		d.work(40)
		d.fallBehind()
		d.mustGrow(d.primary, true)
		d.work(10)
		if s := d.status(); s.code != 1 || !strings.Contains(s.String(), "has grown before dc-b had") {
			d.Fatalf("status doesn't name the growth: %s", s)
		}
		d.run(d.command("switchover"), 3)
		d.stop(d.primary)
		d.promote()
		if d.comeBack(); !d.lossIsOutgrown() {
			d.Fatal("loss doesn't say that its list is incomplete")
		}
		d.run(d.command("export"), 3)
		for _, c := range d.clusters() {
			d.run("zankv-cdc doctor --nodes "+c.GRPC, 0, 1)
		}
		d.failBack(answers{contested: "dc-b", diverged: "dc-b"})
		d.verifyGrowths()
	})
}

// The standby has all of the former partitions, and has never heard of the new ones.
func TestDeathBeforeALinkOpensTheNewPartitions(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{2, 3}}, func(d *drill) {
		d.work(40)
		d.catchUp()
		d.stopSending()
		d.mustGrow(d.primary, true)
		for _, way := range d.status().Ways {
			if way.From == "dc-a" && way.Entries != 0 {
				d.Fatalf("nothing is missing, but status shows %+v", way)
			}
		}
		d.run("zankv-repair loss --nodes " + d.primary.GRPC + " --survivor " + d.standby.GRPC)
		d.primary.overrode = false // so loss has to list every write
		d.work(40)
		d.stop(d.primary)
		d.promote()
		d.salvage()
		d.verifyGrowths()
	})
}

func TestSurvivorGrowsAroundAFailover(t *testing.T) {
	for _, when := range []string{"before", "during", "after"} {
		t.Run(when, func(t *testing.T) {
			play(t, 1, setup{failback: true, partitions: [2]int{1, 1}}, func(d *drill) {
				d.manualOnly = true
				d.work(40)
				d.fallBehind()
				d.stop(d.primary)
				if when == "before" {
					d.mustGrow(d.standby, false)
					d.run("zankv-repair failover --to " + d.standby.GRPC)
					d.start(d.primary)
					d.run(d.command("--since last-switch")+".early", 1) // the new partitions have no event yet
					d.stop(d.primary)
				}
				if when == "during" {
					failover := d.spawn("zankv-repair failover --to " + d.standby.GRPC)
					pass(2 * time.Second)
					d.mustGrow(d.standby, false)
					d.finish(failover)
				}
				if d.promote(); when == "after" {
					d.mustGrow(d.primary, false)
				}
				d.comeBack()
				d.listLoss()
				d.run(d.command("--since last-switch"), 1)
				d.failBack(answers{contested: "dc-b", diverged: "dc-b"})
			})
		})
	}
}

// A grant names the logs of both clusters, and only the old primary knows of it.
func TestGrowthBetweenCommitAndAccept(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		d.work(40)
		d.switchWith(func(h *handover) {
			h.interrupt(d.ada, h.forward, &trap{mishap: kill, from: `"kind":"accept"`})
			if d.tryGrow(d.primary, true) {
				d.Fatal("the old primary has grown")
			}
			d.standby.Grow(d.T, 2)
			h.repeat(d.bob)
		})
		d.verify()
	})
}

// A comparison that went on with the former partitions' numbers would see only half of the keys.
func TestGrowthEndsAComparison(t *testing.T) {
	play(t, 1, setup{partitions: [2]int{1, 1}}, func(d *drill) {
		d.settleLinks()
		var sides []*contents.Live
		for _, c := range d.clusters() {
			peer := client.Dial([]string{c.GRPC})
			defer peer.Close()
			sides = append(sides, sure(contents.Open(d.ctx, peer, "default"))(d))
		}
		_, err := diff.Run(d.ctx, diff.Options{A: sides[0], B: sides[1], Keys: 2, Through: func([]byte) error {
			d.primary.Grow(d.T, 2)
			d.standby.Grow(d.T, 2)
			return nil
		}})
		if err == nil || !strings.Contains(err.Error(), "has grown") {
			d.Fatalf("got %v, want an error that names the growth", err)
		}
	})
}

// The switch is complete, but the old primary hasn't heard so. In the mesh, its successor has handed over too.
func TestGrowthAfterASwitchWithoutItsLastCall(t *testing.T) {
	for name, mesh := range map[string]bool{"pair": false, "mesh": true} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, setup{mesh: mesh, partitions: [2]int{1, 1}}, func(d *drill) {
				first := d.primary
				d.work(20)
				d.switchWith(func(h *handover) { h.interrupt(d.ada, h.forward, &trap{mishap: crash, posts: 5}) })
				d.awaitObstacle(first, "a switch to")
				if mesh {
					d.standby, d.third = d.third, d.standby
					d.switchWith((*handover).undisturbed)
				}
				d.grow(first)
			})
		})
	}
}
