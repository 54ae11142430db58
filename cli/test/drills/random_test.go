package drills

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestDrills runs consecutive seeds. The links of every fifth go through Kafka, and every third has Sentinel.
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
	first := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 5)) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			broker := func() string {
				k, err := start()
				if err != nil {
					t.Fatal(err)
				}
				return k.Addr()
			}
			if (first+i)%5 != 0 {
				broker = nil
			}
			play(t, first+i, setup{broker, (first+i)%3 == 0}, (*drill).atRandom)
		})
	}
}

func (d *drill) atRandom() {
	if d.oneIn(2) {
		d.link(d.standby)
	}
	d.work(80)
	for done := 0; done < 6 || !d.standby.alive(); done++ {
		if d.standby.alive() {
			pick(d, d.switchOver, d.switchOver, d.failOver, d.failOver, d.failOver, d.backUp, d.undoMistake)()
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
}

// recoverAtRandom takes one of the ways on from a failover.
func (d *drill) recoverAtRandom() {
	choose := pick(d, d.chooseByPlan, d.chooseByConflicts)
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
		d.doubtShared()
		d.comeBack()
		d.reunite(choose)
	default:
		d.comeBack()
		if d.listLoss(); d.oneIn(2) {
			d.replay(d.command("loss --nodes") + " --replay")
		}
		d.reunite(choose)
	}
}

// salvage lets the old primary run just long enough for an export, and replays the file.
func (d *drill) salvage() {
	d.comeBack()
	file := d.listLoss()
	d.stop(d.standby)
	d.replay(strings.Replace(d.command("--replay"), "unsent.jsonl", file, 1))
}

// TestRunbook goes each way from "the primary is gone" to "back on the primary".
func TestRunbook(t *testing.T) {
	play(t, testkit.Seed(t), setup{}, func(d *drill) {
		d.manualOnly = true
		d.work(80)
		d.backUp()
		for _, way := range []func(){
			func() { d.backUp(); d.comeBack(); d.listLoss(); d.reunite(d.chooseByPlan) },
			func() { d.comeBack(); d.listLoss(); d.reunite(d.chooseByConflicts) },
			func() { d.salvage(); d.forget(); d.rebuild(2, true) },
		} {
			d.work(60)
			d.failOver()
			d.changeUsers()
			pass(shortLife)
			way()
			d.switchOver()
			d.verify()
		}
		d.verifyTidy()
		if unused := d.manual.unused(); len(unused) > 0 {
			d.Errorf("never run:\n%s", strings.Join(unused, "\n"))
		}
	})
}
