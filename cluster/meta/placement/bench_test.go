package placement

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

// bigWorld returns a balanced cluster with 50 nodes in three data centres.
func bigWorld(tb testing.TB, partitions int) *world {
	w := &world{limits: DefaultLimits()}
	w.Now = time.Unix(1e9, 0)
	w.Settings = Settings{Balancing: true, StableNodes: 50, Grace: 16 * time.Minute}
	load := make([]Candidate, 50)
	for i := range load {
		dc := fmt.Sprint("dc", i%3)
		w.Nodes = append(w.Nodes, Node{ID: meta.NodeID(i + 1), Tags: map[string]string{"dc_info": dc, "rack": fmt.Sprint("r", i%4)}})
		load[i] = Candidate{ID: meta.NodeID(i + 1), DC: dc}
	}
	for i := range 10 {
		ns := meta.DefaultNamespace()
		ns.Name, ns.Partitions, ns.Replicas = fmt.Sprint("ns", i), partitions/10, 3
		placements, err := Initial(ns, load)
		if err != nil {
			tb.Fatal(err)
		}
		w.Namespaces = append(w.Namespaces, Namespace{Name: ns.Name, Replicas: 3})
		for _, p := range placements {
			w.Partitions = append(w.Partitions, Partition{ID: p.Partition, Voters: p.Nodes, CaughtUp: slices.Clone(p.Nodes), Leader: p.Nodes[0], Bytes: 1e9})
			for j, n := range p.Nodes {
				load[n-1].Replicas++
				load[n-1].Leaders += bit(j == 0)
			}
		}
	}
	w.limits.Copies, w.limits.Balancing, w.limits.CopiesPerNode = 400, 400, 40
	if err := w.settle(1000); err != nil {
		tb.Fatal(err)
	}
	w.limits = DefaultLimits()
	return w
}

func BenchmarkNext(b *testing.B) {
	for _, partitions := range []int{1000, 10000} {
		for _, c := range []struct {
			name    string
			trouble func(*world)
		}{
			{"balanced", func(*world) {}},
			{"node added", func(w *world) { w.Nodes = append(w.Nodes, Node{ID: 51, Tags: map[string]string{"dc_info": "dc1"}}) }},
			{"node lost", func(w *world) { w.stop(7) }},
			{"data centre lost", func(w *world) {
				for i := 0; i < 50; i += 3 {
					w.stop(w.Nodes[i].ID)
				}
			}},
		} {
			b.Run(fmt.Sprint(partitions, "/", c.name), func(b *testing.B) {
				w := bigWorld(b, partitions)
				c.trouble(w)
				w.Now = w.Now.Add(time.Hour)
				for b.Loop() {
					Next(&w.Picture, w.limits)
				}
			})
		}
	}
}
