package drills

import (
	"maps"
	"strings"
	"time"
)

// backUp runs the nightly job, on the next day if there is a backup of today.
func (d *drill) backUp() {
	if d.primary.backedUp {
		d.night()
	}
	d.backUpOf(d.primary)
}

func (d *drill) backUpOf(source *cluster) {
	d.run(strings.Replace(d.command("backup --nodes"), d.primary.GRPC, source.GRPC, 1))
	for _, c := range d.clusters() {
		c.backedUp, d.hasBackup = c == source, true
	}
}

// endArchiveGap takes a backup if doctor advises that, as it does after a full sync.
func (d *drill) endArchiveGap(c *cluster) {
	if d.hasBackup && strings.Contains(d.run("zankv-cdc doctor --nodes "+c.GRPC, 0, 1).String(), "take a backup") {
		d.backUpOf(c)
	}
}

// night lets a day pass. Everything is off meanwhile, because running nodes would take minutes of CPU time.
func (d *drill) night() {
	var running, linked []*cluster
	for _, c := range d.clusters() {
		if c.backedUp = false; d.syncers[c.ID] != nil && c.alive() && (d.standby.alive() || d.mesh) {
			linked = append(linked, c)
		}
		d.unlink(c)
	}
	for _, c := range d.clusters() {
		if c.alive() {
			running = append(running, c)
			d.stop(c)
		}
	}
	pass(24 * time.Hour)
	for _, c := range running {
		d.start(c)
	}
	for _, c := range linked {
		d.link(c)
	}
	pass(5 * time.Second)
}

// archiveLag is more than an archive needs to get a write.
const archiveLag = 7 * time.Second

// undoMistake restores the primary to a time before the application's last writes, or to the latest.
func (d *drill) undoMistake() {
	if !d.primary.backedUp {
		d.backUp()
	}
	d.endArchiveGap(d.primary)
	d.work(10)
	pass(time.Second)
	to, then := time.Now().UTC().Format(time.RFC3339Nano), maps.Clone(d.keys)
	d.work(20)
	if d.oneIn(3) {
		to, then = "latest", maps.Clone(d.keys)
	}
	pass(archiveLag)
	maps.DeleteFunc(then, func(_ name, s state) bool { return !s.exists() }) // restore leaves those keys alone
	d.run("restore --nodes " + d.primary.GRPC + " --data data/backup --qps 0 --to " + to)
	for n, s := range then {
		d.keys[n] = s.rewritten(d.next())
	}
}

// grow doubles a cluster's partitions.
func (d *drill) grow(c *cluster) {
	if c.Partitions >= mostPartitions {
		return
	}
	d.tell("%s grows to %d partitions", c, 2*c.Partitions)
	d.finishSwitch(c)
	d.endArchiveGap(c)
	if c == d.standby {
		d.removeFenced()
	}
	c.Grow(d.T, 2*c.Partitions)
	c.grown = time.Now()
	d.work(20)
	d.growAlike(c)
	d.verify()
}
