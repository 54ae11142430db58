package placedriver

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// stepPrefix begins the names of the records that hold steps. The partition's name follows.
const stepPrefix = "steps/"

// stepRecord is a step as it is recorded.
type stepRecord struct {
	placement.Step
	Began int64 `json:"began"` // ns since 1970
	// Corrected is that of the placement for which the step was planned.
	Corrected int64 `json:"corrected,omitempty"`
}

// readSteps returns the recorded steps.
func readSteps(records map[string][]byte) (all []stepRecord, err error) {
	for name, record := range records {
		if !strings.HasPrefix(name, stepPrefix) {
			continue
		}
		var s stepRecord
		if err := json.Unmarshal(record, &s); err != nil {
			return nil, fmt.Errorf("%w: record %s: %w", meta.ErrCorrupt, name, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// pause returns the time between two looks at a step that waits.
func (l *leader) pause() time.Duration { return l.opts.Interval / 5 }

// running is a step that this driver carries out. One goroutine does so.
type running struct {
	stepRecord
	cancel context.CancelFunc
	done   chan struct{}
	state  atomic.Pointer[stepState]

	// The goroutine owns the fields below.
	led      meta.NodeID // the partition's last known leader
	measured time.Time
	// clearance is the leader's last answer about the replica that leaves, compared the most bytes in any.
	clearance nodeapi.Clearance
	compared  int64
}

// stepState tells people how far a step is.
type stepState struct {
	doing string // what the step does
	err   string // why its last attempt failed
	// guarded says that the step waits until the other replicas can do without one, or agree.
	guarded bool
	// obstacle says why the comparison before a removal may not end by itself.
	obstacle string
	copied   int64 // bytes that have arrived
	// first is the value of copied when the copy was measured first, since the time of that. They
	// give the rate.
	first int64
	since time.Time
	// moved is the last time at which the step got further.
	moved time.Time
}

// left returns the bytes left to copy, and the remaining time, which is negative if it is unknown.
func (r *running) left(now time.Time) (int64, time.Duration) {
	s := r.state.Load()
	left := max(r.Bytes-s.copied, 0)
	done := s.copied - s.first
	switch {
	case left == 0:
		return 0, 0
	case done <= 0:
		return left, -1
	}
	return left, time.Duration(float64(now.Sub(s.since)) * float64(left) / float64(done))
}

// carry carries a step out until it is finished or ctx ends. It returns false if ctx has ended.
func (l *leader) carry(ctx context.Context, r *running) bool {
	var before action
	for ctx.Err() == nil {
		a, err := l.advance(ctx, r)
		if err == nil && a.kind == finish {
			return true
		}
		l.report(ctx, r, a, err)
		if err != nil || a.waits() || a == before {
			_ = wait.For(ctx, l.pause()) // the loop ends with ctx
		}
		before = a
	}
	return false
}

func (a action) waits() bool {
	return a.kind == copying || a.kind == guarding || a.kind == outdated || a.kind == comparing
}

// advance does the next thing that a step needs. It returns what that was.
func (l *leader) advance(ctx context.Context, r *running) (action, error) {
	part := l.opts.Meta.View().Partition(r.Partition)
	if part == nil {
		return action{}, nil // the namespace is gone
	}
	a, g, err := l.decide(ctx, r, part, nil)
	if err == nil && (a.dismisses(&r.Step) || r.awaitsClearance(a)) {
		// Asking the voters' nodes may take seconds, so the group is read again afterwards.
		a, g, err = l.decide(ctx, r, part, l.survey.examine(ctx, &part.Placement))
	}
	if err != nil {
		return action{kind: guarding}, err
	}
	switch a.kind {
	case copying:
		l.measure(ctx, r)
	case comparing:
		return l.clear(ctx, r, g)
	default:
	}
	return a, l.perform(ctx, r.Partition, a, g)
}

// dismisses reports whether the action removes the step's replica, or prepares that. Such an action
// depends on which of the voters are good.
func (a action) dismisses(s *placement.Step) bool {
	return s.Kind != placement.HandOver && (a.kind == guarding || a.kind == hand || a.kind == expel && a.node != 0)
}

// decide reads the group and the metadata, and returns the step's next action. sound may be nil.
func (l *leader) decide(
	ctx context.Context, r *running, part *meta.PartitionView, sound *soundness,
) (action, *group, error) {
	g := l.survey.find(ctx, part, r.led)
	if g == nil {
		return action{}, nil, fmt.Errorf("partition %s has no leader that answers", r.Partition)
	}
	if r.led = g.leader; !g.changeable {
		return action{}, nil, fmt.Errorf("node %d runs a release that can't change raft groups: upgrade it", g.leader)
	}
	// This read fails if another driver was elected.
	p, err := l.office.UpdatePlacement(ctx, r.Partition, func(*meta.Placement) error { return nil })
	if err != nil {
		return action{}, nil, err
	}
	if a, overruled := l.overruled(r, &p, g); overruled {
		return a, g, nil
	}
	if sound != nil {
		sound.mark(g, &p)
	}
	step := r.Step
	step.Keep = l.situation(&survey{view: l.opts.Meta.View()}).keep(&step, &p)
	a := next(&step, &p, g)
	// Consumers come first, because each new plan of a step that waits would repeat the comparison.
	if sound != nil && a.kind != guarding && a.dismisses(&step) {
		if consumer, err := l.soleConsumer(ctx, &p, g, r.From); err != nil || consumer != "" {
			return action{kind: guarding, node: r.From, consumer: consumer}, g, err
		}
	}
	if sound != nil && r.awaitsClearance(a) && g.comparable(&p, r.From) {
		a = action{kind: comparing, node: r.From}
	}
	return a, g, nil
}

// keep returns how many voters must be left when a step removes its replica: as many as the namespace
// wants at this moment, whatever it wanted when the step was planned. There are two exceptions, in
// which the plan's number is enough. An operator's rebuild removes the replica first. And a move from
// a node that is away leaves a partition with too few replicas better off than the dead voter would.
func (s *situation) keep(step *placement.Step, p *meta.Placement) int {
	ns, from := s.view.Namespaces[p.Partition.Namespace], s.view.Nodes[step.From]
	switch {
	case ns == nil:
		return step.Keep
	case step.Kind == placement.Remove && step.From == s.toRebuild(p),
		step.Kind == placement.Move && (from == nil || !from.Live):
		return min(step.Keep, ns.Replicas)
	}
	return ns.Replicas
}

// perform does what an action says.
func (l *leader) perform(ctx context.Context, id meta.PartitionID, a action, g *group) error {
	if change := a.change(time.Now().UnixNano()); change != nil {
		_, err := l.office.UpdatePlacement(ctx, id, change)
		return err
	}
	paths := map[actionKind]string{admit: addLearner, promote: addVoter, expel: removeNode}
	view := l.opts.Meta.View()
	node, ns := view.Nodes[g.leader], view.Namespaces[id.Namespace]
	if node == nil || ns == nil {
		return fmt.Errorf("partition %s: metadata doesn't know its leader, node %d", id, g.leader)
	}
	switch {
	case a.kind == hand:
		return l.client.transfer(ctx, &node.Node, id, a.node)
	case paths[a.kind] == "":
		return nil
	}
	return l.client.change(ctx, &node.Node, paths[a.kind], nodeapi.MemberChange{
		Partition: id.String(), Group: ns.GroupID(id.Number), Node: a.node, Replica: a.replica,
		Term: g.term, ConfIndex: g.conf,
	})
}

// measure asks the receiving node how much of the copy has arrived.
func (l *leader) measure(ctx context.Context, r *running) {
	if time.Since(r.measured) < l.opts.Interval/2 { // the answer is about all of the node's partitions
		return
	}
	r.measured = time.Now()
	n := l.opts.Meta.View().Nodes[r.To]
	if n == nil {
		return
	}
	stats, err := l.client.stats(ctx, &n.Node, false)
	if err != nil {
		return
	}
	for _, p := range stats.Stats.Partitions {
		if p.Name != r.Partition.String() {
			continue
		}
		s := *r.state.Load()
		got := max(p.IncomingBytes, int64(p.DiskBytes))
		if s.since.IsZero() {
			s.first, s.since = got, r.measured
		}
		if got != s.copied {
			s.copied, s.moved = got, r.measured
		}
		r.state.Store(&s)
	}
}

// report records the state of a step for people, and logs it when it changes.
func (l *leader) report(ctx context.Context, r *running, a action, err error) {
	if ctx.Err() != nil {
		return
	}
	before := r.state.Load()
	s := *before
	if a.kind != comparing {
		s.obstacle = ""
	}
	s.err, s.guarded = s.obstacle, err == nil && (a.kind == guarding || s.obstacle != "")
	if err != nil {
		s.err = err.Error()
	} else if s.doing = a.String(); s.doing != before.doing {
		s.moved = time.Now()
		l.log(r).Info("placement: "+s.doing, "reason", r.Reason)
	}
	if s.err != "" && before.err == "" {
		l.log(r).Warn("placement: a step is held up; retrying", "err", s.err)
	}
	r.state.Store(&s)
}
