package worker

import (
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// streamLineage returns Target.Lineage.
func (w *worker) streamLineage() *changefeed.Lineage {
	if s, ok := w.o.Source.(changefeed.GrowingSource); ok {
		return s.Lineage(w.spec, w.partition)
	}
	return nil
}

// inherit leaves out the snapshot of a partition's first state, if the sink's readers have that state.
func (s *startPoint) inherit(g *event.Growth, r *changefeed.Resume) {
	if s.grown && r.Inherits && !s.emptied {
		*s = startAfter(changefeed.Reached{Position: g.Start, Time: g.Time}, false)
		s.inherited = true
	}
}
