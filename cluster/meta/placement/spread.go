package placement

// Weights of two replicas that share a data centre or a rack. No number of shared racks outweighs a
// shared data centre.
const (
	sameRack = 1
	sameDC   = 100
)

// level is a level at which replicas are spread.
type level struct {
	of    func(*node) int // the number of the node's group
	crowd int             // the weight of two replicas in the same group
}

var (
	byDC   = level{func(n *node) int { return n.dc }, sameDC}
	byRack = level{func(n *node) int { return n.rack }, sameRack}
	levels = []level{byDC, byRack}
)

// crowd returns how crowded a partition's replica on a node is: the more other replicas share its
// data centre and its rack, the higher. The replica on except doesn't count, nor do those that have
// to leave their nodes anyway.
func (b *board) crowd(c *class, voters []int, except, n int) int {
	sum := 0
	for _, v := range voters {
		if v != except && v != n && c.suits[v] {
			sum += b.shared(v, n)
		}
	}
	return sum
}

func (b *board) shared(u, v int) int {
	switch {
	case b.nodes[u].dc != b.nodes[v].dc:
		return 0
	case b.nodes[u].rack != b.nodes[v].rack:
		return sameDC
	default:
		return sameDC + sameRack
	}
}

// crowding returns the sum over all pairs of replicas. The more evenly they are spread over the
// data centres, and then over the racks, the lower it is.
func (b *board) crowding(c *class, voters []int) int {
	sum := 0
	for i, v := range voters {
		sum += b.crowd(c, voters[:i], none, v)
	}
	return sum
}

// crowds reports whether a move would bring the partition's replicas closer together.
func (b *board) crowds(p *part, from, to int) bool {
	return b.crowd(p.space.class, p.voters, from, to) > b.crowd(p.space.class, p.voters, from, from)
}
