package drills

import (
	"cmp"
	"strings"
	"time"
)

// undisturbed runs switchover once.
func (h *handover) undisturbed() { h.repeat(h.ada) }

// repeat runs switchover, whatever has happened before.
func (h *handover) repeat(by *operator) { h.conclude(h.launch(by, h.forward, nil)) }

// abort runs switchover --abort. It may only refuse if the old primary can't be opened again.
func (h *handover) abort(by *operator) {
	r := h.launch(by, h.back, nil)
	if h.conclude(r, 0, 3, 4); r.code == 3 && h.try(h.primary) {
		h.Fatalf("--abort says that it is too late, but %s is open", h.primary)
	} else if r.code != 3 && !h.tryAll() {
		h.Fatalf("--abort exits with %d, but no cluster is open", r.code)
	}
}

// askStatus runs one of the commands that status prints, if there is one.
func (h *handover) askStatus(by *operator) {
	open := h.tryAll()
	s := h.status()
	if len(s.Namespaces) != 1 {
		h.Fatalf("status has no row for the namespace: %s", s)
	}
	next, undo := s.Namespaces[0].Next, s.Namespaces[0].Undo
	if !open && !h.tryAll() && (s.code != 1 || next == "") {
		h.Fatalf("no cluster is open, but status exits with %d and advises %q", s.code, next)
	}
	if line := pick(h.drill, next, cmp.Or(undo, next)); line != "" {
		h.conclude(h.launch(by, line, nil))
	}
}

// fromStandby first names a standby as --from. With two clusters the target is the primary, so the command may
// also pass for the repetition of an earlier switch.
func (h *handover) fromStandby() {
	to, codes := h.primary, []int{0, 3}
	if h.mesh {
		to, codes = h.third, []int{3}
	}
	r := h.operate(h.bob, h.standby, to, "zankv-repair switchover --from "+h.standby.GRPC+" --to "+to.GRPC, nil)
	h.watch(r)
	if h.finish(r.process, codes...); !strings.Contains(r.String(), h.primary.ID) || !h.try(h.primary) {
		h.Fatalf("the command doesn't name %s, or has closed it", h.primary)
	}
	h.undisturbed()
}

// interrupt lets a command be killed, and waits until its last call has had its effect.
func (h *handover) interrupt(by *operator, line string, trap *trap, codes ...int) (killed bool) {
	r := h.launch(by, line, trap)
	h.conclude(r, codes...)
	h.serveFor(pick(h.drill, time.Second, time.Second, 4*time.Second))
	h.mayGrowUnforced(h.clusters()...)
	return r.dead()
}

// killed kills one or two commands. Either operator goes on, and the first may return with her old file.
func (h *handover) killed() {
	d := h.drill
	h.interrupt(h.ada, h.forward, h.drawTrap(kill, switchPosts))
	switch by := pick(d, h.ada, h.bob); h.rng.IntN(5) {
	case 0:
		h.interrupt(by, h.forward, h.drawTrap(kill, switchPosts))
	case 1:
		h.interrupt(by, h.back, h.drawTrap(kill, 1), 0, 3, 4)
	}
	pick(d, h.repeat, h.abort, h.askStatus)(pick(d, h.ada, h.bob, h.bob))
	if h.oneIn(2) {
		pick(d, h.repeat, h.abort)(h.ada)
	}
}

// raced lets both operators switch at once, or one abort while the other switches.
func (h *handover) raced() {
	first := h.launch(h.ada, h.forward, h.drawTrap(notice, switchPosts))
	if h.oneIn(2) {
		h.watch(first)
		h.conclude(h.launch(h.bob, h.back, nil), 0, 3, 4, 6)
		h.conclude(first, 0, 3, 6)
		return
	}
	h.serveFor(pick(h.drill, 0, 0, 100*time.Millisecond, time.Second))
	second := h.launch(h.bob, h.forward, nil)
	h.conclude(first, 0, 3, 6)
	if h.conclude(second, 0, 3, 6); first.code != 0 && second.code != 0 {
		h.Fatal("both switchovers have failed")
	}
}

// overtaken lets a colleague finish or undo a switch whose command has lost its network. Then its calls arrive.
func (h *handover) overtaken() {
	r := h.launch(h.ada, h.forward, h.drawTrap(suspend, switchPosts))
	h.watch(r)
	h.serveFor(time.Second)
	pick(h.drill, h.repeat, h.abort, h.askStatus)(h.bob)
	h.tell("the network of %s is back", h.ada.dir)
	r.host.Isolate(false)
	h.conclude(r, 0, 3, 5, 6)
}

// abortTwice lets a colleague end an abort whose command has yet to resume the changefeeds.
func (d *drill) abortTwice() {
	d.work(20)
	d.switchWith(func(h *handover) {
		h.interrupt(h.ada, h.forward, &trap{mishap: kill, from: `"kind":"commit"`})
		r := h.launch(h.bob, h.back, &trap{mishap: suspend, after: "undone: clients can write"})
		h.watch(r)
		h.conclude(h.launch(h.ada, h.back, nil))
		r.host.Isolate(false)
		h.conclude(r)
	})
	d.work(20)
	d.verifyTopic()
}

// dieInSwitch lets the primary die after a killed switchover. After the failover, its operator tries to clean up.
func (d *drill) dieInSwitch(trap *trap) {
	h := d.prepareSwitch()
	h.interrupt(d.ada, h.forward, trap)
	open := h.tryAll()
	if h.moved {
		h.settle()
		return
	}
	d.reconnect()
	pass(briefLife)
	for _, c := range d.others(d.primary) {
		d.await(time.Minute, func() error { return d.differences(c) })
	}
	if d.syncers[d.standby.ID] == nil && d.primary.Partitions > 1 {
		pass(timesArrive) // the way back takes a full sync: see TestFullSyncAfterASuddenDeath
	}
	d.stopSending()
	d.stop(d.primary)
	d.promote()
	d.standby.successor = d.primary
	cleanUp := func() {
		line, codes := h.back, []int{0, 3, 4}
		if d.oneIn(3) {
			line, codes = h.forward, nil
		}
		if d.finish(d.operate(d.ada, d.standby, d.primary, line, nil).process, codes...); d.isOpen(d.standby) {
			d.Fatalf("%s is open again", d.standby)
		}
	}
	if d.start(d.standby); !open {
		cleanUp()
	}
	d.run(d.command("close"))
	cleanUp()
	d.reconnect()
	if d.failback {
		d.failBack(d.drawAnswers())
		return
	}
	if d.reunite(d.chooseByPlan); d.topic != "" { // no switch goes to a cluster whose changefeeds another has paused
		d.finishSwitch(d.standby)
	}
}

// dieAfterDrain lets the primary die while a switch has paused its changefeed. The failover has to continue it.
func (d *drill) dieAfterDrain() {
	if d.topic == "" {
		d.publish()
	}
	d.work(40)
	d.dieInSwitch(&trap{mishap: kill, from: `"kind":"commit"`})
	d.work(24)
	d.verifyTopic()
}

// switchBackAfterCommit takes the manual way back to a primary that died with a switch in its record.
func (d *drill) switchBackAfterCommit() {
	if d.topic == "" {
		d.publish()
	}
	d.work(20)
	d.dieInSwitch(&trap{mishap: kill, from: `"kind":"commit"`, sent: true})
	d.switchWith((*handover).undisturbed)
	d.verifyTopic()
}
