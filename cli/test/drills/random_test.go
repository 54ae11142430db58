package drills

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestDrills runs consecutive seeds. The links of every fifth go through Kafka, every third has Sentinel, and
// every second uses failback. Each draws its other ingredients.
func TestDrills(t *testing.T) {
	testkit.NeedsProcess(t)
	start := sync.OnceValues(func() (*processes.Kafka, error) {
		k, err := processes.StartKafka(t.Context(), processes.KafkaOptions{Dir: t.TempDir(), Properties: map[string]string{
			// Records have the time of the virtual clock.
			"log.message.timestamp.after.max.ms": fmt.Sprint(math.MaxInt64), "log.retention.check.interval.ms": "86400000",
		}})
		if err == nil {
			t.Cleanup(k.Kill)
		}
		return k, err
	})
	brokerOf := func(t *testing.T) func() string {
		return func() string {
			k, err := start()
			if err != nil {
				t.Fatal(err)
			}
			return k.Addr()
		}
	}
	for name, scene := range map[string]func(*drill){
		"topics across growths":        (*drill).growWithTopics,
		"death after the drain":        (*drill).dieAfterDrain,
		"switch back after the commit": (*drill).switchBackAfterCommit,
		"growth before begin":          func(d *drill) { d.growWhileTopicsMove(d.primary, "begin") },
		"growth before commit":         func(d *drill) { d.growWhileTopicsMove(d.standby, "commit") },
		"growth before accept":         func(d *drill) { d.growWhileTopicsMove(d.standby, "accept") },
		"overtaken drain":              (*drill).failBackAfterDrain,
		"two aborts":                   (*drill).abortTwice,
		"successor without a broker":   (*drill).takeOverWithoutBroker,
		"doctor after a switch":        (*drill).askDoctorAfterSwitch,
		"outbox in a planned switch":   (*drill).outboxInPlannedSwitch,
		"outbox behind the link":       (*drill).outboxBehindTheLink,
		"outbox ahead of the link":     (*drill).outboxAheadOfTheLink,
		"outbox beyond the log":        (*drill).outboxBeyondTheLog,
		"outbox in a recreated topic":  (*drill).outboxInRecreatedTopic,
		"outbox of the tutorial":       (*drill).outboxOfTheTutorial,
		"outbox that diverges":         (*drill).outboxThatDiverges,
		"outbox that stays behind":     (*drill).outboxThatStaysBehind,
		"snapshot before late writes":  (*drill).snapshotBeforeLateWrites,
	} {
		t.Run(name, func(t *testing.T) { play(t, 1, setup{broker: brokerOf(t), partitions: [2]int{1, 1}}, scene) })
	}
	t.Run("death in a full sync", func(t *testing.T) {
		play(t, 1, setup{broker: brokerOf(t), partitions: [2]int{1, 2}}, func(d *drill) {
			d.dieInFullSync(true)
			d.verify()
		})
	})
	t.Run("death after the commit", func(t *testing.T) {
		play(t, 1, setup{broker: brokerOf(t), partitions: [2]int{1, 1}, failback: true}, (*drill).dieAfterCommit)
	})
	t.Run("outbox in a full sync", func(t *testing.T) {
		play(t, 1, setup{broker: brokerOf(t), partitions: [2]int{1, 1}, failback: true}, (*drill).outboxInFullSync)
	})
	t.Run("two growths before the consumer", func(t *testing.T) {
		play(t, 2, setup{broker: brokerOf(t), partitions: [2]int{2, 3}}, (*drill).growTwiceBeforeTheConsumer)
	})
	t.Run("growth without create", func(t *testing.T) {
		play(t, 2, setup{broker: brokerOf(t), partitions: [2]int{1, 1}}, (*drill).growWithoutCreate)
	})
	t.Run("growth without log topics", func(t *testing.T) {
		play(t, 2, setup{broker: brokerOf(t), partitions: [2]int{2, 1}}, (*drill).growWithoutLogTopics)
	})
	t.Run("growth after a rebuild", func(t *testing.T) {
		play(t, 2, setup{broker: brokerOf(t), partitions: [2]int{2, 2}, failback: true}, (*drill).growAfterRebuild)
	})
	first := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 5)) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			broker := brokerOf(t)
			if (first+i)%5 != 0 {
				broker = nil
			}
			play(t, first+i, drawSetup(first+i, broker), (*drill).atRandom)
		})
	}
}

// drawSetup makes the expensive ingredients rare.
func drawSetup(seed uint64, broker func() string) setup {
	rng := rand.New(rand.NewPCG(seed, 1))
	s := setup{broker: broker, sentinel: seed%3 == 0, failback: seed%2 == 0, mesh: broker == nil && rng.IntN(4) == 0}
	s.delay = []time.Duration{0, 50 * time.Millisecond, 50 * time.Millisecond, 300 * time.Millisecond}[rng.IntN(4)]
	for _, id := range []string{"dc-a", "dc-b"} {
		if rng.IntN(7) == 0 {
			s.large = append(s.large, id)
		}
	}
	return s
}

func (d *drill) atRandom() {
	d.growths.oneIn = pick(d, 4, 8, 16)
	if d.oneIn(2) {
		d.link(d.standby)
	}
	d.work(80)
	d.breakLines()
	procedures := 5
	if d.mesh || d.large != nil || d.failback {
		procedures = 3
	}
	for done := 0; done < procedures || !d.standby.alive(); done++ {
		if d.standby.alive() {
			d.proceedAtRandom()
		} else {
			d.recoverAtRandom()
		}
		d.changeUsers()
		d.verify()
		pass(pick(d, time.Second, shortLife+time.Second))
		if d.standby.alive() {
			d.work(40)
		}
	}
	d.verifyTidy()
	d.verifyGrowths()
}

// proceedAtRandom runs a procedure that begins with healthy clusters.
func (d *drill) proceedAtRandom() {
	if d.mesh && d.oneIn(2) {
		d.standby, d.third, d.report = d.third, d.standby, nil
	}
	if d.oneIn(6) {
		d.growWithoutFullSync(pick(d, d.clusters()...))
	} else if d.growthIsDue() {
		d.growWhileLagging()
	}
	if !d.mesh && d.topic == "" && d.oneIn(6) { // a third cluster would have the writes, and topics hold the log
		d.dieInFullSync(d.oneIn(2))
		return
	}
	d.readyTopics()
	switch d.rng.IntN(12) {
	case 0:
		pick(d, d.backUp, d.undoMistake, d.undoMistake)()
	case 1, 2, 3:
		d.failOver()
	case 4, 5:
		outages := []outage{d.freeze, d.cutOff}
		if d.primary.Nodes > 1 {
			outages = append(outages, d.loseQuorum, d.loseQuorum)
		}
		d.outlast(pick(d, outages...))
	case 6:
		d.dieInSwitch(d.drawTrap(kill, switchPosts))
	default:
		d.switchWith(pick(d, (*handover).undisturbed, (*handover).fromStandby, (*handover).killed, (*handover).killed,
			(*handover).raced, (*handover).overtaken, (*handover).duringGrowth))
	}
}

// recoverAtRandom takes one of the ways on from a failover.
func (d *drill) recoverAtRandom() {
	d.mayGrow(d.clusters()...)
	switch d.rng.IntN(9) {
	case 0:
		pick(d, d.backUp, d.undoMistake)()
	case 1, 2, 3:
		if d.oneIn(3) {
			d.salvage()
		}
		partitions := d.standby.Partitions
		if d.oneIn(2) {
			d.forget()
			partitions = pick(d, 1, 2)
		}
		if !d.hasBackup && d.oneIn(2) {
			d.backUp()
			d.work(30)
		}
		d.rebuild(partitions, d.hasBackup && !d.oneIn(4))
	case 4:
		d.forget()
		d.comeBack()
		// With a third cluster the tombstones go at once, so the runbook rules the single steps out. Lists that only
		// the primary has changed may diverge too, so it takes that side.
		if b := d.primary.ID; d.failback || d.mesh {
			d.failBack(answers{
				forgotten: true, contested: b, flushed: pick(d, b, d.standby.ID), diverged: b,
				stays: d.oneIn(2), kills: 2,
			})
			return
		}
		d.doubtShared()
		d.reunite(pick(d, d.chooseByPlan, d.chooseByConflicts))
	default:
		d.comeBack()
		d.rejoinAtRandom()
	}
}

// rejoinAtRandom goes on with an old primary that is back.
func (d *drill) rejoinAtRandom() {
	d.mayGrow(d.clusters()...)
	if d.failback {
		with := d.drawAnswers()
		if with.truncated = d.padded; d.padded {
			d.dropLog(d.standby)
		}
		d.failBack(with)
		return
	}
	if d.listLoss() != "" && d.oneIn(2) {
		d.replay(d.command("loss --nodes") + " --replay")
	}
	d.reunite(pick(d, d.chooseByPlan, d.chooseByConflicts))
}

// salvage lets the old primary run just long enough for an export, and replays the file.
func (d *drill) salvage() {
	d.comeBack()
	d.run(d.command("close"))
	file := d.listLoss()
	if d.stop(d.standby); file == "" {
		return
	}
	d.mayGrow(d.primary)
	d.replay(strings.Replace(d.command("--replay"), "unsent.jsonl", file, 1))
}

// TestRunbook goes each way from "the primary is gone" to "back on the primary".
func TestRunbook(t *testing.T) {
	play(t, testkit.Seed(t), setup{}, func(d *drill) {
		d.manualOnly = true
		d.work(80)
		d.dieInFullSync(true)
		d.switchWith((*handover).undisturbed)
		d.backUp()
		for _, way := range []func(){
			func() { d.backUp(); d.comeBack(); d.listLoss(); d.reunite(d.chooseByPlan) },
			func() { d.comeBack(); d.listLoss(); d.reunite(d.chooseByConflicts) },
			func() { d.salvage(); d.forget(); d.rebuild(2, true) },
			func() { d.failback = true; d.rebuild(d.standby.Partitions, true) },
		} {
			d.work(60)
			d.failOver()
			d.changeUsers()
			pass(shortLife)
			if way(); !d.failback {
				d.switchWith((*handover).undisturbed)
			}
			d.verify()
		}
		d.verifyTidy()
		if unused := d.manual.unused(); len(unused) > 0 {
			d.Errorf("never run:\n%s", strings.Join(unused, "\n"))
		}
	})
}
