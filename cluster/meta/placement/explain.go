package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// Finding is something that isn't as wanted.
type Finding struct {
	// Partition is the zero value if the finding is about the whole cluster.
	Partition meta.PartitionID
	// Text is a sentence without a full stop. It names the fault, and the step that will mend it or
	// the reason why no step can.
	Text string
	// Stuck means that it stays like this until somebody acts.
	Stuck bool
	// Fault is NoFault if the finding is about the whole cluster.
	Fault Fault
}

// Explain says what isn't as wanted, first about the cluster and then for each partition. It leaves
// out uneven numbers of replicas and leaders.
func Explain(p *Picture) []Finding {
	b := newBoard(p)
	var findings []Finding
	if why := b.suspended(); why != "" {
		findings = append(findings, Finding{Text: why + ": only what operators ask for is moved", Stuck: true})
	}
	for i := range b.parts {
		p := &b.parts[i]
		if text, stuck := b.explain(p); text != "" {
			findings = append(findings, Finding{p.ID, text, stuck, b.fault(p)})
		}
	}
	return findings
}

func (b *board) explain(p *part) (text string, stuck bool) {
	switch now := b.present(p); {
	case b.spare(now) < 0:
		return b.explainQuorum(now)
	case p.Leader == 0:
		return "it has no leader: its replicas are electing one", false
	case p.step != nil:
		return p.step.Reason + ": " + p.step.describe(), false
	}
	if nd, ok := b.need(p, true); ok {
		return b.explainNeed(nd)
	}
	for _, n := range p.voters {
		switch node := &b.nodes[n]; {
		case !node.live:
			rest := b.Settings.Grace - b.Now.Sub(node.AwaySince)
			return fmt.Sprintf("%s: its replica is rebuilt on another node if it isn't back in %s", b.state(p, n), span(rest)), false
		case !b.sound(p, n):
			return b.state(p, n), false
		}
	}
	if b.crowding(p.space.class, p.voters) > p.space.crowding {
		return b.explainCrowd(p)
	}
	return "", false
}

// explainQuorum explains why a partition can't be written.
func (b *board) explainQuorum(p *part) (string, bool) {
	var states []string
	behind := 0
	for _, n := range p.voters {
		if b.sound(p, n) {
			continue
		}
		states = append(states, b.state(p, n))
		if b.nodes[n].live && !slices.Contains(p.Lost, b.nodes[n].ID) {
			behind++
		}
	}
	return fmt.Sprintf("it has %d of the %d replicas that it needs for a quorum: %s",
		len(p.voters)-len(states), b.needed(p), strings.Join(states, ", ")), b.spare(p)+behind < 0
}

func (b *board) explainNeed(nd need) (string, bool) {
	why := b.reason(nd)
	if nd.cause == Repair {
		if s := b.suspended(); s != "" {
			return why + ": nothing is rebuilt, because " + s, true
		}
	}
	c, ok := b.solve(nd)
	switch {
	case ok:
		return why + ": " + c.outcome(), false
	case c.kind == Remove:
		return why + ": a replica is removed as soon as the others have caught up", false
	default:
		return why + ": " + b.obstacle(nd.part), true
	}
}

// outcome says what a change will do for a need. It names no nodes, because what the other partitions
// need may change the choice.
func (c *change) outcome() string {
	missing := len(c.old) <= c.part.space.Replicas
	switch {
	case c.kind == Add:
		return "another one will be added"
	case c.kind == Move && c.cause == Repair:
		return "its replica will be rebuilt on another node"
	case c.kind == Move:
		return "its replica will be moved to another node"
	case !slices.Contains(c.old, c.from):
		return "it will be removed"
	case missing:
		return "it will be removed and created again"
	default:
		return "one will be removed"
	}
}

func (b *board) explainCrowd(p *part) (string, bool) {
	if _, ok := b.uncrowd(p); !ok {
		return b.crowded(p) + ": " + b.obstacle(p), true
	}
	if s := b.suspended(); s != "" {
		return b.crowded(p) + ": nothing is moved, because " + s, true
	}
	return b.crowded(p) + ": one will be moved", false
}

// describe says what a running step does.
func (s *Step) describe() string {
	switch s.Kind {
	case Move:
		return fmt.Sprintf("the replica on node %d is being moved to node %d", s.From, s.To)
	case Add:
		return fmt.Sprintf("a replica is being added on node %d", s.To)
	case Remove:
		return fmt.Sprintf("the replica on node %d is being removed", s.From)
	default:
		return fmt.Sprintf("the leadership is being handed to node %d", s.To)
	}
}

// reason says why a need exists.
func (b *board) reason(nd need) string {
	p := nd.part
	switch {
	case nd.node == none && len(p.voters) != p.space.Replicas:
		return fmt.Sprintf("it has %s and should have %d", number(len(p.voters), "replica"), p.space.Replicas)
	case nd.node == none:
		return fmt.Sprintf("%s has an unfinished copy that isn't needed", b.name(p.joining[0]))
	case !slices.Contains(p.voters, nd.node):
		return fmt.Sprintf("%s has a copy that can't be finished", b.name(nd.node))
	default:
		return b.state(p, nd.node)
	}
}

// state says what is wrong with a replica or its node.
func (b *board) state(p *part, n int) string {
	node := &b.nodes[n]
	switch {
	case node.ReplaceBy != 0:
		return fmt.Sprintf("node %d replaces node %d", node.ReplaceBy, node.ID)
	case node.Draining:
		return b.name(n) + " is being drained"
	case !node.registered:
		return b.name(n) + " isn't registered"
	case !node.live:
		return fmt.Sprintf("%s has been down for %s", b.name(n), span(b.Now.Sub(node.AwaySince)))
	case slices.Contains(p.Lost, node.ID):
		return b.name(n) + " has lost its replica"
	case !p.space.has(n):
		return b.name(n) + " lacks tags of the namespace"
	default:
		return b.name(n) + " is catching up"
	}
}

// crowded names the place that has too many of the partition's replicas.
func (b *board) crowded(p *part) string {
	level, racks := byDC, b.crowding(p.space.class, p.voters)/sameDC <= p.space.crowding/sameDC
	if racks {
		level = byRack
	}
	fullest := slices.MaxFunc(b.groups(p.voters, level.of), func(a, b []int) int { return len(a) - len(b) })
	tags := b.nodes[fullest[0]].Tags
	place := "data centre " + tags[dcTag]
	if racks {
		place = "rack " + tags[rackTag]
	}
	return fmt.Sprintf("%d of %d replicas are in %s", len(fullest), len(p.voters), place)
}

// obstacle says why no node can take another replica of the partition.
func (b *board) obstacle(p *part) string {
	with := ""
	if tags := p.space.Tags; len(tags) > 0 {
		with = " with the tags " + strings.Join(slices.Sorted(maps.Keys(tags)), ", ")
	}
	others, usable, held := 0, 0, ""
	for n := range b.nodes {
		if !p.space.fit[n] || slices.Contains(p.voters, n) {
			continue
		}
		others++
		if node := &b.nodes[n]; node.live && !node.leaving {
			if usable++; node.room >= p.Bytes && !b.takes(p, n) {
				held = fmt.Sprintf(": on %s, %s needs the log", b.name(n), node.Holder)
			}
		}
	}
	switch {
	case others == 0:
		return "there is no other node" + with
	case usable == 0:
		return "every other node" + with + " is down or being drained"
	default:
		return fmt.Sprintf("no other node%s has room for %.1f GB on its disk%s", with, float64(p.Bytes)/1e9, held)
	}
}

// span writes a duration in the unit that people would use.
func span(d time.Duration) string {
	switch {
	case d < time.Minute:
		return "less than a minute"
	case d < 2*time.Hour:
		return number(int(d/time.Minute), "minute")
	case d < 48*time.Hour:
		return number(int(d/time.Hour), "hour")
	default:
		return number(int(d/(24*time.Hour)), "day")
	}
}

func number(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
