package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// world is a simulated cluster with a placement driver. It carries steps out as the driver and the
// data nodes do, one phase at a time, and checks what must never happen.
type world struct {
	Picture
	limits Limits
	copies int // replicas that were copied completely
	done   int // steps
}

func (w *world) node(id meta.NodeID) *Node {
	if i := slices.IndexFunc(w.Nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
		return &w.Nodes[i]
	}
	return nil
}

func (w *world) live(id meta.NodeID) bool {
	n := w.node(id)
	return n != nil && n.AwaySince.IsZero()
}

func (w *world) partition(id meta.PartitionID) *Partition {
	i := slices.IndexFunc(w.Partitions, func(p Partition) bool { return p.ID == id })
	return &w.Partitions[i]
}

// sound returns the voters that take part in decisions.
func (p *Partition) sound() []meta.NodeID {
	var ids []meta.NodeID
	for _, id := range p.Voters {
		if slices.Contains(p.CaughtUp, id) && !slices.Contains(p.Lost, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (p *Partition) hasQuorum() bool { return len(p.sound()) > len(p.Voters)/2 }

// elect lets a partition without a working leader elect one, if it has a quorum. The data nodes let
// the preferred leader lead when it can.
func (p *Partition) elect() {
	sound := p.sound()
	switch {
	case !p.hasQuorum():
		p.Leader = 0
	case slices.Contains(sound, p.Voters[0]):
		p.Leader = p.Voters[0]
	case !slices.Contains(sound, p.Leader):
		p.Leader = sound[0]
	}
}

func without(ids []meta.NodeID, id meta.NodeID) []meta.NodeID {
	return slices.DeleteFunc(slices.Clone(ids), func(other meta.NodeID) bool { return other == id })
}

func with(ids []meta.NodeID, id meta.NodeID) []meta.NodeID {
	return append(without(ids, id), id)
}

// stop takes a node away.
func (w *world) stop(id meta.NodeID) {
	w.node(id).AwaySince = w.Now
	for i := range w.Partitions {
		p := &w.Partitions[i]
		p.CaughtUp = without(p.CaughtUp, id)
		p.elect()
	}
}

// start brings a node back. Its replicas catch up at once, unless its disk was lost.
func (w *world) start(id meta.NodeID) {
	w.node(id).AwaySince = time.Time{}
	for i := range w.Partitions {
		p := &w.Partitions[i]
		if slices.Contains(p.Voters, id) && !slices.Contains(p.Lost, id) {
			p.CaughtUp = with(p.CaughtUp, id)
		}
		p.elect()
	}
}

// loseDisk empties a live node.
func (w *world) loseDisk(id meta.NodeID) {
	for i := range w.Partitions {
		p := &w.Partitions[i]
		p.CaughtUp = without(p.CaughtUp, id)
		if slices.Contains(p.Voters, id) {
			p.Lost = with(p.Lost, id)
		}
		p.elect()
	}
}

// advance carries out the next phase of a step. It returns true when the step is done.
func (w *world) advance(s Step) (bool, error) {
	p := w.partition(s.Partition)
	if !p.hasQuorum() {
		return false, nil
	}
	before := slices.Clone(p.Voters)
	done := w.phase(p, s)
	p.elect()
	if !p.hasQuorum() {
		return false, fmt.Errorf("%v: the quorum was given up: %v became %v, caught up are %v", s, before, p.Voters, p.CaughtUp)
	}
	if done {
		w.prefer(p, s.Leader)
		p.elect()
		w.done++
	}
	return done, nil
}

func (w *world) phase(p *Partition, s Step) bool {
	switch {
	case s.Kind == HandOver:
		if slices.Contains(p.sound(), s.To) {
			p.Leader = s.To
		}
		return p.Leader == s.To
	case s.To != 0 && !slices.Contains(p.Voters, s.To):
		switch {
		case !slices.Contains(p.Joining, s.To):
			p.Joining = append(p.Joining, s.To)
		case !w.live(s.To):
		case !slices.Contains(p.CaughtUp, s.To):
			p.CaughtUp = append(p.CaughtUp, s.To)
			w.copies++
		default:
			p.Joining, p.Voters = without(p.Joining, s.To), append(p.Voters, s.To)
		}
		return false
	case slices.Contains(p.Joining, s.From):
		p.Joining, p.CaughtUp = without(p.Joining, s.From), without(p.CaughtUp, s.From)
	case slices.Contains(p.Voters, s.From):
		i := slices.IndexFunc(w.Namespaces, func(ns Namespace) bool { return ns.Name == p.ID.Namespace })
		if !p.MayRemove(s.From, w.Namespaces[i].Replicas) {
			return true // the driver gives the step up, and the next plan decides
		}
		if p.Leader == s.From {
			p.Leader = s.Leader
		}
		p.Voters, p.CaughtUp, p.Lost = without(p.Voters, s.From), without(p.CaughtUp, s.From), without(p.Lost, s.From)
	}
	return true
}

func (w *world) prefer(p *Partition, leader meta.NodeID) {
	if slices.Contains(p.Voters, leader) {
		p.Voters = append([]meta.NodeID{leader}, without(p.Voters, leader)...)
	}
}

// tick lets the driver give up and begin steps, and carries out a phase of those for which moves is
// true.
func (w *world) tick(moves func() bool) error {
	w.Running = slices.DeleteFunc(w.Running, func(s Step) bool { return Obsolete(&w.Picture, s) != "" })
	next := Next(&w.Picture, w.limits)
	if err := w.check(next); err != nil {
		return err
	}
	w.Running = append(w.Running, next...)
	var rest []Step
	for _, s := range w.Running {
		if moves() {
			done, err := w.advance(s)
			if err != nil {
				return err
			}
			if done {
				continue
			}
		}
		rest = append(rest, s)
	}
	w.Running = rest
	return nil
}

// check checks new steps against the rules that hold at every moment.
func (w *world) check(next []Step) error {
	changing := map[meta.PartitionID]bool{}
	for _, s := range w.Running {
		changing[s.Partition] = true
	}
	for _, s := range next {
		p := w.partition(s.Partition)
		switch {
		case changing[s.Partition]:
			return fmt.Errorf("%v: another step changes the partition", s)
		case !p.hasQuorum():
			return fmt.Errorf("%v: the partition has no quorum", s)
		case s.To != 0 && !w.live(s.To):
			return fmt.Errorf("%v: the target is away", s)
		case s.Kind == HandOver && !slices.Contains(p.sound(), s.To):
			return fmt.Errorf("%v: the target has no sound voter", s)
		case s.Kind != HandOver && slices.Contains(p.Voters, s.To):
			return fmt.Errorf("%v: the target has a replica already", s)
		case s.Kind == Remove && !slices.Contains(append(p.Voters, p.Joining...), s.From):
			return fmt.Errorf("%v: there is nothing to remove", s)
		case Obsolete(&w.Picture, s) != "":
			return fmt.Errorf("%v: the new step is obsolete: %s", s, Obsolete(&w.Picture, s))
		}
		changing[s.Partition] = true
	}
	return nil
}

// settle runs until nothing is left to do.
func (w *world) settle(most int) error {
	for range most {
		if err := w.tick(func() bool { return true }); err != nil {
			return err
		}
		if len(w.Running) == 0 && len(Next(&w.Picture, w.limits)) == 0 {
			return nil
		}
	}
	return fmt.Errorf("there is no end after %d rounds, next are %v", most, Next(&w.Picture, w.limits))
}
