package partition

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// dumpBatches returns a batch for each command, with the steps of a dump.
func dumpBatches(commands ...string) (all []*ImportBatch) {
	var from store.ImportCheckpoint
	for i, text := range commands {
		u := importUnit(0, text)
		u.Step = int64(i + 1)
		all = append(all, &ImportBatch{Owner: importOwner, Source: "master", Copy: 1, From: from, Units: []ImportUnit{u}})
		from = store.ImportCheckpoint{Copy: 1, Step: u.Step}
	}
	return all
}

// applyAll returns the steps of the answers.
func applyAll(t *testing.T, r *Replica, batches []*ImportBatch) (steps []int64, all bool, err error) {
	queue := make(chan *ImportBatch, len(batches))
	for _, in := range batches {
		queue <- in
	}
	close(queue)
	all, err = r.Import().ApplyAll(t.Context(), queue, func(out ImportResult) error {
		steps = append(steps, out.Checkpoint.Step)
		return nil
	})
	return steps, all, err
}

func counters(n, keys int) (commands []string) {
	for i := range n {
		commands = append(commands, fmt.Sprint("incr k", i%keys))
	}
	return commands
}

func TestImportEvaluatesWhileItCommits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const events = 30
		c := newCluster(t, 3, nil)
		c.beginImport()
		r, began := c.leader().replica, time.Now()
		steps, all, err := applyAll(t, r, dumpBatches(counters(events, events)...))
		if !all || err != nil || len(steps) != events || !slices.IsSorted(steps) {
			t.Fatalf("got %v, %t and %v", steps, all, err)
		}
		if trips := time.Since(began) / (2 * latency); trips > events*3/4 {
			t.Errorf("%d events took %d round trips", events, trips)
		}
		c.equal()
	})
}

func TestImportWaitsForWhatItDependsOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.beginImport()
		batches := dumpBatches("set old 1", "flushdb", "incr old", "rpush l a", "rpush l b", "set k v", "rpush l c")
		batches[5].Units = append(batches[5].Units, batches[6].Units...)
		steps, all, err := applyAll(t, c.leader().replica, batches[:6])
		if !all || err != nil || !slices.Equal(steps, []int64{1, 2, 3, 4, 5, 6, 7}) {
			t.Fatalf("got %v, %t and %v", steps, all, err)
		}
		if got := c.do("get", "old") + c.do("llen", "l"); got != "$1\r\n1\r\n:3\r\n" {
			t.Errorf("got %q, want 1 and 3", got)
		}
		c.equal()
	})
}

func TestImportStopsAtGapsAndRefusals(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.beginImport()
		r, batches := c.leader().replica, dumpBatches("set a 1", "set b 1", "set c 1", "lpush a x", "set d 1")
		steps, all, err := applyAll(t, r, []*ImportBatch{batches[0], batches[2], batches[3]})
		if all || err != nil || !slices.Equal(steps, []int64{1, 1}) {
			t.Errorf("after a gap: %v, %t and %v", steps, all, err)
		}
		// The first batch comes again, as after a lost answer.
		steps, _, err = applyAll(t, r, batches)
		if wantRefusal(t, err, "WRONGTYPE"); !slices.Equal(steps, []int64{1, 2, 3}) {
			t.Errorf("before the refusal: %v", steps)
		}
		if got := c.do("exists", "a", "b", "c", "d"); got != ":3\r\n" {
			t.Errorf("%q keys, want 3", got)
		}
	})
}

// Leaders are cut off with events in flight. Each command still takes effect once.
func TestImportInFlightSurvivesLeaders(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const events, keys = 120, 4
		random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
		c := newCluster(t, 3, nil)
		c.beginImport()
		for rest := dumpBatches(counters(events, keys)...); len(rest) > 0; {
			leader, healed := c.leader(), make(chan struct{})
			time.AfterFunc(time.Duration(1+random.IntN(30))*latency, func() {
				defer close(healed)
				c.isolate(leader, true)
				pause(5000)
				c.isolate(leader, false)
			})
			steps, _, _ := applyAll(t, leader.replica, rest)
			if len(steps) > 0 {
				rest = rest[len(rest)-events+int(slices.Max(steps)):]
			}
			<-healed
			pause(1000)
		}
		for k := range keys {
			if got := c.do("get", fmt.Sprint("k", k)); got != "$2\r\n30\r\n" {
				t.Errorf("k%d is %q, want 30", k, got)
			}
		}
		c.equal()
	})
}

// A step may follow only an event whose failure is its own.
func TestImportStepFollowsOnlyItsOwnFate(t *testing.T) {
	for name, change := range map[string]func(*importStep, *proposer){
		"nothing":    func(*importStep, *proposer) {},
		"settled":    func(s *importStep, _ *proposer) { s.req.Outcome = command.Answered },
		"term":       func(_ *importStep, p *proposer) { p.term++ },
		"generation": func(_ *importStep, p *proposer) { p.flights.generation++ },
		"open batch": func(_ *importStep, p *proposer) {
			p.open = p.flights.newBatch()
			p.open.ev.Mutations = make([]event.Mutation, 1)
		},
	} {
		s, p := &importStep{req: &command.Request{}}, &proposer{flights: &flights{}}
		if change(s, p); s.mayBeFollowed(p) != (name == "nothing") {
			t.Errorf("%s has changed: may be followed: %t", name, s.mayBeFollowed(p))
		}
	}
}
