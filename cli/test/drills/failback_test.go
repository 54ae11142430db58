package drills

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// answers are what the operators of a failback say if it asks, and what happens to them.
type answers struct {
	contested, flushed, diverged string // a cluster's id. diverged may also be newest or byPlan
	stays                        bool   // the old primary stays the standby
	forgotten                    bool   // the primary has forgotten it
	truncated                    bool   // its log lacks unsent writes
	kills                        int    // so many runs may be killed
	// stride, if set, kills each run that many calls later than the one before, until one ends by itself.
	stride int
}

// byPlan is the answer of an operator who edits the plan.
const byPlan = "plan"

func (d *drill) drawAnswers() answers {
	a, b := d.standby.ID, d.primary.ID
	return answers{
		contested: pick(d, a, b), flushed: pick(d, a, b), diverged: pick(d, a, b, "newest", byPlan),
		stays: d.oneIn(3), kills: d.rng.IntN(4),
	}
}

// failback is the way back by that command, in as many runs as its questions and mishaps take.
type failback struct {
	*handover
	answers
	ledger *ledger
	given  map[string]string // the answers so far, by flag
	asked  []string          // their flags, in the order of the questions
	// fullSyncs says that the link from the old primary has a reason for a full sync.
	fullSyncs bool
}

// failBack makes an old primary equal to the new one, and returns the flags of the questions.
// The application keeps writing only some of its keys, so that the others stay as the failure has left them.
func (d *drill) failBack(with answers) (asked []string) {
	d.failbacks++
	d.readyTopics()
	verifyOrders := d.watchUnsentOrders()
	if d.fullSyncIsDue() || with.truncated {
		with.diverged = d.primary.ID
	}
	f := &failback{
		handover: d.newHandover(d.command("zankv-repair failback")), answers: with,
		ledger: d.openLedger(!with.forgotten && !with.truncated && !d.lossIsOutgrown()), given: map[string]string{},
		fullSyncs: d.fullSyncIsDue() || with.truncated || with.forgotten,
	}
	hot := append(slices.DeleteFunc(d.names(), func(name) bool { return !d.oneIn(3) }), d.counter())
	f.deposed, f.request = true, func(c *cluster) bool { return f.ledger.write(c, pick(d, hot...)) }
	if f.stays {
		f.forward += " --standby"
	}
	f.persevere()
	if f.tryAll(); f.moved == f.stays {
		d.Fatalf("exit code 0, but clients can write to %s: %t", d.standby, f.moved)
	}
	for _, c := range d.clusters() {
		d.link(c)
	}
	f.settle()
	f.ledger.close()
	d.run(d.command("diff"))
	verifyOrders()
	return f.asked
}

// persevere repeats the command until it succeeds. After a kill the other operator goes on.
func (f *failback) persevere() {
	by, other := f.ada, f.bob
	for calls, ended := f.stride, 0; ; calls += f.stride {
		f.mayGrowUnforced(f.clusters()...)
		r := f.launch(by, f.line(), f.drawKill(calls))
		last := f.follow(r)
		switch {
		case r.dead():
			by, other, f.kills = other, by, f.kills-1
			f.serveFor(pick(f.drill, 0, time.Second))
			continue
		case r.code == 0:
			return
		case r.code == 3 && last.State == "question":
			f.answer(last)
		case r.code == 3 && f.fullSyncs && failedOutbox.MatchString(r.String()):
			f.acceptFullSync(failedOutbox.FindStringSubmatch(r.String())[1])
		case r.code == 6 && f.given["--diverged"] != f.primary.ID && strings.Contains(r.String(), "left alone"):
			f.given["--diverged"] = f.primary.ID // as the error advises for a busy key
		case r.code == 5 && f.stays && strings.Contains(r.String(), "constant writes"):
			f.onlyLocks = true
		default:
			f.finish(r.process)
		}
		if ended++; ended > 7 {
			f.Fatal("failback doesn't come to an end")
		}
	}
}

var failedOutbox = regexp.MustCompile("changefeed outbox of .*`(zankv-cdc doctor [^`]*)`")

// acceptFullSync lets the outbox continue, which has stopped because a full sync brings keys without their changes.
func (f *failback) acceptFullSync(doctor string) {
	f.wantSaid(f.run(doctor, 1).String(), "a full sync has copied keys from "+f.standby.ID, "accept-gap -c "+outbox.id)
	f.acceptGaps()
}

func (f *failback) line() string {
	line := f.forward + " --json"
	for _, flag := range f.asked {
		if answer := f.given[flag]; answer != byPlan {
			line += strings.TrimRight(" "+flag+" "+answer, " ")
		}
	}
	return line
}

// drawKill names any call of a run, or none. It draws a step first, because some steps have few of the calls.
func (f *failback) drawKill(calls int) *trap {
	t := &trap{mishap: pick(f.drill, kill, crash), calls: calls, sent: f.oneIn(2)}
	step := pick(f.drill, "yield", "inspect", "save", "save", "link", "settle", "settle", "check", "")
	switch {
	case f.stride > 0:
		return t
	case f.kills <= 0:
		return nil
	case step == "check": // of the switchover
		t = f.drawTrap(kill, switchPosts)
	default:
		t.calls = f.rng.IntN(1 << f.rng.IntN(11))
	}
	if step != "" {
		t.after = fmt.Sprintf(`"step":%q`, step)
	}
	return t
}

// said is a line of failback.
type said struct {
	Step, State, Message string
	File, Flag, Key      string
	DB                   int
}

var askedLink = regexp.MustCompile("no link runs from (\\S+) to \\S+ Start `([^`]*)`")

// follow serves and reads a run's output until it has ended. It returns the first question, if there is one.
func (f *failback) follow(r *run) (question said) {
	seen, request := 0, f.request
	read := func() {
		text := r.String()
		for line := range strings.Lines(text[seen:]) {
			var s said
			if json.Unmarshal([]byte(line), &s) == nil && s.State == "question" && question.Flag == "" {
				question = s
			}
			f.note(s)
		}
		seen = len(text)
	}
	f.request = func(c *cluster) bool { read(); return request(c) }
	f.serve(func() bool {
		over := !r.running() || r.dead()
		read()
		return over
	})
	f.request = request
	return question
}

// note acts on a line.
func (f *failback) note(s said) {
	switch s.State {
	case "saved":
		f.ledger.files[s.File] = true
	case "contested", "flushed", "diverged":
		if answer := f.given["--"+s.State]; answer != "" && answer != byPlan {
			f.choose(name{s.DB, s.Key}, answer)
		}
	case "done":
		f.deposed = false
	}
	for _, asked := range askedLink.FindAllStringSubmatch(s.Message, -1) {
		from := f.primary
		if asked[1] != from.ID {
			from = f.standby
		}
		switch {
		case f.mesh:
			f.link(f.third)
			fallthrough
		case f.kafka != nil: // the printed command lacks the broker
			f.link(from)
		case !slices.ContainsFunc(f.syncers[from.ID], (*process).running):
			f.syncers[from.ID] = []*process{f.spawnSyncer(from, asked[2])}
		}
	}
}

func (f *failback) choose(n name, answer string) {
	f.ledger.takesOld[n] = f.ledger.takesOld[n] || answer != f.primary.ID
	f.ledger.takesNew[n] = f.ledger.takesNew[n] || answer != f.standby.ID
}

// answer prepares the next run. Only a plan may need another one, for the keys that clients wrote meanwhile.
func (f *failback) answer(question said) {
	answer, known := map[string]string{
		"--contested": f.contested, "--flushed": cmp.Or(f.flushed, f.contested), "--diverged": f.diverged,
		"--rebuilt": "", "--discard-restored": "",
	}[question.Flag]
	switch earlier, again := f.given[question.Flag]; {
	case again && earlier == byPlan:
		f.given[question.Flag] = f.primary.ID
		return
	case again || !known:
		f.Fatalf("the operator has no answer to %s: %s", question.Flag, question.Message)
	case answer == byPlan:
		f.applyPlan()
	case question.Flag == "--contested" && !f.forgotten && f.oneIn(2): // a syncer that starts early mustn't decide
		f.link(f.standby)
		f.serveFor(5 * time.Second)
	}
	f.given[question.Flag], f.asked = answer, append(f.asked, question.Flag)
}

// applyPlan takes either side of each key in the plan that the last run has named.
func (f *failback) applyPlan() {
	files := regexp.MustCompile(`zankv-repair apply (\S+\.plan)`).FindAllStringSubmatch(f.story.String(), -1)
	file := files[len(files)-1][1]
	f.editPlan(file, func(n name, old bool) {
		f.choose(n, map[bool]string{true: f.standby.ID, false: f.primary.ID}[old])
	})
	p := f.spawn("zankv-repair apply " + file + " --no-confirm")
	f.serve(func() bool { return !p.running() })
	f.finish(p, 0, 6)
	if strings.Contains(p.String(), file+".undo") {
		f.ledger.files[file+".undo"] = true
	}
}

// A cut-off primary has written later than the new one. Each question gets each cluster as its answer.
func TestFailbackAnswers(t *testing.T) {
	play(t, 1, setup{failback: true, delay: farAway}, func(d *drill) {
		for _, stays := range []bool{true, false} {
			d.work(80)
			d.strandWrites()
			winner := map[bool]string{true: d.primary.ID, false: d.standby.ID}[stays]
			asked := d.failBack(answers{contested: winner, flushed: winner, diverged: winner, stays: stays})
			asked = slices.DeleteFunc(asked, func(flag string) bool { return flag == "--flushed" }) // by the seed
			if want := []string{"--contested", "--diverged"}; !slices.Equal(asked, want) {
				d.Errorf("the questions: got %v, want %v", asked, want)
			}
		}
	})
}

// Each run gets a little further than the one before. ZANKV_EFFORT makes the steps smaller.
func TestFailbackKilledAllAlong(t *testing.T) {
	stride := max(1, 64/testkit.Rounds(t, 1))
	play(t, testkit.Seed(t), setup{failback: true}, func(d *drill) {
		d.work(80)
		d.strandWrites()
		with := d.drawAnswers()
		with.stays, with.stride = false, stride
		d.failBack(with)
	})
}

// dieAfterCommit lets the primary die before the target of its switch opens. Its record still names that switch, and
// the changefeed that it has paused.
func (d *drill) dieAfterCommit() {
	if d.topic == "" {
		d.publish()
	}
	d.work(40)
	h := d.prepareSwitch()
	h.interrupt(d.ada, h.forward, &trap{mishap: kill, from: `"kind":"commit"`, sent: true})
	d.stopSending()
	d.stop(d.primary)
	d.promote()
	d.comeBack()
	d.failBack(answers{})
	d.work(24)
	d.verifyTopic()
}

// strandWrites fails over from a primary that is cut off and goes on writing, and ends the cut.
func (d *drill) strandWrites() {
	d.fallBehind()
	end := d.cutOff(d.primary)
	d.promote()
	for range 2 {
		d.strayWidely(d.standby)
		d.work(24)
	}
	end()
}
