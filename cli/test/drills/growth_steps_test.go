package drills

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// mostPartitions bounds the cost of a drill.
	mostPartitions = 4
	// growthPatience is how long an operator waits for obstacles to pass.
	growthPatience = 3 * time.Second
)

// growths is the part of a drill that grows clusters between and during its other steps.
type growths struct {
	oneIn int // of so many steps has a growth; 0 for none
	// overridden and rebuilt say that an operator has ever allowed a full sync, also by forgetting a cluster, or has
	// replaced one.
	overridden, rebuilt bool
}

func (d *drill) growthIsDue() bool { return d.growths.oneIn > 0 && d.oneIn(d.growths.oneIn) }

// mayGrow may try to grow one of some clusters. The operator may allow a full sync.
func (d *drill) mayGrow(among ...*cluster) {
	if d.growthIsDue() {
		d.tryGrow(pick(d, among...), !d.oneIn(3))
	}
}

// mayGrowUnforced is mayGrow for an operator who takes each refusal.
func (d *drill) mayGrowUnforced(among ...*cluster) {
	if d.growthIsDue() {
		d.tryGrow(pick(d, among...), false)
	}
}

// tryGrow reports whether a cluster has doubled its partitions. With override, a refusal is answered with
// --allow-full-sync.
func (d *drill) tryGrow(c *cluster, override bool) bool {
	if grown := d.growSoon(c, 0)(); grown || !override {
		return grown
	}
	c.AllowFullSync = true
	defer func() { c.AllowFullSync = false }()
	return d.growSoon(c, 0)()
}

// fullSyncIsDue reports whether a growth may cost a link one. As the runbook says, lists that only the primary has
// changed may then diverge, and the operator takes its side.
func (d *drill) fullSyncIsDue() bool {
	return slices.ContainsFunc(d.clusters(), func(c *cluster) bool { return c.overrode })
}

// knownObstacle matches the refusals that the manual lists for healthy nodes.
var knownObstacle = regexp.MustCompile(`^link |changefeed |a switch to another cluster|a full sync from another`)

// growSoon orders a growth at some moment within a time. grown waits for its success or its refusal.
func (d *drill) growSoon(c *cluster, within time.Duration) (grown func() bool) {
	if !c.alive() || c.Partitions >= mostPartitions {
		return func() bool { return false }
	}
	var obstacles []nodeapi.Obstacle
	ended := make(chan error, 1)
	wait.Then(time.Duration(d.rng.Int64N(int64(within)+1)), func() {
		d.tell("%s is to grow to %d partitions; --allow-full-sync: %t", c, 2*c.Partitions, c.AllowFullSync)
		var err error
		obstacles, err = c.TryGrow(d.ctx, 2*c.Partitions, growthPatience)
		d.tell("the growth of %s has ended; obstacles: %v", c, obstacles)
		ended <- err
	})
	return func() bool {
		d.must(<-ended)
		for _, o := range obstacles {
			if !knownObstacle.MatchString(o.Reason) {
				d.Fatalf("%s can't grow: %v", c, o)
			}
		}
		if len(obstacles) == 0 {
			c.Partitions, c.overrode = 2*c.Partitions, c.overrode || c.AllowFullSync
			c.grown = time.Now()
			d.growths.overridden = d.growths.overridden || c.overrode
		}
		return len(obstacles) == 0
	}
}

// finishSwitch follows a growth's advice if a switchover was killed before it told the old primary of its end.
func (d *drill) finishSwitch(c *cluster) {
	if c.successor != nil && strings.Contains(fmt.Sprint(c.DryRun(d.T, 2*c.Partitions).Obstacles), "a switch to") {
		code := 0
		if c.successor != d.primary { // the command ends the old switch, and refuses a new one
			code = 3
		}
		d.run("zankv-repair switchover --changefeeds --from "+c.GRPC+" --to "+c.successor.GRPC, code)
	}
}

// growWithoutFullSync grows a cluster whose links work.
func (d *drill) growWithoutFullSync(c *cluster) {
	noFullSync := d.settleLinks()
	d.grow(c)
	d.catchUp()
	noFullSync()
}

// growWhileLagging tries a growth while the standby is seconds behind. Through Kafka, its consumer is stopped.
func (d *drill) growWhileLagging() {
	d.catchUp()
	if d.kafka != nil {
		d.syncers[d.primary.ID][1].end()
	}
	d.network.Delay(d.primary.Host, d.standby.Host, time.Second)
	d.work(40)
	d.tryGrow(pick(d, d.primary, d.standby), d.oneIn(2))
	d.work(10)
	d.network.Delay(d.primary.Host, d.standby.Host, d.delay)
	d.link(d.primary)
	d.verify()
}

// duringGrowth lets a switchover and a growth meet. Either may be refused, and then the switch can be repeated.
func (h *handover) duringGrowth() {
	h.onlyLocks = true // the model can't tell whether a key expires while its write waits for the growth
	grown := h.growSoon(pick(h.drill, h.primary, h.standby), time.Second+50*h.delay)
	h.serveFor(time.Second)
	r := h.launch(h.ada, h.forward, nil)
	h.conclude(r, 0, 3, 5)
	if grown(); r.code != 0 && !regexp.MustCompile(`grow|grew`).MatchString(r.String()) {
		h.Fatalf("the switchover has failed, and names no growth: %s", r)
	}
	if r.code != 0 {
		h.askStatus(h.bob)
		h.catchUp()
		h.repeat(h.ada)
	}
}

// lossIsOutgrown reports whether loss says that a growth of the old primary has dropped the log of unsent writes.
// The command that it advises must then name their keys.
func (d *drill) lossIsOutgrown() bool {
	if !d.standby.overrode {
		return false
	}
	loss := d.run(d.command("loss --nodes"), 0, 1, 3)
	if loss.code != 3 {
		return false
	}
	advice := regexp.MustCompile(`zankv-repair diff .* --since \S+Z`).FindString(loss.String())
	if advice == "" {
		d.Fatalf("loss doesn't say how to find the keys: %s", loss)
	}
	said := d.run(advice, 0, 1).String()
	for n := range d.unsent {
		old, now := d.read(d.standby, n), d.read(d.primary, n)
		named := strings.Contains(said, n.String()) || strings.Contains(loss.String(), " "+n.key+" ")
		if old.expireAt == 0 && now.expireAt == 0 && old.String() != now.String() && !named {
			d.Fatalf("neither loss nor diff names %s", n)
		}
	}
	return true
}

// verifyGrowths checks the end of rule 10.
func (d *drill) verifyGrowths() {
	for line := range strings.Lines(d.story.String()) {
		if !d.growths.overridden && strings.Contains(line, "has grown before all its changes were here") ||
			!d.growths.rebuilt && strings.Contains(line, "was rebuilt") && !strings.Contains(line, "has grown") {
			d.Fatal("no operator has caused this: ", line)
		}
	}
}
