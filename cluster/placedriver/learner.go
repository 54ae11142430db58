package placedriver

import (
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cluster/meta"
)

// A driver with a learner role only places learners: every live node of its role gets a replica
// without a vote of every partition. Such drivers elect one among themselves, apart from the
// others, and change nothing else. The changes are made in this order:
//
//   - A replica enters the metadata, with a new raft id, and then the raft group.
//   - A replica leaves the metadata, and then the raft group. Its node deletes it meanwhile. That
//     does no harm, because nobody counts on a replica without a vote. Any driver completes the
//     removal, also an ordinary one (see tidy).

// learnersAtOnce bounds the partitions that are changed in parallel.
const learnersAtOnce = 8

// runLearners places learners until the office ends.
func (l *leader) runLearners() {
	l.opts.Logger.Info("this placement driver places learners", "role", l.opts.LearnerRole)
	ticker := time.NewTicker(l.opts.Interval)
	defer ticker.Stop()
	trouble := ""
	for {
		err := l.placeLearners()
		if l.ctx.Err() != nil {
			return
		}
		text := ""
		if err != nil {
			text = err.Error()
		}
		if text != "" && text != trouble {
			l.opts.Logger.Warn("not all learners are placed; retrying", "err", err)
		}
		trouble = text
		select {
		case <-l.ctx.Done():
			return
		case <-ticker.C:
		case <-l.wake:
		}
	}
}

// placeLearners looks at the cluster, and gives each partition the learners that it should have.
func (l *leader) placeLearners() error {
	s := l.survey.fresh(l.ctx)
	live := learnerNodes(s.view, l.opts.LearnerRole)
	gone := replacedNodes(s, l.opts.LearnerRole)
	l.mu.Lock()
	stopped := l.mu.settings.LearnersStopped
	l.mu.Unlock()
	var group errgroup.Group
	group.SetLimit(learnersAtOnce)
	var errs []error
	for _, ns := range s.view.Namespaces {
		for i := range ns.Partitions {
			p := &ns.Partitions[i].Placement
			group.Go(func() error {
				if err := l.placeLearner(s, p, live, gone, stopped); err != nil {
					l.mu.Lock()
					errs = append(errs, err)
					l.mu.Unlock()
				}
				return nil
			})
		}
	}
	_ = group.Wait() // the errors are in errs
	return errors.Join(errs[:min(len(errs), 3)]...)
}

// learnerNodes returns the live nodes with a learner role, in the order of their ids.
func learnerNodes(v *meta.View, role string) (all []meta.NodeID) {
	for _, n := range v.LiveNodes() {
		if n.Role == role {
			all = append(all, n.ID)
		}
	}
	return all
}

// replacedNodes returns the dead nodes of a role whose address belongs to a live one.
func replacedNodes(s *survey, role string) (all []meta.NodeID) {
	now := situation{survey: s}
	for id, n := range s.view.Nodes {
		if n.Role == role && !n.Live && now.successor(n) != 0 {
			all = append(all, id)
		}
	}
	return all
}

// placeLearner changes the metadata of one partition, and then its raft group.
func (l *leader) placeLearner(s *survey, p *meta.Placement, live, gone []meta.NodeID, stopped bool) error {
	role, now := l.opts.LearnerRole, time.Now().UnixNano()
	change := func(p *meta.Placement) { stopLearners(p, role, gone, now); startLearners(p, role, live) }
	if stopped {
		change = func(p *meta.Placement) { stopLearners(p, role, slices.Clone(p.Learners[role]), now) }
	}
	g := s.groups[p.Partition]
	if !stopped && (g == nil || g.knowsBetter(s.view, p)) {
		// Only the group can confirm that the next raft id is free. The learners that it has may still swap.
		live = slices.DeleteFunc(slices.Clone(live), func(id meta.NodeID) bool { return !p.HasReplica(id) })
	}
	after := p.Clone()
	if change(&after); !slices.Equal(after.Learners[role], p.Learners[role]) {
		var err error
		if after, err = l.office.UpdatePlacement(l.ctx, p.Partition, func(p *meta.Placement) error { change(p); return nil }); err != nil {
			return err
		}
	}
	if !g.steerable(&after) || g.knowsBetter(s.view, &after) {
		return nil // the next look finds a leader, or an ordinary driver tells what is wrong
	}
	if g.orphan(&after) != 0 {
		l.expelOrphan(p.Partition)
		return nil
	}
	for _, node := range after.Learners[role] {
		if id := after.RaftIDs[node]; !slices.Contains(g.learners, id) && slices.Contains(live, node) {
			err := l.perform(l.ctx, p.Partition, action{kind: admit, node: node, replica: id}, g)
			if err == nil {
				l.again() // for the next one, with the group's new configuration
			}
			return err
		}
	}
	return nil
}

// startLearners adds the live nodes that are missing. If the active learner, which is the first
// one, isn't live, a live one takes its place.
func startLearners(p *meta.Placement, role string, live []meta.NodeID) {
	have := slices.Clone(p.Learners[role])
	for _, node := range live {
		if !p.HasReplica(node) {
			p.MaxRaftID++
			p.RaftIDs[node] = p.MaxRaftID
			have = append(have, node)
		}
	}
	if len(have) == 0 {
		return
	}
	next := slices.IndexFunc(have, func(id meta.NodeID) bool { return slices.Contains(live, id) })
	if next > 0 {
		node := have[next]
		have = slices.Insert(slices.Delete(have, next, next+1), 0, node)
	}
	if p.Learners == nil {
		p.Learners = map[string][]meta.NodeID{}
	}
	p.Learners[role] = have
}

// stopLearners removes learners of a role.
func stopLearners(p *meta.Placement, role string, nodes []meta.NodeID, now int64) {
	for _, node := range nodes {
		if slices.Contains(p.Learners[role], node) {
			action{node: node, replica: p.RaftIDs[node]}.leave(p, now)
		}
	}
}
