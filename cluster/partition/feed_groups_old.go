package partition

import (
	"errors"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// errOldEvents ends the evaluation of a command whose consumer group is behind the log's cache. Its lane waits while
// another goroutine reads the events from oldEvents.wanted on.
var errOldEvents = errors.New("partition: the events have to be read from the disk")

// keptRuns bounds the runs of old events that a leader remembers.
const keptRuns = 8

// oldEvents has the positions of events that were read for consumer groups.
type oldEvents struct {
	runs   []eventRun
	wanted uint64
}

// eventRun lists all events from an index up to its last position.
type eventRun struct {
	from      uint64
	positions []event.Position
	err       error
}

func (r *eventRun) has(index uint64) bool {
	n := len(r.positions)
	return index == r.from || n > 0 && r.from < index && index <= r.positions[n-1].Index
}

// visit visits the known events from an index on, and forgets a run that is used up.
func (o *oldEvents) visit(from uint64, visit func(event.Position) bool) error {
	i := slices.IndexFunc(o.runs, func(r eventRun) bool { return r.has(from) })
	if i < 0 {
		o.wanted = from
		return errOldEvents
	}
	run := o.runs[i]
	for _, p := range run.positions {
		if p.Index >= from && !visit(p) {
			return nil
		}
	}
	o.runs = slices.Delete(o.runs, i, i+1)
	return run.err
}

// load reads the wanted events, and then lets the lane go on.
func (o *oldEvents) load(ld *leader, l *queuedLane) {
	run, last := eventRun{from: o.wanted}, ld.evaluator.applier.store.State().LastEvent.Index
	ld.tasks.Go(func() {
		run.err = visitEvents(ld.log, run.from, last, func(p event.Position) bool {
			run.positions = append(run.positions, p)
			return true
		})
		ld.box.call(func() {
			o.runs = append(slices.Delete(o.runs, 0, len(o.runs)/keptRuns), run)
			l.awaitsEvents, ld.retry = false, true
		})
	})
}
