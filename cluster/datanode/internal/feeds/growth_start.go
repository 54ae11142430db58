package feeds

import (
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// NeedsStart reports whether a changefeed may still read the first state of a partition after a growth.
func (g Growth) NeedsStart(ns *meta.Namespace, partition uint32) bool {
	if ns.LastGrowth() == nil || g.sv.o.Registry == nil {
		return false
	}
	view := g.sv.o.Registry.View()
	for _, f := range view.Feeds {
		if needsStart(f, ns, partition) {
			return true
		}
	}
	return view.Frozen
}

// needsStart is true until the saved checkpoint has reached the growth, also while the changefeed is paused.
func needsStart(f *changefeed.Feed, ns *meta.Namespace, partition uint32) bool {
	last := ns.LastGrowth()
	return last != nil && f.Spec.Namespace == ns.Name && !f.Spec.IsLink() && f.Spec.Created <= last.Time &&
		f.Progress[partition].Position.Compare(last.Start) < 0
}
