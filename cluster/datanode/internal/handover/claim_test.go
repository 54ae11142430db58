package handover

import (
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// giver plays a node that leads partitions of another, with one look a second.
type giver struct {
	*claim
	now    time.Time
	strays []stray
	fails  func(number int) bool // may be nil
	waves  []int                 // their sizes
}

// takeOver makes the giver lead all of the node's partitions, as after its death.
func (g *giver) takeOver(partitions int) {
	g.strays, g.waves = nil, nil
	for i := range partitions {
		g.strays = append(g.strays, stray{id: meta.PartitionID{Namespace: "ns", Number: i}, arrived: true})
	}
	g.pass(3, false)
}

// pass lets seconds pass in which the node keeps up, or doesn't.
func (g *giver) pass(seconds int, ready bool) {
	for range seconds {
		g.now = g.now.Add(waveEvery)
		for i := range g.strays {
			g.strays[i].ready = ready
		}
		wave := g.nextWave(g.strays, g.now)
		for i := range g.strays {
			g.strays[i].arrived = false
		}
		if len(wave) > 0 {
			g.waves = append(g.waves, len(wave))
		}
		for _, s := range wave {
			if g.fails != nil && g.fails(s.id.Number) {
				g.noteFailure(s.id, g.now)
				break
			}
			g.noteGiven(s.id, g.now)
			g.strays = slices.DeleteFunc(g.strays, func(other stray) bool { return other.id == s.id })
		}
	}
}

func (g *giver) want(t *testing.T, when string, waves ...int) {
	t.Helper()
	if !slices.Equal(g.waves, waves) {
		t.Errorf("%s: waves of %v, want %v", when, g.waves, waves)
	}
}

func newGiver(partitions int) *giver {
	g := &giver{claim: newClaim(), now: time.Unix(1e9, 0)}
	g.takeOver(partitions)
	return g
}

func TestWavesDouble(t *testing.T) {
	g := newGiver(1000)
	g.pass(10, true)
	g.want(t, "within 10 s")
	g.pass(10, true)
	g.want(t, "within 20 s", 1, 2, 4, 8, 16, 32, 64, 128, 256, 489)
	if g.pass(int(probation/waveEvery)+1, true); !g.idle() {
		t.Error("the claim is remembered for ever")
	}
}

func TestFlappingNodeGetsNothing(t *testing.T) {
	g := newGiver(100)
	for range 20 {
		g.pass(9, true)
		g.pass(1, false)
	}
	g.want(t, "with a gap in each 10 s")
}

// A stopping node answers and keeps up while it hands its partitions over.
func TestStoppingNodeGetsNothing(t *testing.T) {
	g := newGiver(0)
	for i := range 30 {
		g.strays = append(g.strays, stray{id: meta.PartitionID{Number: i}, arrived: true})
		g.pass(1, true)
	}
	g.want(t, "while partitions arrive")
}

func TestRelapses(t *testing.T) {
	g := newGiver(15)
	g.pass(30, true)
	g.strays = []stray{{id: meta.PartitionID{Namespace: "ns"}, arrived: true}} // one election is no relapse
	g.pass(30, true)
	g.takeOver(15)
	g.pass(30, true)
	g.want(t, "after one relapse", 1, 2, 4, 8)
	for range 30 {
		g.takeOver(15)
		g.pass(30, true)
		g.want(t, "after further ones", 1, 1)
	}
	g.pass(int(probation/waveEvery), true)
	g.takeOver(15)
	g.pass(30, true)
	g.want(t, "after the probation", 1, 2, 4, 8)
}

func TestFailures(t *testing.T) {
	g := newGiver(100)
	g.fails = func(int) bool { return true }
	g.pass(60, true)
	g.want(t, "if the node takes no partition", 1, 1, 1, 1, 1)

	g = newGiver(100)
	attempts := 0
	g.fails = func(number int) bool {
		if number == 5 {
			attempts++
		}
		return number == 5
	}
	if g.pass(60, true); len(g.strays) != 1 {
		t.Errorf("%d partitions stay because one fails", len(g.strays))
	}
	if g.pass(300, true); attempts != 2 {
		t.Errorf("%d attempts, want 2", attempts)
	}
}
