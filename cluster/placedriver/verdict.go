package placedriver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

// stuckAfter is the number of intervals without progress after which a step is reported as stuck. It
// is given up only later: see impatience.
const stuckAfter = 24

// judging is what a driver remembers from one verdict to the next.
type judging struct {
	etcd atomic.Pointer[etcdProbe]
	mu   struct {
		sync.Mutex
		watch health.Watch
	}
}

// etcdProbe is the result of a request to the metadata store.
type etcdProbe struct {
	at   time.Time
	away string // the error, or ""
}

// verdict is a situation with everything that is found in it.
type verdict struct {
	*situation
	answers []health.Answer
	own     *health.Report // the driver's findings
	parts   map[meta.PartitionID]placement.Partition
	// explained has the planner's sentence about each partition that isn't as wanted, or has a step.
	explained map[meta.PartitionID]placement.Finding
	// heldUp says why steps make no progress. Only the elected driver knows.
	heldUp map[meta.PartitionID]string
	grower *growth.Grower // nil unless this driver is the elected one
}

// verdict returns the verdict on the present situation.
func (d *Driver) verdict(ctx context.Context) (*verdict, error) {
	now, err := d.look(ctx)
	if err != nil {
		return nil, err
	}
	return d.judge(now, d.etcdAway(ctx)), nil
}

// etcdAway returns the reason why the metadata store doesn't answer, or "". The view of a driver that
// is cut off from the store looks like any other. The store is asked once an interval at most.
func (d *Driver) etcdAway(ctx context.Context) string {
	if last := d.judging.etcd.Load(); last != nil && time.Since(last.at) < d.opts.Interval {
		return last.away
	}
	gauge, ok := d.opts.Meta.(meta.Gauge)
	if !ok {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askWithin) // others share the result
	defer cancel()
	probe := new(etcdProbe)
	if _, err := gauge.Usage(ctx); err != nil {
		probe.away = err.Error()
	}
	probe.at = time.Now()
	d.judging.etcd.Store(probe)
	return probe.away
}

// judge describes a situation for package health, which makes the findings.
func (d *Driver) judge(s *situation, etcdAway string) *verdict {
	v := &verdict{situation: s, answers: s.answers()}
	c := &health.Cluster{Now: s.at, Answers: v.answers, Upgrading: s.settings.Upgrading, EtcdAway: etcdAway}
	c.Certificate, c.Lifetimes, c.Driver = d.gate.Certificate(), d.gate.Lifetimes(), d.opts.Self.ID
	c.Unresolved = d.names.Unresolved()
	v.explain(c)
	v.membership(c)
	if l := d.leading.Load(); l != nil {
		c.Flaws = append(c.Flaws, l.stuckSteps(s.at)...)
		c.Growths = waitingGrowths(l.grower, s.view)
		v.heldUp, v.grower = l.heldUp(s.at), l.grower
		if deaf := l.deaf.Load(); deaf != nil {
			c.Deaf = *deaf
		}
	} else {
		// A driver that has lost etcd still finds itself in its view as the elected one.
		elected := d.opts.Drivers.View().Leader
		c.Leaderless = elected == "" || elected == d.opts.Self.ID
	}
	d.judging.mu.Lock()
	defer d.judging.mu.Unlock()
	v.own = d.judging.mu.watch.JudgeCluster(c)
	return v
}

// answers returns the report of each live node, or the reason why there is none. A node that gave its
// report and not its groups has both.
func (s *survey) answers() (all []health.Answer) {
	for _, n := range s.view.LiveNodes() {
		a := health.Answer{Node: s.named(n.ID), Report: s.reports[n.ID]}
		if a.Report == nil {
			a.Err = cmp.Or(s.silent[n.ID], errors.New("it has registered since the last look"))
		}
		if r := s.unfinished[n.ID]; r != nil {
			all = append(all, health.Answer{Node: a.Node, Report: r})
		}
		all = append(all, a)
	}
	return all
}

// covers reports whether the survey has asked every node that is live in a view.
func (s *survey) covers(view *meta.View) bool {
	return !slices.ContainsFunc(view.LiveNodes(), func(n *meta.NodeView) bool {
		return s.reports[n.ID] == nil && s.silent[n.ID] == nil
	})
}

func (s *survey) named(id meta.NodeID) health.Node {
	one := health.Node{ID: uint64(id)}
	if n := s.view.Nodes[id]; n != nil {
		one.Address, one.Up = nodeapi.Address(&n.Node), n.Live
	}
	return one
}

// membership adds the nodes that hold replicas, and the partitions all of whose nodes are down.
func (v *verdict) membership(c *health.Cluster) {
	holders := map[meta.NodeID]health.Node{}
	for id, p := range v.parts {
		served := false
		for _, node := range p.Voters {
			if _, known := holders[node]; !known {
				holders[node] = v.named(node)
			}
			served = served || holders[node].Up
		}
		if !served {
			c.Unserved = append(c.Unserved, id.String())
		}
	}
	c.Nodes = slices.Collect(maps.Values(holders))
}

var faultCodes = map[placement.Fault]health.Code{
	placement.NoQuorum: health.NoQuorum, placement.TooFew: health.UnderReplicated,
	placement.Crowded: health.PoorSpread, placement.Misplaced: health.Misplaced,
}

// explain adds what the planner finds.
func (v *verdict) explain(c *health.Cluster) {
	picture := v.picture()
	v.parts, v.explained = map[meta.PartitionID]placement.Partition{}, map[meta.PartitionID]placement.Finding{}
	for i := range picture.Partitions {
		p := &picture.Partitions[i]
		v.allowForStep(p)
		v.parts[p.ID] = *p
	}
	for _, f := range placement.Explain(picture) {
		if f.Partition == (meta.PartitionID{}) {
			c.Suspended = f.Text
			continue
		}
		if f.Fault != placement.NoFault {
			flaw := v.testimonies[f.Partition].correct(health.Flaw{
				Code: faultCodes[f.Fault], Partition: f.Partition.String(), Reason: f.Text, Stuck: f.Stuck,
				Recoverable: v.recoverable(f.Partition),
			})
			c.Flaws, f.Text = append(c.Flaws, flaw), flaw.Reason
		}
		v.explained[f.Partition] = f
	}
	for id, g := range v.groups {
		if p := v.view.Partition(id); p != nil && g.newer(&p.Placement) {
			c.Flaws = append(c.Flaws, health.Flaw{Code: health.StaleMetadata, Partition: id.String(),
				Reason: action{kind: outdated}.String()})
		}
	}
}

// allowForStep corrects the picture of a partition whose step has changed either the metadata or the
// raft group, and has yet to change the other. The replica in question would look lost.
func (s *situation) allowForStep(p *placement.Partition) {
	i := slices.IndexFunc(s.running, func(step placement.Step) bool { return step.Partition == p.ID })
	g := s.groups[p.ID]
	if i < 0 || g == nil {
		return
	}
	step, ids := &s.running[i], s.view.Partition(p.ID).Placement.RaftIDs
	if slices.Contains(p.Lost, step.To) && g.near(ids[step.To]) {
		p.Lost = slices.DeleteFunc(p.Lost, func(id meta.NodeID) bool { return id == step.To })
		p.CaughtUp = append(p.CaughtUp, step.To)
	}
	if !slices.Contains(g.voters, ids[step.From]) {
		p.Voters = slices.DeleteFunc(slices.Clone(p.Voters), func(id meta.NodeID) bool { return id == step.From })
	}
}

// stuckSteps returns the steps that stand still.
func (l *leader) stuckSteps(now time.Time) (all []health.Flaw) {
	for _, r := range l.steps() {
		s := r.state.Load()
		if still := now.Sub(s.moved); still > stuckAfter*l.opts.Interval {
			reason := fmt.Sprintf("its step (%s) has made no progress for %s: %s",
				r.Kind, still.Round(time.Second), cmp.Or(s.err, s.doing))
			all = append(all, health.Flaw{Code: health.StepStuck, Partition: r.Partition.String(),
				Reason: reason, Stuck: true})
		}
	}
	return all
}
