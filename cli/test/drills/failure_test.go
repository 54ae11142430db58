package drills

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
)

// failOver lets the primary die with writes that it hasn't sent, and opens the standby.
func (d *drill) failOver() {
	d.fallBehind()
	reconnect := func() {}
	if d.topic != "" && !d.oneIn(3) {
		reconnect = d.loseBroker()
		d.work(30)
	}
	d.stop(d.primary)
	reconnect()
	d.promote()
}

// fallBehind gives the primary writes that it doesn't send.
func (d *drill) fallBehind() {
	d.catchUp()
	if d.growthIsDue() { // a growth leaves nothing to catch up with
		if d.work(10); !d.tryGrow(d.primary, false) {
			d.catchUp()
		}
	}
	d.stopSending()
	d.mayGrow(d.clusters()...)
	if d.work(40); d.failback {
		d.blunder()
	}
	d.mayGrow(d.clusters()...)
}

// stopSending ends the primary's syncers. The others must have all its writes.
func (d *drill) stopSending() {
	for _, p := range d.syncers[d.primary.ID][:len(d.others(d.primary))] { // a consumer goes on
		p.end()
	}
	pass(2 * d.delay) // their last heartbeats are still on the line
	d.primary.stopped = time.Now()
	d.cut()
}

// promote fails over to the standby, and lets the application write there.
func (d *drill) promote() {
	if !d.mesh && d.oneIn(2) {
		d.unlink(d.standby)
	}
	d.primary, d.standby, d.report = d.standby, d.primary, nil
	d.model.failOver()
	line := d.command("failover")
	if d.mesh {
		line += " --from " + d.standby.ID
	}
	had, grown := d.primary.Partitions, func() bool { return false }
	if d.growthIsDue() {
		grown = d.growSoon(d.primary, 21*time.Second)
	}
	code := 0
	if d.manualOnly {
		d.run(line)
	} else {
		code = d.promoteAtRandom(line)
	}
	if grown(); code != 0 {
		d.replaceTopics(had)
	}
	d.must(d.differences(d.primary))
	d.work(24)
	d.mayGrow(d.primary)
}

// promoteAtRandom may kill the first run of failover, and may follow its report from then on.
func (d *drill) promoteAtRandom(line string) (code int) {
	killed := d.oneIn(3)
	if killed {
		d.finishOrKilled(d.operate(d.ada, d.standby, d.primary, line, d.drawTrap(kill, 1)), 0, 7)
		pass(time.Second)
	}
	p := d.finish(d.operate(pick(d, d.ada, d.bob), d.standby, d.primary, line, nil).process, 0, 7)
	file := regexp.MustCompile(`\S+report\.txt`).FindString(p.String())
	if (file != "" || !killed && p.code == 0) && d.oneIn(2) {
		d.report = d.readRunbook(file)
	}
	return p.code
}

// comeBack starts the old primary with its data.
func (d *drill) comeBack() {
	d.standby.StartClosed = d.oneIn(2)
	d.start(d.standby)
	d.standby.StartClosed = false
	if d.sentinel && d.isOpen(d.standby) {
		d.Fatalf("%s takes a write after its return", d.standby)
	}
	d.closeByHand()
}

// closeByHand closes the old primary, unless failback is to do that.
func (d *drill) closeByHand() {
	if !d.failback {
		d.run(d.command("close"))
	}
}

// listLoss checks that loss names each key with unsent writes, and saves them. It returns the file, or ""
// if a growth has dropped their log.
func (d *drill) listLoss() string {
	if d.lossIsOutgrown() {
		return ""
	}
	said := d.run(d.command("loss --nodes"), 1).String()
	for n := range d.unsent {
		if !strings.Contains(said, " "+n.key+" ") {
			d.Fatalf("loss doesn't name %s", n)
		}
	}
	export := d.command("export")
	d.remove(option(export, "export"))
	d.run(export)
	return option(export, "export")
}

// remove removes the files of an earlier recovery.
func (d *drill) remove(prefix string) {
	for _, file := range sure(filepath.Glob(prefix + "*"))(d) {
		d.must(os.Remove(file))
	}
}

// replay checks that loss --replay sends each key that it safely can, and names the others. A key that is as
// the unsent writes would leave it needs neither.
func (d *drill) replay(command string) {
	p := d.run(command, 0, 1, 5)
	said := p.String()
	if unchecked := strings.Contains(said, "not checked: \""); unchecked && p.code == 0 || !unchecked && p.code == 5 {
		d.Fatalf("exit code %d; a list wasn't checked: %t", p.code, unchecked)
	}
	for n, old := range d.unsent {
		left := "left alone: " + strings.Replace(n.String(), " db=", " in default_db", 1) + ":"
		switch named, since := strings.Contains(said, left), d.contested(n) && d.keys[n].written > d.strayed[n]; {
		case since && old.String() == d.keys[n].String():
		case since && old.expireAt == 0 && d.keys[n].expireAt == 0 && onlyLists(said, n, "persist"):
		case since && strings.Contains(said, fmt.Sprintf("not checked: %q in %s:", n.key, database.Name("default", n.db))):
		case named != since && n.table() != "orders":
			d.Fatalf("%s: written since: %v, left alone: %v", n, since, named)
		case !named && !since:
			d.keys[n] = old.rewritten(d.next())
		}
	}
	d.must(d.differences(d.primary))
}

// onlyLists reports whether loss lists only one op for a key. PERSIST says nothing of the content that it leaves.
func onlyLists(said string, n name, op string) bool {
	for line := range strings.Lines(said) {
		f := strings.Fields(line)
		if i := slices.Index(f, n.key); i >= 2 && strings.Contains(line, "_db1-") == (n.db == 1) && f[i-2] != op {
			return false
		}
	}
	return true
}

// reunite links the old primary again, and settles the keys that both clusters have changed.
func (d *drill) reunite(choose func()) {
	d.linkAll()
	if d.mayGrow(d.clusters()...); d.fullSyncIsDue() {
		d.doubtShared()
	}
	if d.report != nil {
		for _, command := range d.report.commands {
			if strings.Contains(command, "changefeed resume") {
				d.run(command)
			}
		}
	}
	d.catchUp()
	d.deliver()
	d.verify()
	if d.oneIn(2) {
		d.work(10)
		d.deliver()
		d.catchUp()
		d.verify()
	}
	maps.DeleteFunc(d.unsent, func(n name, _ state) bool { // verify has allowed these to converge by themselves
		return d.read(d.standby, n).String() == d.keys[n].String()
	})
	choose()
	for n := range d.unsent {
		if d.needsChoice(n) {
			d.Fatalf("no tool has shown the choice for %s", n)
		}
	}
	d.unsent = nil
	d.verify()
	d.run(d.command("diff"))
	d.run(d.command("--prefer newest --nodes 127.0.0.1:12482"))
	d.run(d.command("--prefer newest --nodes 127.0.0.1:12382"))
	if d.mesh { // its records name either of the others as their source
		for _, c := range d.others(d.third) {
			d.catchUp()
			line := d.manual.find("--prefer newest --nodes 127.0.0.1:12382")
			d.run(recast(d.third, c)(line))
			d.run(recast(c, d.third)(line))
		}
	}
}

// chosen gives a choice to the model.
func (d *drill) chosen(n name, old bool) {
	if s, open := d.unsent[n]; old && open {
		d.keys[n] = s
	}
	d.keys[n] = d.keys[n].rewritten(d.next())
	delete(d.unsent, n)
}

// chooseByPlan takes either side of each key in the plan of diff.
func (d *drill) chooseByPlan() {
	diff := d.command("last-switch --plan")
	file := option(diff, "--plan")
	d.remove(file)
	if d.run(diff, 0, 1).code == 0 {
		return
	}
	d.editPlan(file, d.chosen)
	d.run(d.command("zankv-repair apply"))
}

// editPlan takes either side of each key in a plan, and tells chosen whether that is the old primary's.
func (d *drill) editPlan(file string, chosen func(n name, old bool)) {
	plan := string(sure(os.ReadFile(file))(d))
	for _, n := range d.names() {
		line := regexp.MustCompile(`(?m)^take [AB]( ` + n.String() + ` (\d|none))`)
		if side := pick(d, "A", "B"); line.MatchString(plan) {
			plan = line.ReplaceAllString(plan, "take "+side+"$1")
			d.tell("the operator takes %s of %s", side, n)
			chosen(n, side == "A")
		}
	}
	d.must(os.WriteFile(file, []byte(plan), 0o600))
}

// chooseByConflicts takes one side of all diverged keys.
func (d *drill) chooseByConflicts() {
	old := d.manualOnly || d.oneIn(2)
	for line := range strings.Lines(d.run(d.command("conflicts list") + " --json").String()) {
		var row struct{ Key, Namespace string }
		d.must(json.Unmarshal([]byte(line), &row))
		d.chosen(name{strings.Count(row.Namespace, "_db1"), row.Key}, old)
	}
	command := d.command("--prefer there")
	if !old {
		command = strings.Replace(command, "--prefer there", "--prefer here", 1)
	}
	d.run(command)
}

// forget makes the survivors give up the dead cluster.
func (d *drill) forget() {
	d.growths.overridden = true
	d.unlinkAll()
	for _, c := range d.others(d.standby) {
		there := strings.NewReplacer(d.primary.GRPC, c.GRPC, d.primary.HTTP, c.HTTP).Replace
		listed := d.run(there(d.command("changefeed list"))).String()
		for _, id := range regexp.MustCompile(`(?m)^sync-[\w-]+`).FindAllString(listed, -1) {
			if remove := there(d.command("changefeed remove")); !d.mesh || strings.Contains(id, d.standby.ID) {
				d.run(strings.Replace(remove, option(remove, "-c"), id, 1))
			}
		}
		d.run(there(d.command("/syncer/forget/")))
	}
}

// replace builds the dead cluster anew. Its unsent writes are lost with its disks, as failover has warned.
func (d *drill) replace(partitions int) {
	d.unlinkAll()
	if d.kafka != nil && partitions != d.standby.Partitions {
		d.kafka.topics[d.standby.ID] += "2"
	} else if d.kafka != nil {
		d.kafka.deleteLogs(d.standby.ID, d.databases, partitions)
	}
	d.growths.rebuilt = true
	d.unsent, d.standby = nil, d.build(d.standby.ID, partitions)
	d.reconnect() // with Sentinel peers it closes itself, and then refuses a restore
}

// rebuild replaces the dead cluster, and fills it.
func (d *drill) rebuild(partitions int, fromBackup bool) {
	d.replace(partitions)
	if fromBackup {
		manifests := sure(filepath.Glob("data/backup/all:*.json"))(d)
		d.run("restore --nodes "+d.standby.GRPC+" --data "+pick(d, pick(d, manifests...), "data/backup --to latest"), 0, 3)
	}
	if d.failback {
		d.failBack(d.drawAnswers())
		return
	}
	d.run(d.command("close"))
	d.linkAll()
	d.work(10)
	pass(15 * time.Second)
	d.discardIfAsked()
	d.catchUp()
	d.verify()
	d.run(d.command("diff"))
}

// discardIfAsked answers a link that refuses a restored cluster: the other one has the current data.
func (d *drill) discardIfAsked() {
	for _, p := range slices.Concat(d.syncers["dc-a"], d.syncers["dc-b"], d.syncers["dc-c"]) {
		if command := regexp.MustCompile("zankv-repair restored [^`]*--discard").FindString(p.String()); command != "" {
			if d.manualOnly {
				command = d.command("--discard")
			}
			d.run(command)
			return
		}
	}
}
