package worker

import (
	"errors"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// lineage returns nil unless the namespace has grown since the changefeed was created.
func (w *worker) lineage() *changefeed.Lineage {
	return w.streamLineage().IfGrown()
}

// followGrowth makes a stream that has nothing of the partition yet begin with a snapshot of its first state. The
// sink has all changes of the former partitions, because a growth waits for them.
func (s *startPoint) followGrowth(g *event.Growth) {
	if !s.rewind && (s.at.After.IsZero() || g.Ended(s.at.After)) {
		s.at, s.snapshot, s.grown = changefeed.Place{After: g.Start}, true, true
	}
}

// drain has the sink take everything at once, and saves the checkpoint. The partition is sealed, and its clients wait
// for that.
func (a *attempt) drain() error {
	if err := a.flush(); err != nil {
		return err
	}
	if w, ok := a.writer.(changefeed.HurriedWriter); ok {
		w.Hurry()
	}
	if err := a.wait(a.read, a.w.track.lastEvent()); err != nil {
		return err
	}
	a.w.asked.Add(1)
	a.w.wake()
	return nil
}

// outgrown reports whether an error about the history comes from a growth that the attempt hasn't known of.
func (a *attempt) outgrown(err error) bool {
	var known, found int64
	if a.lineage != nil {
		known = a.lineage.Growth.Time
	}
	if l := a.w.lineage(); l != nil {
		found = l.Growth.Time
	}
	if problem, ok := errors.AsType[*feed.Error](err); ok && problem.Grown >= a.w.spec.Created {
		found = max(found, problem.Grown)
	}
	return found > known
}

// notePartitions has the count in the progress if the namespace has more partitions than the manager knew. So all
// managers learn of the new ones.
func (w *worker) notePartitions(partitions uint32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if partitions > w.planned && partitions != w.mu.progress.Partitions {
		w.mu.progress.Partitions = partitions
		w.asked.Add(1)
		w.wake()
	}
}
