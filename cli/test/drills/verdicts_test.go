package drills

import (
	"path"
	"strings"
	"testing"
	"time"
)

// The scenes of this file check what the tools say around a switch.

// failBackAfterDrain lets the primary die while a switch has paused its changefeeds, which then don't move.
func (d *drill) failBackAfterDrain() {
	if d.topic == "" {
		d.publish()
	}
	d.work(20)
	h := d.prepareSwitch()
	h.interrupt(d.ada, h.forward, &trap{mishap: kill, from: `"kind":"commit"`})
	d.stopSending()
	d.stop(d.primary)
	d.primary, d.standby = d.standby, d.primary
	d.run("zankv-repair failover --to " + d.primary.GRPC)
	d.work(40)
	d.start(d.standby)
	d.failbackWith("")
	d.verifyTopic()
}

// takeOverWithoutBroker lets a successor be defined, but not write.
func (d *drill) takeOverWithoutBroker() {
	if d.topic == "" {
		d.publish()
	}
	d.work(20)
	h := d.prepareSwitch()
	d.kafka.refused.Store(new(path.Base(d.topic)))
	said := d.run(h.forward+" --force --max-lag 2s", 5).String()
	if d.wantSaid(said, "dc-b doesn't continue its topic"); strings.Contains(said, "dc-b continues") {
		d.Error("the switchover believes a definition")
	}
	d.kafka.refused.Store(nil)
	pass(time.Minute)
	d.run(h.forward)
}

// askDoctorAfterSwitch asks the old primary, which knows the new one only from an older note.
func (d *drill) askDoctorAfterSwitch() {
	d.work(20)
	h := d.prepareSwitch()
	r := h.launch(d.ada, h.forward, &trap{mishap: suspend, from: `"kind":"commit"`})
	h.watch(r)
	d.unlink(d.standby)
	r.host.Isolate(false)
	h.conclude(r)
	if strings.Contains(d.run("zankv-cdc doctor --nodes "+d.primary.GRPC, 0, 1).String(), "primary-unclear") {
		d.Error("doctor doubts the primary")
	}
}

// The third cluster relays its full sync before the standby's own has begun, or has ended. The primary dies before its
// next heartbeat.
func TestFailoverAfterRelayedFullSync(t *testing.T) {
	for name, scene := range map[string]func(d *drill, link func(to *cluster, then time.Duration)){
		"before": func(d *drill, link func(*cluster, time.Duration)) {
			link(d.third, 3*time.Second)
			link(d.standby, 3*time.Second)
		},
		"during": func(d *drill, link func(*cluster, time.Duration)) {
			d.network.Delay(d.primary.Host, d.standby.Host, 500*time.Millisecond)
			link(d.standby, 0)
			for before := d.fullSyncs(); d.fullSyncs() == before; {
				pass(10 * time.Millisecond)
			}
			link(d.third, 5*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, setup{mesh: true, partitions: [2]int{1, 1}}, func(d *drill) {
				d.settleLinks()
				d.unlink(d.primary)
				for _, c := range d.others(d.primary) { // their links to it would advance its clock
					d.syncers[c.ID][0].end()
				}
				d.do("mset a 1 b 2")
				d.tryGrow(d.primary, true)
				d.do("set a 3")
				pass(time.Second)
				scene(d, func(to *cluster, then time.Duration) {
					syncer := d.spawnSyncer(d.primary, d.syncCommands(d.primary, to)[0])
					d.syncers["dc-a"] = append(d.syncers["dc-a"], syncer)
					pass(then)
				})
				d.stopSending()
				d.stop(d.primary)
				pass(time.Second)
				d.promote()
			})
		})
	}
}

func TestDiffShowsTheEntriesOfAStream(t *testing.T) {
	play(t, 1, setup{}, func(d *drill) {
		d.do("xadd s 1-1 f 1; xgroup create s g 0; xreadgroup group g c streams s >")
		d.abandon(func() { d.do("xadd s 2-1 f a") })
		d.do("xadd s 2-1 f b")
		d.run("backup --namespace default --data-dir old --nodes " + d.standby.GRPC)
		for _, a := range []string{d.standby.GRPC, "old"} {
			d.wantSaid(d.run("zankv-repair diff --a "+a+" --b "+d.primary.GRPC, 1).String(),
				`stream of 2 ("1-1" "f" "1" "2-1" "f" "a")`, `stream of 2 ("1-1" "f" "1" "2-1" "f" "b")`)
		}
	})
}

// The relay brings a write before the standby has heard of the growth, so all children have to pass its time.
func TestFailoverAfterRelayedGrowth(t *testing.T) {
	for name, wait := range map[string]func(*drill){
		"without lag":    (*drill).catchUp,
		"a little later": func(*drill) { pass(4 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 1, setup{mesh: true, partitions: [2]int{1, 1}}, func(d *drill) {
				d.settleLinks()
				d.network.Delay(d.primary.Host, d.standby.Host, 500*time.Millisecond)
				d.mustGrow(d.primary, false)
				d.syncers["dc-a"][0].end()
				d.network.Delay(d.primary.Host, d.standby.Host, 0)
				d.do("set a 1")
				pass(5 * time.Second)
				d.link(d.primary)
				wait(d)
				d.stopSending()
				d.stop(d.primary)
				d.promote()
			})
		})
	}
}
