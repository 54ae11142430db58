package placement

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// tally counts replicas, or preferred leaders, on each node. A node's fair share usually lies
// between two whole numbers, low and high. Both count as even.
type tally struct{ count, low, high []int }

// newTally returns a tally without counts for these shares.
func newTally(shares []float64, times int) tally {
	n := len(shares)
	numbers := make([]int, 3*n)
	t := tally{count: numbers[:n], low: numbers[n : 2*n], high: numbers[2*n:]}
	const rounding = 1e-6
	for i, share := range shares {
		t.low[i] = int(math.Floor(share*float64(times) + rounding))
		t.high[i] = int(math.Ceil(share*float64(times) - rounding))
	}
	return t
}

// lose returns by how much the counts become more uneven if the node loses one. It is negative if
// they become more even. A node that is n off its share adds 1 + … + n to the unevenness.
func (t *tally) lose(n int) int {
	switch c := t.count[n]; {
	case c > t.high[n]:
		return t.high[n] - c
	case c > t.low[n]:
		return 0
	default:
		return t.low[n] - c + 1
	}
}

// gain returns the same for a node that gets one more.
func (t *tally) gain(n int) int {
	switch c := t.count[n]; {
	case c < t.low[n]:
		return c - t.low[n]
	case c < t.high[n]:
		return 0
	default:
		return c - t.high[n] + 1
	}
}

// class is what namespaces with the same tags and number of replicas have in common.
type class struct {
	// By node: fit says whether it has the tags, suits whether it is to keep its replicas, too.
	fit, suits []bool
	// replicas and leaders are each node's share of one partition.
	replicas, leaders []float64
	wanted            int // replicas, or fewer if there are fewer nodes
	crowding          int // of a partition whose replicas are spread as well as possible
}

// has reports whether the node has the tags. The node may have been added after the class.
func (c *class) has(n int) bool { return n < len(c.fit) && c.fit[n] }

// tally computes the shares, and counts the replicas and leaders.
func (b *board) tally() {
	classes := map[string]*class{}
	replicas, leaders := make([]float64, len(b.nodes)), make([]float64, len(b.nodes))
	for i := range b.spaces {
		s := &b.spaces[i]
		key := s.classKey()
		if classes[key] == nil {
			classes[key] = b.newClass(s)
		}
		s.class = classes[key]
		s.replicas, s.leaders = newTally(s.class.replicas, len(s.parts)), newTally(s.class.leaders, len(s.parts))
		for n := range b.nodes {
			replicas[n] += s.class.replicas[n] * float64(len(s.parts))
			leaders[n] += s.class.leaders[n] * float64(len(s.parts))
		}
	}
	b.replicas, b.leaders = b.replicaLayer(newTally(replicas, 1)), b.leaderLayer(newTally(leaders, 1))
	for i := range b.parts {
		b.count(&b.parts[i], 1)
	}
}

// count adds the partition's replicas to the tallies, or subtracts them if sign is -1.
func (b *board) count(p *part, sign int) {
	for i, n := range p.voters {
		p.space.replicas.count[n] += sign
		b.replicas.total.count[n] += sign
		if i == 0 {
			p.space.leaders.count[n] += sign
			b.leaders.total.count[n] += sign
		}
	}
}

func (s *space) classKey() string {
	var key strings.Builder
	fmt.Fprint(&key, s.Replicas)
	for _, tag := range slices.Sorted(maps.Keys(s.Tags)) {
		fmt.Fprintf(&key, "/%q=%q", tag, s.Tags[tag])
	}
	return key.String()
}

func (b *board) newClass(s *space) *class {
	n := len(b.nodes)
	c := &class{fit: make([]bool, n), suits: make([]bool, n), replicas: make([]float64, n), leaders: make([]float64, n)}
	var stay []int
	weight := 0.0
	for i := range b.nodes {
		node := &b.nodes[i]
		c.fit[i] = node.registered && hasTags(node.Tags, s.Tags)
		if c.suits[i] = c.fit[i] && node.stays(); c.suits[i] {
			stay = append(stay, i)
			weight += node.weight
		}
	}
	for _, i := range stay {
		c.leaders[i] = b.nodes[i].weight / weight
	}
	c.wanted = min(s.Replicas, len(stay))
	b.share(c.replicas, stay, float64(c.wanted), levels)
	for _, crowd := range b.crowdsOf(stay, c.wanted, levels) {
		c.crowding += crowd
	}
	return c
}

// share divides the replicas of one partition over nodes. At each level it gives every group as
// many as a good spread allows, in proportion to the group's weight. The number of replicas has a
// fraction if partitions differ.
func (b *board) share(shares []float64, nodes []int, replicas float64, levels []level) {
	if len(levels) == 0 {
		slots := make([]slot, len(nodes))
		for i, n := range nodes {
			slots[i] = slot{weight: b.nodes[n].weight, most: 1}
		}
		divide(replicas, slots)
		for i, n := range nodes {
			shares[n] = slots[i].share
		}
		return
	}
	whole, fraction := math.Modf(replicas + 1e-9)
	groups, crowds := b.groupCrowds(nodes, int(whole)+1, levels)
	slots := make([]slot, len(groups))
	addLimits(slots, crowds, int(whole), 1-fraction)
	addLimits(slots, crowds, int(whole)+1, fraction)
	for i, g := range groups {
		for _, n := range g {
			slots[i].weight += b.nodes[n].weight
		}
	}
	divide(replicas, slots)
	for i, g := range groups {
		b.share(shares, g, slots[i].share, levels[1:])
	}
}

// crowdsOf returns how much the 1st, 2nd, … replica on these nodes adds to the crowding of its
// partition, if each is placed as well as possible. It returns at most as many values as there are
// nodes, and not more than most.
func (b *board) crowdsOf(nodes []int, most int, levels []level) []int {
	all := make([]int, len(nodes))
	if len(levels) > 0 {
		_, crowds := b.groupCrowds(nodes, most, levels)
		all = slices.Sorted(slices.Values(slices.Concat(crowds...)))
	}
	return all[:min(most, len(all))]
}

// groupCrowds splits nodes into the groups of the first level, and returns the crowds of each. They
// include that the group's replicas share the group.
func (b *board) groupCrowds(nodes []int, most int, levels []level) (groups, crowds [][]int) {
	groups = b.groups(nodes, levels[0].of)
	for _, g := range groups {
		c := b.crowdsOf(g, most, levels[1:])
		for i := range c {
			c[i] += i * levels[0].crowd
		}
		crowds = append(crowds, c)
	}
	return groups, crowds
}

// addLimits adds to each slot's limits how many of a partition's replicas can lie in its group, if
// the partition is spread as well as possible. times is the fraction of partitions to which this
// applies.
func addLimits(slots []slot, crowds [][]int, replicas int, times float64) {
	all := slices.Sorted(slices.Values(slices.Concat(crowds...)))
	if replicas = min(replicas, len(all)); replicas == 0 {
		return
	}
	last := all[replicas-1]
	exact := replicas == len(all) || all[replicas] > last
	for i, crowd := range crowds {
		least, _ := slices.BinarySearch(crowd, last)
		most, _ := slices.BinarySearch(crowd, last+1)
		if exact {
			least = most
		}
		slots[i].least += float64(least) * times
		slots[i].most += float64(most) * times
	}
}

// groups splits nodes by a level's value, in the order of their first nodes.
func (b *board) groups(nodes []int, level func(*node) int) [][]int {
	var groups [][]int
	at := map[int]int{}
	for _, n := range nodes {
		key := level(&b.nodes[n])
		if _, ok := at[key]; !ok {
			at[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[at[key]] = append(groups[at[key]], n)
	}
	return groups
}

// slot gets a share in proportion to its weight, but not less than least or more than most.
type slot struct {
	weight, least, most, share float64
	fixed                      bool
}

// divide computes the shares, whose sum is total if the limits allow it. It fixes the slots that hit
// a limit and divides the rest again, as CSS does with flexible boxes: of the two kinds of limits,
// it fixes the kind that takes more away from the other slots.
func divide(total float64, slots []slot) {
	for {
		rest, weight := total, 0.0
		for i := range slots {
			if slots[i].fixed {
				rest -= slots[i].share
			} else {
				weight += slots[i].weight
			}
		}
		raised, lowered := 0.0, 0.0
		for i := range slots {
			if s := &slots[i]; !s.fixed {
				fair := rest * s.weight / weight
				s.share = min(max(fair, s.least), s.most)
				raised += max(0, s.share-fair)
				lowered += max(0, fair-s.share)
			}
		}
		if raised == 0 && lowered == 0 {
			return
		}
		for i := range slots {
			if s := &slots[i]; !s.fixed {
				fair := rest * s.weight / weight
				s.fixed = s.share > fair && raised >= lowered || s.share < fair && lowered >= raised
			}
		}
	}
}
