package placedriver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// model is one partition's metadata and raft group, without nodes.
type model struct {
	p       meta.Placement
	g       group
	members map[uint64]bool // every raft id that ever was one
}

func newModel() *model {
	m := &model{members: map[uint64]bool{}}
	m.p = meta.Placement{Partition: meta.PartitionID{Namespace: "default"}, RaftIDs: map[meta.NodeID]uint64{}, MaxRaftID: 3}
	m.g = group{leader: 1, replica: 1, changeable: true, commit: 9000, progress: map[uint64]nodeapi.Follower{}}
	for id := uint64(1); id <= 3; id++ {
		m.p.Nodes, m.p.RaftIDs[meta.NodeID(id)] = append(m.p.Nodes, meta.NodeID(id)), id
		m.g.voters, m.members[id] = append(m.g.voters, id), true
		m.g.progress[id] = nodeapi.Follower{Match: 9000, State: "StateReplicate", Active: true}
	}
	return m
}

// do carries out an action. It returns an error if the action breaks a rule.
func (m *model) do(a action) error {
	if change := a.change(1); change != nil {
		p, err := meta.ChangedPlacement(m.p, change)
		m.p = p
		return err
	}
	switch a.kind {
	case admit:
		if m.members[a.replica] {
			return fmt.Errorf("raft id %d joins a second time", a.replica)
		}
		m.members[a.replica], m.g.learners = true, append(m.g.learners, a.replica)
		m.g.progress[a.replica] = nodeapi.Follower{State: "StateSnapshot", Active: true}
	case copying:
		m.g.progress[a.replica] = nodeapi.Follower{Match: 8500, State: "StateReplicate", Active: true}
	case promote:
		m.g.learners, m.g.voters = without(m.g.learners, a.replica), append(m.g.voters, a.replica)
	case hand:
		m.g.leader, m.g.replica = a.node, m.p.RaftIDs[a.node]
	case expel:
		if a.replica == m.g.replica || a.replica == 0 {
			return fmt.Errorf("the group loses its leader, replica %d", a.replica)
		}
		m.g.learners, m.g.voters = without(m.g.learners, a.replica), without(m.g.voters, a.replica)
		if len(m.g.voters) < 2 {
			return fmt.Errorf("%d voters are left", len(m.g.voters))
		}
	}
	return nil
}

// TestNextAfterAnything carries out random steps, and gives each up after a random number of
// actions. The last one must always come to its end.
func TestNextAfterAnything(t *testing.T) {
	for seed := range testkit.Seeds(t, 3000) {
		random := rand.New(rand.NewPCG(seed, 1))
		m := newModel()
		for n := range 6 {
			s := m.randomStep(random)
			left := random.IntN(12)
			if n == 5 {
				left = 100
			}
			a := action{kind: join}
			for ; left > 0 && a.kind != finish; left-- {
				a = next(&s, &m.p, &m.g)
				if err := m.do(a); err != nil {
					t.Fatalf("seed %d: %+v: %s: %v\n%+v\n%+v", seed, s, a, err, m.p, m.g)
				}
			}
			if n == 5 {
				m.check(t, seed, &s, a)
			}
		}
	}
}

// randomStep returns a step that the planner could choose. It removes lost voters first.
func (m *model) randomStep(random *rand.Rand) placement.Step {
	p := &m.p
	held := slices.Concat(p.Nodes, p.Learners[meta.RoleJoining])
	s := placement.Step{From: held[random.IntN(len(held))], To: meta.NodeID(4 + random.IntN(3))}
	for p.Has(s.To) || s.To == s.From {
		s.To++
	}
	switch random.IntN(3) {
	case 0:
		s.Kind, s.From = placement.Add, 0
	case 1:
		s.Kind, s.To = placement.Remove, 0
	default:
		s.Kind = placement.Move
	}
	if s.Kind == placement.Move && !p.Has(s.From) {
		s.Kind, s.To = placement.Remove, 0
	}
	if p.Has(s.From) && len(p.Nodes) <= 3 && s.Kind == placement.Remove {
		s.Kind, s.To = placement.HandOver, s.From
	}
	if len(p.Nodes) > 4 && s.Kind == placement.Add || len(p.Nodes) > 5 {
		s.Kind, s.To = placement.Remove, 0
		s.From = p.Nodes[random.IntN(len(p.Nodes))]
	}
	if lost := m.g.partition(p).Lost; len(lost) > 0 {
		s.Kind, s.From, s.To = placement.Remove, lost[0], 0
	}
	for _, id := range p.Nodes {
		if id != s.From || s.Kind == placement.HandOver {
			s.Leader = id
		}
	}
	return s
}

// check compares what a finished step has left with what it was for.
func (m *model) check(t *testing.T, seed uint64, s *placement.Step, last action) {
	t.Helper()
	switch {
	case last.kind != finish:
		t.Fatalf("seed %d: %+v doesn't end: %s", seed, *s, last)
	case s.Kind == placement.Add || s.Kind == placement.Move:
		if !m.p.Has(s.To) || !slices.Contains(m.g.voters, m.p.RaftIDs[s.To]) {
			t.Fatalf("seed %d: %+v leaves %+v, %+v", seed, *s, m.p, m.g)
		}
	}
	if s.Kind == placement.Remove || s.Kind == placement.Move {
		if m.p.HasReplica(s.From) || m.p.Removings[s.From].RaftID == 0 {
			t.Fatalf("seed %d: %+v leaves %+v, %+v", seed, *s, m.p, m.g)
		}
	}
	if s.Leader != 0 && m.p.Nodes[0] != s.Leader || m.g.orphan(&m.p) != 0 {
		t.Fatalf("seed %d: %+v leaves %+v, %+v", seed, *s, m.p, m.g)
	}
}

// TestStepFromAnOldPicture plans while a move runs, and begins the step when the move has ended. The
// replica that looked like one too many stays.
func TestStepFromAnOldPicture(t *testing.T) {
	move := placement.Step{Kind: placement.Move, From: 3, To: 4, Leader: 1}
	planned := 0
	for actions := range 8 {
		m := newModel()
		m.carry(t, &move, actions)
		steps := placement.Next(m.picture(), placement.DefaultLimits())
		m.carry(t, &move, 100)
		for _, s := range steps {
			planned++
			m.carry(t, &s, 100)
			if len(m.g.voters) < 3 {
				t.Errorf("planned after %d actions: %+v leaves the voters %v", actions, s, m.g.voters)
			}
		}
	}
	if planned == 0 {
		t.Error("nothing was planned")
	}
}

// TestRebuildBesideALostReplica asks for a new replica while metadata still lists one that has left the
// group. That one goes first: the group has none to spare until the plan has stopped counting on it.
func TestRebuildBesideALostReplica(t *testing.T) {
	m := newModel()
	for _, to := range []meta.NodeID{4, 5} {
		m.carry(t, &placement.Step{Kind: placement.Add, To: to, Leader: 1}, 100)
	}
	m.g.voters = without(m.g.voters, 5)
	now := situation{
		survey:   &survey{view: new(meta.View), groups: map[meta.PartitionID]*group{m.p.Partition: &m.g}},
		settings: settings{Rebuild: map[string]uint64{m.p.Partition.String(): 2}},
	}
	p := m.picture()
	p.Namespaces[0].Replicas, p.Partitions[0] = 5, now.partition(&m.p)
	if steps := placement.Next(p, placement.DefaultLimits()); len(steps) != 1 || steps[0].From != 5 {
		t.Errorf("got %+v, want the removal from node 5", steps)
	}
}

// carry does up to so many actions of a step.
func (m *model) carry(t *testing.T, s *placement.Step, actions int) {
	t.Helper()
	for range actions {
		if err := m.do(next(s, &m.p, &m.g)); err != nil {
			t.Fatal(err)
		}
	}
}

// picture shows the partition, which wants three replicas, on a cluster of five nodes.
func (m *model) picture() *placement.Picture {
	return &placement.Picture{
		Nodes:      []placement.Node{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}},
		Namespaces: []placement.Namespace{{Name: "default", Replicas: 3}},
		Partitions: []placement.Partition{m.g.partition(&m.p)},
	}
}

// TestNewerGroup lets nothing happen to a group whose metadata was restored from an older backup.
func TestNewerGroup(t *testing.T) {
	m := newModel()
	m.g.voters = []uint64{2, 3, 4}
	s := placement.Step{Kind: placement.Move, From: 1, To: 4, Leader: 2}
	if a := next(&s, &m.p, &m.g); a.kind != outdated || m.g.steerable(&m.p) {
		t.Errorf("next is %s", a)
	}
}
