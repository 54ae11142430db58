package placedriver

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A node is safe to stop if each of its partitions has a quorum of other voters that are known to be
// good. A leader's word isn't enough for that: it still counts the entries that a follower has lost,
// and knows nothing about the follower's store. So the check has two rounds:
//
//  1. A new survey tells each group's voters, term and commit index, and the nodes' findings.
//  2. Each node tells how far its own replicas are. A voter is good if it follows that leader in that
//     term, has applied that index, and no finding speaks against it.
//
// Under load a healthy follower may be a moment behind. Then the second round is repeated with the
// same indexes. Whatever isn't known counts against the node. Nothing is reserved: two callers that
// ask about two nodes at the same time may both get a yes.

// stopRounds bounds how often the replicas are asked for one check.
const stopRounds = 3

// StopCheck is the answer to GET /cluster/node/safe-to-stop.
type StopCheck struct {
	Node meta.NodeID `json:"node_id"`
	Safe bool        `json:"safe"`
	// Message sums the result up.
	Message string `json:"message"`
	// Checked is the number of the node's partitions. Unsafe are those that need the node.
	Checked int      `json:"checked"`
	Unsafe  []Unsafe `json:"unsafe"`
}

// Unsafe says why a partition needs a node.
type Unsafe struct {
	Partition string `json:"partition"`
	Why       string `json:"why"`
	// Lasting means that waiting doesn't help: the namespace wants fewer than three replicas.
	Lasting bool `json:"lasting,omitempty"`
}

// safeToStop answers GET /cluster/node/safe-to-stop?node=ID with 200 if the node may stop, and with
// 409 if not.
func (d *Driver) safeToStop(r *http.Request) (any, error) {
	if d.opts.LearnerRole != "" {
		return d.otherDrivers(r)
	}
	v, err := d.known()
	if err != nil {
		return nil, err
	}
	node, err := nodeParam(v, r, "node")
	if err != nil {
		return nil, err
	}
	s := d.survey.fresh(r.Context())
	set, err := d.settings()
	if err != nil {
		return nil, err
	}
	q := &stopQuestion{situation: situation{survey: s, settings: set}, id: node.ID, doubts: health.Doubts{}}
	for _, report := range s.reports {
		q.doubts.Add(report, health.DiskFull, health.WriteStopped)
	}
	for round := 1; ; round++ {
		q.replicas, q.behind = d.survey.replicas(r.Context(), s), false
		check := q.check()
		switch {
		case check.Safe:
			return check, nil
		case !q.behind || round == stopRounds || wait.For(r.Context(), d.opts.Interval/20) != nil:
			return nil, &refusal{status: http.StatusConflict, message: check.Message, body: check}
		}
	}
}

// settings returns the present settings. A driver that isn't the elected one reads their record.
func (d *Driver) settings() (settings, error) {
	if l := d.leading.Load(); l != nil {
		return l.situation(nil).settings, nil
	}
	return readSettings(d.opts.Drivers.View().Records, d.initial())
}

// replicas returns what the nodes say about all of their replicas, by node and partition. It leaves
// out the nodes that don't answer, and doesn't ask those that were silent in the survey.
func (s *surveyor) replicas(ctx context.Context, of *survey) map[meta.NodeID]map[string]*nodeapi.RaftGroup {
	all := map[meta.NodeID]map[string]*nodeapi.RaftGroup{}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(asked)
	for id := range of.reports {
		asking.Go(func() error {
			reports, err := s.client.groups(ctx, &of.view.Nodes[id].Node, "", false)
			if err != nil {
				return nil
			}
			held := make(map[string]*nodeapi.RaftGroup, len(reports))
			for i := range reports {
				held[reports[i].Partition] = &reports[i]
			}
			mu.Lock()
			defer mu.Unlock()
			all[id] = held
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	return all
}

// stopQuestion holds what is known for the question whether the node id may stop.
type stopQuestion struct {
	situation
	id       meta.NodeID
	doubts   health.Doubts
	replicas map[meta.NodeID]map[string]*nodeapi.RaftGroup
	behind   bool // check has met a replica that only lacked entries
}

func (q *stopQuestion) check() *StopCheck {
	c := &StopCheck{Node: q.id, Unsafe: []Unsafe{}}
	unknown := maps.Clone(q.replicas[q.id]) // the node's replicas that metadata doesn't know
	for _, name := range slices.Sorted(maps.Keys(q.view.Namespaces)) {
		ns := q.view.Namespaces[name]
		for i := range ns.Partitions {
			p := &ns.Partitions[i].Placement
			if delete(unknown, p.Partition.String()); !q.concerns(p) {
				continue
			}
			c.Checked++
			if why := q.obstacle(p); why != "" {
				_, leaves := q.settings.Draining[q.id]
				lasting := p.Has(q.id) && !leaves && max(ns.Replicas, len(p.Nodes)) < 3
				c.Unsafe = append(c.Unsafe, Unsafe{Partition: p.Partition.String(), Why: why, Lasting: lasting})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unknown)) {
		c.Checked++
		c.Unsafe = append(c.Unsafe, Unsafe{Partition: name, Why: "the node has a replica that etcd doesn't know"})
	}
	if c.Safe = len(c.Unsafe) == 0; c.Safe {
		c.Message = fmt.Sprintf("node %d is safe to stop: %d of its %[2]d partitions keep a quorum without it",
			q.id, c.Checked)
	} else {
		c.Message = fmt.Sprintf("node %d is not safe to stop: %d of its %d partitions may lose their quorum",
			q.id, len(c.Unsafe), c.Checked)
	}
	return c
}

// concerns reports whether the node has a replica of the partition, or may have one that metadata
// from an old backup doesn't show.
func (q *stopQuestion) concerns(p *meta.Placement) bool {
	held, answers := q.replicas[q.id]
	g := q.groups[p.Partition]
	return p.HasReplica(q.id) || held[p.Partition.String()] != nil || !answers && g != nil && g.newer(p)
}

// obstacle says why the partition has no quorum of good voters without the node, or returns "".
func (q *stopQuestion) obstacle(p *meta.Placement) string {
	g := q.groups[p.Partition]
	if g == nil {
		return "no leader answers"
	}
	var faults []string
	good := 0
	for _, id := range g.voters {
		if node := p.NodeOf(id); node != q.id {
			if why := q.fault(p, g, node); why != "" {
				faults = append(faults, why)
			} else {
				good++
			}
		}
	}
	need := len(g.voters)/2 + 1
	if good >= need {
		return ""
	}
	count := fmt.Sprintf("its quorum is %d of %d replicas, and %d healthy would be left", need, len(g.voters), good)
	return strings.Join(slices.Concat([]string{count}, faults), "; ")
}

// fault says why the voter on a node isn't known to be good, or returns "".
func (q *stopQuestion) fault(p *meta.Placement, g *group, node meta.NodeID) string {
	held, answers := q.replicas[node]
	r, doubt := held[p.Partition.String()], q.doubts.About(uint64(node), p.Partition.String())
	switch n := q.view.Nodes[node]; {
	case node == 0:
		return "etcd doesn't know one of its replicas"
	case n == nil || !n.Live:
		return fmt.Sprintf("node %d is down", node)
	case !answers:
		return fmt.Sprintf("node %d doesn't answer", node)
	case doubt != "":
		return doubt
	case node == q.toRebuild(p):
		return fmt.Sprintf("the replica on node %d is to be rebuilt", node)
	case r == nil || !describes(r, q.view, p.Partition) || r.Stat.ID != p.RaftIDs[node]:
		return fmt.Sprintf("the replica on node %d isn't open", node)
	case r.Stat.Term != g.term || r.Stat.Lead != g.replica:
		return fmt.Sprintf("the replica on node %d doesn't follow the leader", node)
	case r.Stat.Applied < g.commit:
		q.behind = true
		return fmt.Sprintf("the replica on node %d is %d entries behind", node, g.commit-r.Stat.Applied)
	}
	return ""
}
