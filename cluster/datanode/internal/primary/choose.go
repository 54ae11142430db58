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
// these are few. All nodes find the same ones. The masters that they name stay candidates without that partition,
// or balancing would disconnect the clients.
func candidates(view *meta.View, namespace string, masters []string) (all []candidate) {
	ns := view.Namespaces[namespace]
	if ns == nil || len(ns.Partitions) == 0 {
		return nil
	}
	for _, holds := range []bool{true, false} {
		for _, id := range slices.Sorted(maps.Keys(view.Nodes)) {
			node := view.Nodes[id]
			port := portOf(node, node.NamespacePorts[namespace])
			fits := holds || node.Live && (len(all) < leastCandidates || slices.Contains(masters, port))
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

// chooseHere returns the master of an open cluster, or "" if no candidate is alive. It prefers the one that most
// candidates name, then this node's last master, then the first partition's leader. With leaderFirst that comes
// first. A candidate that wants to be avoided counts only if all do.
//
// All nodes count the same answers, and break a tie in the same way. So they agree after a few probes, and
// a node that returns or was frozen can't move the others.
func chooseHere(all []candidate, last string, leader meta.NodeID, leaderFirst bool) string {
	var alive, named []string
	var leading string
	choice := slices.ContainsFunc(all, func(c candidate) bool { return c.alive() && !c.answer.Avoid })
	for _, c := range all {
		if c.alive() && (!choice || !c.answer.Avoid || leaderFirst && c.id == leader) {
			alive, named = append(alive, c.port), append(named, c.answer.Master)
			if c.id == leader {
				leading = c.port
			}
		}
	}
	if len(alive) == 0 {
		return ""
	}
	if leaderFirst && leading != "" {
		return leading
	}
	if !slices.Contains(alive, last) {
		last = ""
	}
	named = slices.DeleteFunc(named, func(port string) bool { return !slices.Contains(alive, port) })
	return cmp.Or(mostNamed(named), last, leading, alive[0])
}

// mostNamed returns the most frequent address, the lowest one if several are, or "" if there is none.
func mostNamed(addresses []string) (best string) {
	votes := map[string]int{}
	for _, address := range slices.Sorted(slices.Values(addresses)) {
		if votes[address]++; votes[address] > votes[best] {
			best = address
		}
	}
	return best
}

// choosePeer returns the master that most nodes of the open peer with the highest generation name, or "".
func choosePeer(answers []*nodeapi.Primary) string {
	var named []string
	var highest int64
	for _, a := range answers {
		switch {
		case !a.Writable || a.Master == "":
		case len(named) == 0 || a.Generation > highest:
			named, highest = []string{a.Master}, a.Generation
		case a.Generation == highest:
			named = append(named, a.Master)
		}
	}
	return mostNamed(named)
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
