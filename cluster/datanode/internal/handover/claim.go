package handover

import (
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

const (
	// steadyFor is how long a node must have kept up with a partition before it gets it.
	steadyFor = 10 * time.Second
	// probation is how long a node's relapses and failures count against it.
	probation = 10 * time.Minute
	// excusedRelapses is the number of relapses that leave the pace as it is. One may be a planned restart.
	excusedRelapses = 1
	// relapseShare: a relapse is the return of one in so many given partitions. Fewer may have had an election for
	// a reason of their own. After a crash, this node wins only some of the elections.
	relapseShare = 8
)

// stray is a partition that this node leads, and that prefers another leader.
type stray struct {
	id         meta.PartitionID
	leadership *Leadership
	ready      bool // the preferred leader could take it now
	arrived    bool // this node didn't lead it at the last look
}

// claim decides how fast one node gets its partitions back. The first wave has one partition, and each further one
// twice as many, so a node that can't lead shows it while few partitions depend on it. A node that keeps losing
// the partitions again gets only one in each steadyFor.
type claim struct {
	ready    map[meta.PartitionID]time.Time // since when the node has kept up
	given    map[meta.PartitionID]time.Time // within probation, and since the last relapse
	failed   map[meta.PartitionID]failure   // within probation
	size     int                            // of the next wave
	lastWave time.Time
	relapses int
	relapsed time.Time // the last time
}

// failure is the last attempt in which a node didn't take over a partition.
type failure struct {
	at       time.Time
	repeated bool
}

func newClaim() *claim {
	return &claim{
		ready: map[meta.PartitionID]time.Time{}, given: map[meta.PartitionID]time.Time{},
		failed: map[meta.PartitionID]failure{}, size: 1,
	}
}

// idle reports whether the claim remembers nothing.
func (c *claim) idle() bool { return len(c.ready)+len(c.given)+len(c.failed)+c.relapses == 0 }

// nextWave returns those of the node's strays that it gets now.
func (c *claim) nextWave(strays []stray, now time.Time) (wave []stray) {
	c.forget(now)
	c.noteRelapse(strays, now)
	c.noteReady(strays, now)
	if c.relapses > excusedRelapses {
		if c.size = 1; now.Sub(c.lastWave) < steadyFor {
			return nil
		}
	}
	var retries []stray // they come last, so that one partition's trouble doesn't hold up the others
	for _, s := range strays {
		if !s.ready || now.Sub(c.ready[s.id]) < steadyFor {
			continue
		}
		if f, has := c.failed[s.id]; !has {
			wave = append(wave, s)
		} else if !f.repeated {
			retries = append(retries, s)
		}
	}
	if wave = append(wave, retries...); len(wave) == 0 {
		return nil
	}
	wave = wave[:min(len(wave), c.size)]
	c.size, c.lastWave = max(c.size, 2*len(wave)), now
	return wave
}

func (c *claim) forget(now time.Time) {
	maps.DeleteFunc(c.given, func(_ meta.PartitionID, at time.Time) bool { return now.Sub(at) > probation })
	maps.DeleteFunc(c.failed, func(_ meta.PartitionID, f failure) bool { return now.Sub(f.at) > probation })
	if now.Sub(c.relapsed) > probation {
		c.relapses = 0
	}
}

func (c *claim) noteRelapse(strays []stray, now time.Time) {
	back := 0
	for _, s := range strays {
		if _, was := c.given[s.id]; was {
			back++
		}
	}
	if back > 0 && back*relapseShare >= len(c.given) {
		c.relapses, c.relapsed = c.relapses+1, now
		clear(c.given)
	}
}

// noteReady updates ready. A partition keeps its time while it lags for a moment, as long as the node keeps up with
// another one.
func (c *claim) noteReady(strays []stray, now time.Time) {
	// While partitions arrive here, the node may be handing them over because it stops.
	if !slices.ContainsFunc(strays, func(s stray) bool { return s.ready }) ||
		slices.ContainsFunc(strays, func(s stray) bool { return s.arrived }) {
		c.startOver()
	}
	ready := make(map[meta.PartitionID]time.Time, len(strays))
	for _, s := range strays {
		if since, was := c.ready[s.id]; was {
			ready[s.id] = since
		} else if s.ready {
			ready[s.id] = now
		}
	}
	c.ready = ready
}

func (c *claim) startOver() {
	clear(c.ready)
	c.size = 1
}

func (c *claim) noteGiven(id meta.PartitionID, now time.Time) {
	c.given[id] = now
	delete(c.ready, id)
	delete(c.failed, id)
}

func (c *claim) noteRefusal(id meta.PartitionID) { delete(c.ready, id) }

func (c *claim) noteFailure(id meta.PartitionID, now time.Time) {
	_, repeated := c.failed[id]
	c.failed[id] = failure{now, repeated}
	c.startOver()
}
