package placement

import (
	"slices"
)

// detour returns several hops that help a namespace only together. For example, node 1 has too many
// replicas and node 3 too few, but node 3 holds all of node 1's partitions already. Then node 1 gives
// one to node 2, and node 2 another one to node 3. It returns nil if there are none.
func (l *layer) detour() []hop {
	g := graph{layer: l, hops: map[stop][]hop{}}
	for i := range l.spaces {
		if l.improvable(l.of(&l.spaces[i])) {
			if way := g.perNamespace(i); way != nil {
				return way
			}
		}
	}
	return nil
}

// longDetour returns the same for the numbers of all namespaces. Those of each namespace stay as even
// as they are.
func (l *layer) longDetour() []hop {
	if !l.improvable(&l.total) {
		return nil
	}
	g := graph{layer: l, hops: map[stop][]hop{}}
	return g.overall()
}

// improvable reports whether two nodes would become more even if something could go from one to the
// other.
func (l *layer) improvable(t *tally) bool {
	lose, gain := 0, 0
	for n := range l.nodes {
		if t.count[n] > 0 {
			lose = min(lose, t.lose(n))
		}
		if l.nodes[n].live && !l.nodes[n].leaving {
			gain = min(gain, t.gain(n))
		}
	}
	return lose+gain < 0
}

// graph has the hops that are possible.
type graph struct {
	*layer
	hops map[stop][]hop
}

// stop is a place on a way: the namespace gives something away from this node.
type stop struct{ space, node int }

// from returns the possible hops of a namespace from a node, one to each other node.
func (g *graph) from(at stop) []hop {
	if hops, ok := g.hops[at]; ok {
		return hops
	}
	s := &g.spaces[at.space]
	hops := make([]hop, 0, len(g.nodes))
	reached := make([]bool, len(g.nodes))
	for i := range s.parts {
		p := &s.parts[i]
		if !g.open(p) || !slices.Contains(g.holders(p), at.node) {
			continue
		}
		for to := range g.nodes {
			if !reached[to] && to != at.node && g.allowed(p, at.node, to) {
				reached[to] = true
				hops = append(hops, hop{part: p, from: at.node, to: to})
			}
		}
	}
	g.hops[at] = hops
	return hops
}

// perNamespace returns the shortest way that makes a namespace's numbers more even.
func (g *graph) perNamespace(space int) []hop {
	t := g.of(&g.spaces[space])
	var best []hop
	for start := range g.nodes {
		if t.count[start] == 0 {
			continue
		}
		ends := func(_, to int) bool { return t.lose(start)+t.gain(to) < 0 }
		way := g.search([]stop{{space, start}}, ends, func(int, int) []stop { return nil })
		if best == nil || way != nil && len(way) < len(best) {
			best = way
		}
	}
	return best
}

// overall returns the shortest way that makes the numbers of all namespaces more even, and leaves
// those of each namespace as they are. It may continue with another namespace on the way.
func (g *graph) overall() []hop {
	others := func(node int) []stop {
		var stops []stop
		for i := range g.spaces {
			if t := g.of(&g.spaces[i]); t.count[node] > 0 && t.lose(node) <= 0 {
				stops = append(stops, stop{i, node})
			}
		}
		return stops
	}
	may := func(space, to int) bool { return g.of(&g.spaces[space]).gain(to) <= 0 }
	var best []hop
	for start := range g.nodes {
		ends := func(space, to int) bool { return may(space, to) && g.total.lose(start)+g.total.gain(to) < 0 }
		way := g.search(others(start), ends, func(space, to int) []stop {
			if !may(space, to) {
				return nil
			}
			return others(to)
		})
		if best == nil || way != nil && len(way) < len(best) {
			best = way
		}
	}
	return best
}

// search returns the shortest way from one of the stops to a hop after which it ends, or nil. After
// every hop, it can go on with the same namespace, or with the stops that change returns.
func (g *graph) search(from []stop, ends func(space, to int) bool, change func(space, to int) []stop) []hop {
	by := map[stop]hop{} // the hop that led to each stop
	before := map[stop]stop{}
	for _, s := range from {
		by[s] = hop{}
	}
	for queue := from; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		for _, h := range g.from(at) {
			if ends(at.space, h.to) {
				way := []hop{h}
				for by[at].part != nil {
					way = append(way, by[at])
					at = before[at]
				}
				slices.Reverse(way)
				return way
			}
			for _, next := range append(change(at.space, h.to), stop{at.space, h.to}) {
				if _, seen := by[next]; !seen {
					by[next], before[next] = h, at
					queue = append(queue, next)
				}
			}
		}
	}
	return nil
}
