package primary

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// leastCandidates is the number of nodes that can be named, if so many have the namespace's port.
const leastCandidates = 3

// candidate is a node of the own cluster that can be named.
type candidate struct {
	id         meta.NodeID
	http, port string           // addresses of its HTTP API, and of the namespace's port
	answer     *nodeapi.Primary // nil if it doesn't answer
}

func (c *candidate) alive() bool { return c.answer != nil && c.answer.InContact }

// candidates returns the nodes that can be named, by id: those with the first partition, and further ones if
// these are few. All nodes find the same ones.
func candidates(view *meta.View, namespace string) (all []candidate) {
	ns := view.Namespaces[namespace]
	if ns == nil || len(ns.Partitions) == 0 {
		return nil
	}
	for _, holds := range []bool{true, false} {
		for _, id := range slices.Sorted(maps.Keys(view.Nodes)) {
			node := view.Nodes[id]
			port := portOf(node, node.NamespacePorts[namespace])
			fits := holds || node.Live && len(all) < leastCandidates
			if port != "" && node.Role == "" && ns.Partitions[0].Placement.Has(id) == holds && fits {
				all = append(all, candidate{id: id, http: nodeapi.Address(&node.Node), port: port})
			}
		}
	}
	return all
}

// portOf returns the address of a node's port, or "" for port 0.
func portOf(node *meta.NodeView, port int) string {
	if port == 0 {
		return ""
	}
	return net.JoinHostPort(node.BroadcastAddr, strconv.Itoa(port))
}

// chooseHere returns the master of an open cluster, or "" if no candidate is alive. It prefers the present
// master, then the choice of another node, then the first partition's leader. With leaderFirst that comes first.
func chooseHere(all []candidate, present string, leader meta.NodeID, leaderFirst bool) string {
	alive := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !c.alive() })
	var kept, agreed, leading, first string
	for _, c := range slices.Backward(alive) {
		if first = c.port; c.port == present {
			kept = present
		}
		if c.id == leader {
			leading = c.port
		}
		if slices.ContainsFunc(alive, func(other candidate) bool { return other.answer.Master == c.port }) {
			agreed = c.port
		}
	}
	if leaderFirst {
		return cmp.Or(leading, kept, agreed, first)
	}
	return cmp.Or(kept, agreed, leading, first)
}

// choosePeer returns the master that the open peer with the highest generation names, or "". Among the answers
// of its nodes it prefers the present master.
func choosePeer(answers []*nodeapi.Primary, present string) string {
	var best *nodeapi.Primary
	for _, a := range answers {
		if !a.Writable || a.Master == "" {
			continue
		}
		if best == nil || a.Generation > best.Generation || a.Generation == best.Generation && a.Master == present {
			best = a
		}
	}
	if best == nil {
		return ""
	}
	return best.Master
}

// latestSole returns the highest rank among heard and the peers that are the sole primary.
func latestSole(heard primacy.Rank, answers ...*nodeapi.Primary) primacy.Rank {
	for _, a := range answers {
		rank := primacy.Rank{Generation: a.Generation, Cluster: a.Cluster, Sole: true}
		if a.Writable && a.Sole && rank.Above(heard) {
			heard = rank
		}
	}
	return heard
}
