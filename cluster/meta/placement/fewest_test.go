package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// TestFewestCopies compares the number of copied replicas with the lowest possible one, in small
// clusters after a change. A minimum-cost flow finds the lowest number. Next may need 3 % more.
//
//zankv:test system
func TestFewestCopies(t *testing.T) {
	copies, fewest := 0, 0
	for name, change := range map[string]func(w *world, rng *rand.Rand){
		"a node fails": func(w *world, rng *rand.Rand) {
			w.stop(w.Nodes[rng.IntN(len(w.Nodes))].ID)
			w.Now = w.Now.Add(time.Hour)
		},
		"a node is added":  func(w *world, rng *rand.Rand) { w.Nodes = append(w.Nodes, smallNode(99, rng)) },
		"two are drained":  func(w *world, rng *rand.Rand) { w.Nodes[2].Draining, w.Nodes[5].Draining = true, true },
		"replicas: 3 to 5": func(w *world, _ *rand.Rand) { w.Namespaces[0].Replicas = 5 },
		"replicas: 3 to 1": func(w *world, _ *rand.Rand) { w.Namespaces[0].Replicas = 1 },
		"a node is replaced": func(w *world, rng *rand.Rand) {
			n := w.Nodes[3]
			w.Nodes[3].ReplaceBy, n.ID = 99, 99
			w.Nodes = append(w.Nodes, n)
		},
		"everything": func(w *world, rng *rand.Rand) {
			w.Nodes = append(w.Nodes, smallNode(98, rng), smallNode(99, rng))
			w.Nodes[4].Draining = true
			w.Namespaces[0].Replicas = 5
			w.stop(w.Nodes[rng.IntN(4)].ID)
			w.Now = w.Now.Add(time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			copiesBefore, fewestBefore := copies, fewest
			for seed := range testkit.Seeds(t, 8) {
				rng := rand.New(rand.NewPCG(seed, 3))
				w := smallWorld(rng)
				if err := w.settle(10000); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				change(w, rng)
				w.copies = 0
				least := fewestCopies(&w.Picture)
				if err := w.settle(10000); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				if w.copies < least {
					t.Fatalf("seed %d: %d copies, which is less than the lowest possible number, %d", seed, w.copies, least)
				}
				copies += w.copies
				fewest += least
			}
			t.Logf("%d copies, %d at least", copies-copiesBefore, fewest-fewestBefore)
		})
	}
	if copies > fewest+fewest*3/100 {
		t.Errorf("%d replicas were copied, and %d could have been enough", copies, fewest)
	}
}

func smallNode(id int, rng *rand.Rand) Node {
	return Node{ID: meta.NodeID(id), Tags: map[string]string{"dc_info": fmt.Sprint("dc", rng.IntN(4)), "rack": fmt.Sprint("r", rng.IntN(3))}}
}

func smallWorld(rng *rand.Rand) *world {
	w := &world{limits: DefaultLimits()}
	w.Now = time.Unix(1e9, 0)
	w.Settings = Settings{Balancing: true, Grace: 16 * time.Minute}
	for i := range 8 + rng.IntN(8) {
		w.Nodes = append(w.Nodes, smallNode(i+1, rng))
	}
	for i := range 2 {
		ns := Namespace{Name: fmt.Sprint("ns", i), Replicas: 3}
		w.Namespaces = append(w.Namespaces, ns)
		for j := range 10 + rng.IntN(50) {
			var voters []meta.NodeID
			for _, n := range rng.Perm(len(w.Nodes))[:ns.Replicas] {
				voters = append(voters, w.Nodes[n].ID)
			}
			w.Partitions = append(w.Partitions, Partition{ID: meta.PartitionID{Namespace: ns.Name, Number: j}, Voters: voters, CaughtUp: voters, Leader: voters[0]})
		}
	}
	return w
}

// fewestCopies returns how many replicas have to be copied at least until everything is as wanted.
// A unit of flow is a replica. It goes through its partition, a data centre, a rack, a namespace on a
// node, and the node. Spread costs most, balance less, and a copy least.
func fewestCopies(p *Picture) int {
	const spread, balance = 1e8, 1e4
	b := newBoard(p)
	f := &flow{}
	source, sink := f.vertex(), f.vertex()
	overall := make([]int, len(b.nodes))
	for n := range b.nodes {
		overall[n] = f.vertex()
		f.even(overall[n], sink, b.replicas.total.low[n], b.replicas.total.high[n], balance)
	}
	var copies []int // edges
	for i := range b.spaces {
		s := &b.spaces[i]
		on := make([]int, len(b.nodes))
		for n := range b.nodes {
			on[n] = f.vertex()
			f.even(on[n], overall[n], s.replicas.low[n], s.replicas.high[n], balance)
		}
		for j := range s.parts {
			part := f.vertex()
			for range s.Replicas {
				f.edge(source, part, 0)
			}
			groups := map[int]int{}
			enter := func(from, group, cost int) int {
				if _, ok := groups[group]; !ok {
					groups[group] = f.vertex()
					for k := range s.Replicas {
						f.edge(from, groups[group], k*cost*spread)
					}
				}
				return groups[group]
			}
			for n := range b.nodes {
				if !s.suits[n] {
					continue
				}
				rack := enter(enter(part, b.nodes[n].dc, sameDC), b.nodes[n].rack, sameRack)
				kept := false
				for _, v := range s.parts[j].voters {
					kept = kept || v == n
				}
				if e := f.edge(rack, on[n], bit(!kept)); !kept {
					copies = append(copies, e)
				}
			}
		}
	}
	f.run(source, sink)
	sum := 0
	for _, e := range copies {
		sum += bit(f.edges[e].used)
	}
	return sum
}

// flow is a network whose edges carry one unit each.
type flow struct {
	from  [][]int
	edges []edge
}

type edge struct {
	to, cost int
	used     bool
}

func (f *flow) vertex() int {
	f.from = append(f.from, nil)
	return len(f.from) - 1
}

// edge adds an edge and its reverse, which is used until the edge is.
func (f *flow) edge(from, to, cost int) int {
	e := len(f.edges)
	f.edges = append(f.edges, edge{to, cost, false}, edge{from, -cost, true})
	f.from[from], f.from[to] = append(f.from[from], e), append(f.from[to], e+1)
	return e
}

// even adds edges that make each unit outside low to high cost more than the one before.
func (f *flow) even(from, to, low, high, weight int) {
	for i := range low {
		f.edge(from, to, (i-low)*weight)
	}
	for range high - low {
		f.edge(from, to, 0)
	}
	for i := range 10 {
		f.edge(from, to, (i+1)*weight)
	}
}

// run sends as many units as possible on the cheapest ways, one after the other.
func (f *flow) run(source, sink int) {
	for {
		cost, by := make([]int, len(f.from)), make([]int, len(f.from))
		waits := make([]bool, len(f.from))
		for v := range cost {
			cost[v] = math.MaxInt
		}
		cost[source] = 0
		for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
			at := queue[0]
			waits[at] = false
			for _, e := range f.from[at] {
				if edge := f.edges[e]; !edge.used && cost[at]+edge.cost < cost[edge.to] {
					cost[edge.to], by[edge.to] = cost[at]+edge.cost, e
					if !waits[edge.to] {
						waits[edge.to] = true
						queue = append(queue, edge.to)
					}
				}
			}
		}
		if cost[sink] == math.MaxInt {
			return
		}
		for at := sink; at != source; at = f.edges[by[at]^1].to {
			f.edges[by[at]].used, f.edges[by[at]^1].used = true, false
		}
	}
}
