package placedriver

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A partition that lost its quorum for good can go on with one replica. An operator decides that, who
// knows whether the missing nodes come back. The driver says what is left, and gives the order in
// one change of metadata: the best replica gets a new raft id and goes on alone, and the nodes of all
// others delete theirs as soon as they read metadata. Package multiraft has the argument why the old
// replicas can do no harm. Missing replicas are then rebuilt as after any other failure.

// Recovery is the answer to GET /cluster/raft/forcenew/<namespace>-<n>.
type Recovery struct {
	Partition string `json:"partition"`
	// Leader is the node that leads the partition, or 0. Such a partition needs no recovery.
	Leader   meta.NodeID     `json:"leader"`
	Replicas []RemainingPart `json:"replicas"`
	// Survivor is the node whose replica has the most, or 0 if none answers.
	Survivor meta.NodeID `json:"survivor"`
	// Lost says what may be lost if the partition goes on with that replica.
	Lost []string `json:"lost"`
	// Wait says why a quorum may come back. Then only force recovers the partition.
	Wait []string `json:"wait"`
}

// RemainingPart is what a node says about its replica of a partition.
type RemainingPart struct {
	Node    meta.NodeID `json:"node_id"`
	Address string      `json:"address"` // of the HTTP API
	State   string      `json:"state"`   // answers, silent, away, empty
	Away    int64       `json:"away_seconds,omitempty"`
	// The fields below are set if the node answers. Last is the position of the last entry, and Time
	// the time of the last event.
	Last        string    `json:"last,omitempty"`
	Time        time.Time `json:"last_time,omitzero"`
	LostHistory bool      `json:"lost_history,omitempty"`
}

// replicaEnd is a data node's answer about the end of a replica's log.
type replicaEnd nodeapi.ReplicaEnd

// remains is what is left of a partition.
type remains struct {
	*situation
	part *meta.PartitionView
	ends map[meta.NodeID]*replicaEnd // of the nodes that answer
}

// termMargin is the number of terms that the missing replicas may have begun without anybody left
// knowing of it.
const termMargin = 1000

// examine asks all nodes that should have a replica of the partition.
func (d *Driver) examine(r *http.Request) (*remains, error) {
	id, err := meta.ParsePartitionID(r.PathValue("partition"))
	if err != nil {
		return nil, err
	}
	now, err := d.look(r.Context())
	if err != nil {
		return nil, err
	}
	left := &remains{situation: now, part: d.opts.Meta.View().Partition(id), ends: map[meta.NodeID]*replicaEnd{}}
	if left.part == nil {
		return nil, refuse(http.StatusNotFound, "there is no partition %s", id)
	}
	var mu sync.Mutex
	var asking errgroup.Group
	for node := range left.part.Placement.RaftIDs {
		n := now.view.Nodes[node]
		if n == nil || n.Role != "" {
			continue
		}
		asking.Go(func() error {
			end := new(replicaEnd)
			if d.client.ask(r.Context(), &n.Node, "/cluster/raft/end/"+id.String(), end) == nil {
				mu.Lock()
				defer mu.Unlock()
				left.ends[node] = end
			}
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	return left, r.Context().Err()
}

// recovery answers GET /cluster/raft/forcenew/<namespace>-<n>.
func (d *Driver) recovery(r *http.Request) (any, error) {
	left, err := d.examine(r)
	if err != nil {
		return nil, err
	}
	return left.report(), nil
}

func (l *remains) report() *Recovery {
	p := &l.part.Placement
	all := &Recovery{Partition: p.Partition.String(), Leader: l.leader(), Survivor: l.survivor(), Wait: l.wait(), Lost: []string{}, Replicas: []RemainingPart{}}
	for node := range p.RaftIDs {
		if n := l.view.Nodes[node]; n == nil || n.Role == "" {
			all.Replicas = append(all.Replicas, l.remaining(node))
		}
	}
	slices.SortFunc(all.Replicas, func(a, b RemainingPart) int { return cmp.Compare(a.Node, b.Node) })
	if all.Survivor != 0 {
		all.Lost = l.lost(all.Survivor)
	}
	return all
}

func (l *remains) remaining(node meta.NodeID) RemainingPart {
	one := RemainingPart{Node: node, State: "away"}
	n, end := l.view.Nodes[node], l.ends[node]
	if n != nil {
		one.Address = fmt.Sprintf("%s:%d", n.BroadcastAddr, n.HTTPPort)
	}
	switch {
	case end != nil && end.empty():
		one.State = "empty"
	case end != nil:
		one.State, one.Last, one.Time, one.LostHistory = "answers", end.Last.String(), end.Time, end.LostHistory
	case n != nil && n.Live:
		one.State = "silent"
	default:
		one.Away = int64(l.at.Sub(l.awaySince(node)) / time.Second)
	}
	return one
}

// leader returns the node that leads the partition, or 0.
func (l *remains) leader() meta.NodeID {
	for node, end := range l.ends {
		if end.IsLeader {
			return node
		}
	}
	return 0
}

func (e *replicaEnd) empty() bool { return e.Replica == 0 || e.Last.Term == 0 }

// sound reports whether the replica can take part in an election.
func (e *replicaEnd) sound() bool { return !e.empty() && e.Applied != "" && !e.LostHistory }

// compare orders replicas as raft does: by the last entry's term, then by its index. A replica that
// lost a part of its log comes before the others.
func (e *replicaEnd) compare(other *replicaEnd) int {
	if e.LostHistory != other.LostHistory {
		if e.LostHistory {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(e.Last.Term, other.Last.Term), cmp.Compare(e.Last.Index, other.Last.Index))
}

// survivor returns the node with the best replica, or 0.
func (l *remains) survivor() (best meta.NodeID) {
	for node, end := range l.ends {
		if end.empty() {
			continue
		}
		if c := 1; best != 0 {
			if c = end.compare(l.ends[best]); c < 0 || c == 0 && node > best {
				continue
			}
		}
		best = node
	}
	return best
}

// wait returns the reasons why a quorum may come back, or none.
func (l *remains) wait() []string {
	p := &l.part.Placement
	sound, soon := 0, []string{}
	for _, node := range p.Nodes {
		n, end := l.view.Nodes[node], l.ends[node]
		away := l.at.Sub(l.awaySince(node))
		switch {
		case end != nil:
			if end.sound() && end.Replica == p.RaftIDs[node] {
				sound++
			}
		case n != nil && n.Live:
			soon = append(soon, fmt.Sprintf("node %d is registered as running, but doesn't answer this driver", node))
		case away < l.grace:
			soon = append(soon, fmt.Sprintf("node %d went away %s ago", node, away.Truncate(time.Second)))
		}
	}
	quorum := len(p.Nodes)/2 + 1
	if sound >= quorum {
		return []string{fmt.Sprintf("%d of %d replicas are healthy, which is enough for a leader", sound, len(p.Nodes))}
	}
	if sound+len(soon) < quorum {
		return []string{}
	}
	return soon
}

// lost says what may be lost if the partition goes on with a node's replica.
func (l *remains) lost(survivor meta.NodeID) []string {
	best, lost := l.ends[survivor], []string{}
	if !best.Time.IsZero() {
		lost = append(lost, fmt.Sprintf("writes that were acknowledged after %s, the time of the last one on node %d", best.Time.UTC().Format(time.RFC3339Nano), survivor))
	}
	if led := l.part.Leader; led.Term > best.Last.Term {
		lost = append(lost, fmt.Sprintf("node %d led in term %d, and node %d has no entry of that term", led.Node, led.Term, survivor))
	}
	for _, node := range l.part.Placement.Nodes {
		end := l.ends[node]
		switch {
		case node == survivor:
		case end == nil || end.empty():
			lost = append(lost, fmt.Sprintf("entries that only node %d has; the end of its log is unknown", node))
		case end.Last.Index > best.Last.Index:
			lost = append(lost, fmt.Sprintf("entries %d to %d, which node %d has", best.Last.Index+1, end.Last.Index, node))
		}
	}
	if best.LostHistory {
		lost = append(lost, fmt.Sprintf("entries that node %d has lost, and waits for", survivor))
	}
	return lost
}

// recover answers POST /cluster/raft/forcenew/<namespace>-<n>?survivor=NODE[&force=true]. It returns when
// the order is given. The partition has a leader soon after that.
func (l *leader) recover(r *http.Request) (any, error) {
	left, err := l.examine(r)
	if err != nil {
		return nil, err
	}
	id, best := left.part.Placement.Partition, left.survivor()
	node, err := nodeParam(left.view, r, "survivor")
	switch wait := left.wait(); {
	case err != nil:
		return nil, err
	case left.leader() != 0:
		return nil, refuse(http.StatusConflict, "node %d leads %s: there is nothing to recover", left.leader(), id)
	case best == 0:
		return nil, refuse(http.StatusConflict, "no node with data of %s answers: restore a backup", id)
	case node.ID != best:
		return nil, refuse(http.StatusConflict, "node %d has the best replica of %s, not node %d", best, id, node.ID)
	case len(wait) > 0 && r.FormValue("force") != "true":
		return nil, refuse(http.StatusConflict, "%s may get its quorum back: %s", id, wait[0])
	}
	l.mu.Lock()
	step := l.mu.steps[id]
	l.mu.Unlock()
	if step != nil {
		if err := l.abandon(step, 0, "the partition is recovered"); err != nil {
			return nil, err
		}
	}
	p, err := l.office.UpdatePlacement(r.Context(), id, left.order(best, time.Now()))
	if err != nil {
		return nil, err
	}
	l.opts.Logger.Warn("an operator gave up a partition's quorum: it continues with one replica",
		"partition", id.String(), "node", uint64(best), "lost", left.lost(best))
	l.again()
	return map[string]any{"partition": id.String(), "survivor": best, "raft_replica_id": p.RaftIDs[best]}, nil
}

// underWay reports whether an earlier order in p will give the partition a leader on the survivor.
// Either the node has yet to follow that order, or its replica is alone and waits for its election
// timeout. If a replica was added since the order, the partition may have lost its quorum again.
func (l *remains) underWay(p *meta.Placement, survivor meta.NodeID) bool {
	r, end := p.Recovery, l.ends[survivor]
	if r.Replica == 0 || r.Replica != p.RaftIDs[survivor] {
		return false
	}
	// The placement that was examined counts, because p may show replicas that the new leader has added.
	alone := l.part.Placement.MaxRaftID <= r.Replica
	return end.Replica == r.From || end.Replica == r.Replica && alone && end.sound()
}

// order returns the change of metadata that makes a node's replica the only one. Repeating it before
// the node leads changes nothing.
func (l *remains) order(survivor meta.NodeID, now time.Time) func(*meta.Placement) error {
	end := l.ends[survivor]
	return func(p *meta.Placement) error {
		if l.underWay(p, survivor) {
			return nil
		}
		used, term := p.MaxRaftID, max(l.part.Leader.Term, p.Recovery.Term)
		for _, one := range l.ends {
			used, term = max(used, one.Replica, slices.Max(append(one.Members, 0))), max(term, one.Term, one.Last.Term)
		}
		if p.Removings == nil {
			p.Removings = map[meta.NodeID]meta.Removal{}
		}
		for node, id := range p.RaftIDs {
			if node != survivor {
				p.Removings[node] = meta.Removal{RaftID: id, Time: now.UnixNano()}
			}
		}
		delete(p.Removings, survivor)
		p.MaxRaftID = used + 1
		p.Nodes, p.Learners, p.RaftIDs = []meta.NodeID{survivor}, nil, map[meta.NodeID]uint64{survivor: used + 1}
		p.Recovery = meta.Recovery{From: end.Replica, Replica: used + 1, Term: term + termMargin, Time: now.UnixNano()}
		return nil
	}
}
