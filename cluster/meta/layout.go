package meta

import "github.com/zankv/zankv/cdc/changefeed"

// FirstPartitions returns changefeed.Lineage.FirstOf for a changefeed of the namespace, or of one of its databases.
func (n *Namespace) FirstPartitions(spec *changefeed.Spec) uint32 {
	if kept := spec.Layout[spec.Namespace]; kept != 0 {
		return kept
	}
	for _, g := range n.Growths {
		if spec.Created <= g.Time {
			return g.From
		}
	}
	return uint32(n.Partitions)
}
