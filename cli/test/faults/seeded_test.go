package faults

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/placedriver"
)

const (
	// stormFaults is the number of faults that a run begins.
	stormFaults = 25
	// stormSlack is by how much a key may expire early or late: the commands of a batch share a time.
	stormSlack = 100 * time.Millisecond
	// stormCatchUp is how long a replica may still be out of reach after its node is back.
	stormCatchUp = 20 * time.Second
	// stormRecovery is how long the cluster may take to repair itself.
	stormRecovery = 5 * time.Minute
	// leaderFaultRounds is the number of a leader's faults that clients of other nodes must not notice.
	leaderFaultRounds = 3
)

// TestRandomFaults is the seeded run. Its rounds have consecutive seeds.
func TestRandomFaults(t *testing.T) {
	first := testkit.Seed(t)
	for i := range uint64(testkit.Rounds(t, 2)) {
		t.Run(fmt.Sprint("seed=", first+i), func(t *testing.T) {
			t.Parallel()
			s := newStorm(first + i)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the schedule:\n%s\nto repeat it: ZANKV_SEED=%d go test ./cli/test/faults -run 'TestRandomFaults/seed=%[2]d$' -count 10",
						strings.Join(s.schedule, "\n"), first+i)
				}
			})
			Run(t, s.options(), s.run)
		})
	}
}

// storm is one seeded run.
type storm struct {
	*Cluster
	seed   uint64
	random *rand.Rand
	// kinds is a random part of stormKinds. A run with few kinds repeats each more often, and so
	// reaches states that an even mix rarely does.
	kinds    []stormKind
	schedule []string

	ends    []stormEnd // of the faults that last, in order
	backups []*Backup
	drains  []string     // paths of all drains that the driver was asked for
	harmed  []*stormHarm // replicas that don't count as intact
	altered []stormAlteration
	// garbledLogs has the nodes with a garbled file in their log.
	garbledLogs map[*Node]bool
	outage      time.Time // the end of the last fault that took a node out of reach
	wanted      stormWanted
	growth      stormGrowth
	// A restored etcd takes checkpoints back. A short log may have dropped the events after them.
	shortLog, restored bool
	busy               map[string]bool // the things that a lasting fault occupies
}

// stormKind is a kind of fault. begin returns its description, or "" if it isn't possible at the moment.
type stormKind struct {
	begin func(*storm, *rand.Rand) string
	// destroys says that the fault takes a replica's data, so that partitions need three replicas.
	destroys bool
}

// stormEnd ends a fault.
type stormEnd struct {
	at   time.Time
	what string
	do   func()
}

func newStorm(seed uint64) *storm {
	s := &storm{seed: seed, random: rand.New(rand.NewPCG(seed, 0)), busy: map[string]bool{}, wanted: stormWanted{}}
	s.garbledLogs = map[*Node]bool{}
	for _, i := range s.random.Perm(len(stormKinds))[:4+s.random.IntN(len(stormKinds)-3)] {
		s.kinds = append(s.kinds, stormKinds[i])
	}
	return s
}

func (s *storm) options() Options {
	o := Options{Nodes: 4 + s.random.IntN(2), Partitions: 2, Rocks: s.random.IntN(4) > 0}
	o.Driver = func(o *placedriver.Options) { o.Grace = 15 * time.Second }
	s.shortLog = s.random.IntN(2) == 0 // a replica that was away then needs a snapshot
	misses := s.seed%2 == 0            // so one of any two rounds has them
	if misses {
		o.Rocks, o.Misses = false, &mem.Disk{Chance: 0.2, Seed: s.seed}
	}
	o.Node = func(_ *Node, o *datanode.Options) {
		if misses {
			o.Memory.RowCache, o.Memory.LogCache = -1, 2<<10
		}
		o.Scrub.Period, o.LeaderReturn = 30*time.Second, datanode.ReturnInWaves
		if s.shortLog {
			o.Retention = partition.Retention{Age: time.Second, Bytes: 1 << 10}
		}
	}
	s.schedule = append(s.schedule,
		fmt.Sprintf("%d nodes, RocksDB: %t, misses: %t, short log: %t", o.Nodes, o.Rocks, misses, s.shortLog))
	return o
}

func (s *storm) run(c *Cluster) {
	s.Cluster = c
	w := c.WriteLoad(Load{Every: 400 * time.Millisecond, TTL: 10 * time.Second, Slack: stormSlack})
	w.Progress()
	for p := range s.opts.Partitions {
		c.Must(s.writeCanaries(p, s.opts.Partitions))
	}
	sales := startSales(c, time.Second)
	tallies := startTallies(c, 3*time.Second, c.Nodes...) // any of them may lose the majority
	orders := startOrders(c, 2*time.Second)
	for range stormFaults {
		s.backups = append(s.backups, c.Etcd.Backup())
		s.pass(stormTime(s.random, 10*time.Millisecond, 25*time.Second))
		// Each fault has its own numbers, so that one that isn't possible doesn't change the later ones.
		own := rand.New(rand.NewPCG(s.random.Uint64(), 0))
		s.note(stormPick(s.random, s.kinds).begin(s, own))
		s.note(s.administer(own))
		c.Must(w.Violations())
	}
	tallies.stop()
	orders.stop()
	if sales.stop(); s.random.IntN(2) == 0 {
		w.Stop() // the repair mustn't depend on writes
	}
	for len(s.ends) > 0 {
		s.pass(time.Until(s.ends[0].at))
	}
	s.note("all faults have ended")
	s.endDrains()
	c.Sleep(10 * time.Second)
	w.Stop()
	c.Within(stormRecovery, "the repair", s.repaired)
	s.note("the cluster is repaired")
	c.Green()
	w.Resume()
	w.Progress()
	s.checkWanted()
	w.Check()
	sales.check()
	orders.check()
	tallies.end()
	s.checkCanaries()
	s.removePaused()
	s.Driver.SetReplicas(3)
	s.Sleep(time.Second)
	s.Within(stormRecovery, "three replicas", s.Settled)
	s.demandNoErrors()
	s.demandProgress()
}

// repaired returns nil if the groups and the signs show a healthy cluster.
func (s *storm) repaired() error {
	for _, n := range s.Nodes {
		s.Must(n.Exit())
	}
	s.abortBlockedGrowth()
	s.forgiveCopies() // a tie also holds up the removal of replicas
	if err := s.Settled(); err != nil {
		return err
	}
	if err := s.Equal(); err != nil {
		return err
	}
	s.restartGarbled()
	return s.green()
}

// note adds a line to the schedule.
func (s *storm) note(what string) {
	if what != "" {
		s.Logf("SCHEDULE: %s", what)
		s.schedule = append(s.schedule, fmt.Sprintf("%8.3f %s", time.Since(s.journal.began).Seconds(), what))
	}
}

// pass lets time pass, and ends the faults that are due meanwhile.
func (s *storm) pass(d time.Duration) {
	until := time.Now().Add(d)
	for len(s.ends) > 0 && !s.ends[0].at.After(until) {
		end := s.ends[0]
		s.ends = s.ends[1:]
		s.Sleep(time.Until(end.at))
		s.note(end.what)
		end.do()
	}
	s.Sleep(time.Until(until))
}

// occupy reserves a thing for a fault, and schedules the fault's end. It returns false if another fault
// has the thing.
func (s *storm) occupy(r *rand.Rand, thing, ending string, end func()) bool {
	if s.busy[thing] {
		return false
	}
	s.busy[thing] = true
	at := time.Now().Add(stormTime(r, 200*time.Millisecond, 60*time.Second))
	if kind, _, _ := strings.Cut(thing, " of "); kind == "process" || kind == "network" || kind == "disk" {
		s.outage = slices.MaxFunc([]time.Time{s.outage, at.Add(stormCatchUp)}, time.Time.Compare)
	}
	s.ends = append(s.ends, stormEnd{at, ending, func() { delete(s.busy, thing); end() }})
	slices.SortStableFunc(s.ends, func(a, b stormEnd) int { return a.at.Compare(b.at) })
	return true
}

// stormTime returns a duration between least and most. It covers all orders of magnitude, and prefers
// the higher ones.
func stormTime(r *rand.Rand, least, most time.Duration) time.Duration {
	factor := math.Pow(float64(most)/float64(least), max(r.Float64(), r.Float64()))
	return time.Duration(float64(least) * factor).Truncate(time.Millisecond)
}

func stormPick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
