package drills

import (
	"maps"
	"regexp"
	"time"
)

// switchOver moves the application to the standby while it writes.
func (d *drill) switchOver() {
	if d.kafka != nil {
		d.link(d.standby)
	}
	d.catchUp()
	p, at := d.spawn(d.command("switchover")), d.primary
	for began := time.Now(); p.running() && time.Since(began) < 3*time.Minute; pass(time.Since(began) / 8) {
		if !d.write(at) {
			at = d.other(at)
		}
		asked := regexp.MustCompile(`zankv-cdc sync( --\w+ [\w.:]*\w)+ --settings`).FindString(p.String())
		if asked != "" && d.syncers[d.standby.ID] == nil {
			d.syncers[d.standby.ID] = []*process{d.spawn(asked)}
		}
	}
	d.finish(p)
	d.primary, d.standby, d.report = d.standby, d.primary, nil
	if d.reconnect(d.standby); d.standby.clients[0].Set(d.ctx, "probe", "", 0).Err() == nil {
		d.Fatalf("%s is still open", d.standby)
	}
}

// backUp runs the nightly job, on the next day if there is a backup of today.
func (d *drill) backUp() {
	if d.primary.backedUp {
		d.night()
	}
	d.run(d.command("backup --nodes"))
	d.primary.backedUp, d.standby.backedUp, d.hasBackup = true, false, true
}

// night lets a day pass. Everything is off meanwhile, because running nodes would take minutes of CPU time.
func (d *drill) night() {
	var running, linked []*cluster
	for _, c := range []*cluster{d.primary, d.standby} {
		if c.backedUp = false; d.syncers[c.ID] != nil && d.standby.alive() {
			linked = append(linked, c)
		}
		d.unlink(c)
	}
	for _, c := range []*cluster{d.primary, d.standby} {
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
