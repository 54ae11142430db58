package placement

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

var simRounds = flag.Int("sim-rounds", 4, "how often each cluster goes through trouble and calms down")

// sim is a world with random events.
type sim struct {
	*world
	rng       *rand.Rand
	lastNode  meta.NodeID
	events    int
	bound     int // the fewest copies that could have been enough
	recovered int // the copies that were made in the same times
}

// TestSimulation lets clusters with 50 nodes and 1000 partitions go through random trouble. After
// every event and step it checks what must always hold. After each round of trouble the cluster
// calms down. Then it checks that the plans end, that everything is as wanted, and that not many
// more replicas were copied than necessary.
//
//zankv:test system
func TestSimulation(t *testing.T) {
	for seed := range testkit.Seeds(t, 1) {
		s := newSim(seed)
		for round := range *simRounds {
			if err := s.round(); err != nil {
				t.Fatalf("seed %d, round %d: %v", seed, round, err)
			}
		}
		t.Logf("seed %d: %d events, %d steps, %d replicas copied in recovery, %d at least", seed, s.events, s.done, s.recovered, s.bound)
		if s.recovered > s.bound+s.bound/10 {
			t.Errorf("seed %d: %d replicas were copied, and %d could have been enough", seed, s.recovered, s.bound)
		}
	}
}

func newSim(seed uint64) *sim {
	s := &sim{world: &world{}, rng: rand.New(rand.NewPCG(seed, 0))}
	s.Now = time.Unix(1e9, 0)
	s.Settings.Grace = 16 * time.Minute
	for range 50 {
		s.join()
	}
	for i, n := range []int{1, 9, 30, 60, 100, 300, 500} {
		s.Namespaces = append(s.Namespaces, Namespace{Name: fmt.Sprint("ns", i), Replicas: []int{3, 1, 3, 5, 3, 3, 3}[i]})
		s.create(&s.Namespaces[i], n)
	}
	s.Namespaces[4].Tags = map[string]string{"ssd": ""}
	return s
}

// join adds a node to one of three data centres with three racks each. Some nodes have disks of
// double size.
func (s *sim) join() {
	s.lastNode++
	n := Node{ID: s.lastNode, Disk: 1e12 << (s.rng.IntN(4) / 3), Tags: map[string]string{
		"dc_info": fmt.Sprint("dc", s.rng.IntN(3)),
		"rack":    fmt.Sprint("r", s.rng.IntN(3)),
	}}
	if s.rng.IntN(3) > 0 {
		n.Tags["ssd"] = "true"
	}
	n.Free = n.Disk
	s.Nodes = append(s.Nodes, n)
}

func (s *sim) create(ns *Namespace, partitions int) {
	var candidates []Candidate
	for _, n := range s.Nodes {
		candidates = append(candidates, Candidate{ID: n.ID, DC: n.Tags["dc_info"]})
	}
	n := meta.DefaultNamespace()
	n.Name, n.Partitions, n.Replicas = ns.Name, partitions, ns.Replicas
	placements, err := Initial(n, candidates)
	if err != nil {
		panic(err)
	}
	for _, p := range placements {
		s.Partitions = append(s.Partitions, Partition{ID: p.Partition, Voters: p.Nodes, CaughtUp: slices.Clone(p.Nodes), Leader: p.Nodes[0], Bytes: 1e9})
	}
}

// round lets trouble happen for some time, and then the cluster recover.
func (s *sim) round() error {
	s.limits = Limits{Copies: 1 + s.rng.IntN(40), CopiesPerNode: 1 + s.rng.IntN(4), Balancing: s.rng.IntN(20), HandOvers: s.rng.IntN(10)}
	for range 100 {
		for range s.rng.IntN(11) {
			s.event()
			s.events++
		}
		s.Now = s.Now.Add(time.Duration(s.rng.IntN(10)) * time.Minute)
		if err := s.tick(func() bool { return s.rng.IntN(4) > 0 }); err != nil {
			return err
		}
		if err := s.distinct(); err != nil {
			return err
		}
	}
	return s.recover()
}

func (s *sim) distinct() error {
	for i := range s.Partitions {
		p := &s.Partitions[i]
		all := slices.Sorted(slices.Values(append(slices.Clone(p.Voters), p.Joining...)))
		if len(slices.Compact(all)) != len(p.Voters)+len(p.Joining) || len(p.Voters) == 0 {
			return fmt.Errorf("%s has the voters %v and learners %v", p.ID, p.Voters, p.Joining)
		}
	}
	return nil
}

func (s *sim) anyNode() *Node { return &s.Nodes[s.rng.IntN(len(s.Nodes))] }

// event lets one thing happen.
func (s *sim) event() {
	n := s.anyNode()
	switch s.rng.IntN(16) {
	case 0, 1, 2:
		if n.AwaySince.IsZero() {
			s.stop(n.ID)
		}
	case 3, 4, 5, 6:
		if !n.AwaySince.IsZero() {
			s.start(n.ID)
		}
	case 7:
		if len(s.Nodes) < 60 {
			s.join()
		}
	case 8:
		n.Draining = !n.Draining && s.rng.IntN(2) == 0
	case 9:
		if n.ReplaceBy = 0; s.rng.IntN(2) == 0 {
			if by := s.anyNode().ID; by != n.ID {
				n.ReplaceBy = by
			}
		}
	case 10:
		if n.AwaySince.IsZero() && s.canLose(n.ID) {
			s.loseDisk(n.ID)
		}
	case 11:
		s.dataCentre()
	case 12:
		s.interrupt()
	case 13:
		ns := &s.Namespaces[s.rng.IntN(len(s.Namespaces))]
		ns.Replicas = 1 + 2*s.rng.IntN(3)
	case 14:
		if delete(n.Tags, "ssd"); s.rng.IntN(2) == 0 {
			n.Tags["ssd"] = "true"
		}
	case 15:
		s.Settings.Upgrading = s.rng.IntN(4) == 0
		s.Settings.Balancing = s.rng.IntN(2) == 0
		s.Settings.StableNodes = 50 + s.rng.IntN(10)
	}
}

// dataCentre stops or starts all nodes of a data centre.
func (s *sim) dataCentre() {
	dc, stop := fmt.Sprint("dc", s.rng.IntN(3)), s.rng.IntN(3) == 0
	for _, n := range s.Nodes {
		if n.Tags["dc_info"] == dc && n.AwaySince.IsZero() == stop {
			if stop {
				s.stop(n.ID)
			} else {
				s.start(n.ID)
			}
		}
	}
}

// interrupt cuts some steps off: each with the same probability, or all, as if the records of the
// steps were lost with the driver.
func (s *sim) interrupt() {
	all := s.rng.IntN(4) == 0
	s.Running = slices.DeleteFunc(s.Running, func(Step) bool { return all || s.rng.IntN(3) == 0 })
}

// canLose reports whether every partition keeps enough voters with data for a quorum without this
// node's disk.
func (s *sim) canLose(id meta.NodeID) bool {
	return !slices.ContainsFunc(s.Partitions, func(p Partition) bool {
		left := slices.DeleteFunc(slices.Clone(p.Voters), func(v meta.NodeID) bool { return v == id || slices.Contains(p.Lost, v) })
		return slices.Contains(p.Voters, id) && len(left) <= len(p.Voters)/2
	})
}

// recover ends the trouble, and checks the end and the way to it. Nodes that no partition needs for
// its quorum may stay away for good.
func (s *sim) recover() error {
	for i := range s.Partitions {
		p := &s.Partitions[i]
		for _, id := range p.Voters {
			if !p.hasQuorum() && !s.live(id) {
				s.start(id)
			}
		}
	}
	for _, n := range slices.Clone(s.Nodes) {
		if !n.AwaySince.IsZero() && s.rng.IntN(2) == 0 {
			s.start(n.ID)
		}
	}
	s.Now = s.Now.Add(time.Hour)
	s.Settings.Upgrading, s.Settings.Balancing, s.Settings.StableNodes = false, true, 0
	s.Running = nil
	s.limits = Limits{Copies: 200, CopiesPerNode: 20, Balancing: 100, HandOvers: 100}
	s.bound += s.fewest()
	before := s.copies
	if err := s.settle(3000); err != nil {
		return err
	}
	s.recovered += s.copies - before
	return s.asWanted()
}

// fewest returns a lower bound for the number of copies that the cluster needs.
func (s *sim) fewest() int {
	b := newBoard(&s.Picture)
	perNamespace, overall := 0, 0
	for i := range b.spaces {
		ns, missing, lacking := &b.spaces[i], 0, 0
		for j := range ns.parts {
			missing += b.missing(&ns.parts[j])
		}
		for n := range b.nodes {
			lacking += max(0, ns.replicas.low[n]-ns.replicas.count[n])
		}
		perNamespace += max(missing, lacking)
	}
	for n := range b.nodes {
		overall += max(0, b.replicas.total.low[n]-b.replicas.total.count[n])
	}
	return max(perNamespace, overall)
}

// missing returns how many nodes the partition needs that don't hold it. It tries which replicas can
// be kept.
func (b *board) missing(p *part) int {
	want := min(p.space.Replicas, len(slices.DeleteFunc(slices.Clone(p.space.suits), func(ok bool) bool { return !ok })))
	kept := 0
	for set := range 1 << len(p.voters) {
		var voters []int
		for i, n := range p.voters {
			if set&(1<<i) != 0 && p.space.suits[n] && !slices.Contains(p.Lost, b.nodes[n].ID) {
				voters = append(voters, n)
			}
		}
		if len(voters) > kept && len(voters) <= want && b.completed(p, voters, want) <= p.space.crowding {
			kept = len(voters)
		}
	}
	return want - kept
}

// completed returns the lowest crowding with all of these voters and others.
func (b *board) completed(p *part, voters []int, want int) int {
	voters = slices.Clone(voters)
	for len(voters) < want {
		best, least := none, 0
		for n := range b.nodes {
			if p.space.suits[n] && !slices.Contains(voters, n) {
				if c := b.crowd(p.space.class, voters, none, n); best == none || c < least {
					best, least = n, c
				}
			}
		}
		voters = append(voters, best)
	}
	return b.crowding(p.space.class, voters)
}

// asWanted checks a cluster that has calmed down.
func (s *sim) asWanted() error {
	if f := Explain(&s.Picture); len(f) > 0 {
		return fmt.Errorf("%d findings are left, the first is %+v", len(f), f[0])
	}
	for i := range s.Partitions {
		if err := s.placedWell(&s.Partitions[i]); err != nil {
			return err
		}
	}
	b := newBoard(&s.Picture)
	for i := range b.spaces {
		for _, t := range []*tally{&b.spaces[i].replicas, &b.spaces[i].leaders} {
			if err := b.isEven(t, 0); err != nil {
				return fmt.Errorf("%s: %w", b.spaces[i].Name, err)
			}
		}
	}
	if err := b.isEven(&b.replicas.total, 0); err != nil {
		return fmt.Errorf("all replicas: %w", err)
	}
	// Partitions with one replica leave no choice of leaders.
	if err := b.isEven(&b.leaders.total, 1); err != nil {
		return fmt.Errorf("all leaders: %w", err)
	}
	return nil
}

func (b *board) isEven(t *tally, tolerance int) error {
	for n := range b.nodes {
		if c := t.count[n]; c < t.low[n]-tolerance || c > t.high[n]+tolerance {
			return fmt.Errorf("%s has %d, and its share is %d to %d", b.name(n), c, t.low[n], t.high[n])
		}
	}
	return nil
}

// placedWell checks a partition on its own, without the planner's ideas.
func (s *sim) placedWell(p *Partition) error {
	i := slices.IndexFunc(s.Namespaces, func(ns Namespace) bool { return ns.Name == p.ID.Namespace })
	ns := s.Namespaces[i]
	if len(p.Voters) != ns.Replicas || len(p.Joining) > 0 || p.Leader != p.Voters[0] {
		return fmt.Errorf("%s: voters %v, learners %v, leader %d, %d replicas wanted", p.ID, p.Voters, p.Joining, p.Leader, ns.Replicas)
	}
	replicas, free := map[string]int{}, map[string]int{}
	for _, n := range s.Nodes {
		usable := n.AwaySince.IsZero() && !n.Draining && n.ReplaceBy == 0 && hasTags(n.Tags, ns.Tags)
		dc := n.Tags["dc_info"]
		switch {
		case !slices.Contains(p.Voters, n.ID):
			free[dc] += bit(usable)
		case !usable:
			return fmt.Errorf("%s: its replica on %+v should be elsewhere", p.ID, n)
		default:
			replicas[dc]++
		}
	}
	for dc, n := range replicas {
		for other := range maps.Keys(free) {
			if free[other] > 0 && n > replicas[other]+1 {
				return fmt.Errorf("%s has %d replicas in %s and %d in %s", p.ID, n, dc, replicas[other], other)
			}
		}
	}
	return nil
}
