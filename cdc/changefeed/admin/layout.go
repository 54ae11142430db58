package admin

import "github.com/zankv/zankv/cdc/changefeed"

// layouts works out changefeed.Spec.Layout.
type layouts struct{ opts *Options }

// inUse returns how many Kafka partitions a stored changefeed and its children write, by namespace.
func (l layouts) inUse(spec *changefeed.Spec) map[string]uint32 {
	all := map[string]uint32{}
	for _, f := range family(l.opts.Registry.View(), spec.ID) {
		partitions, exists := l.opts.Partitions(f.Spec.Namespace)
		if source, ok := l.opts.Source.(changefeed.GrowingSource); ok && spec.KeepsPartitions() {
			if lineage := source.Lineage(&f.Spec, 0); lineage != nil {
				partitions = lineage.FirstOf
			}
		}
		if exists {
			all[f.Spec.Namespace] = partitions
		}
	}
	return all
}

// choose sets next's layout if an update changes OnGrowth. It returns an *Error if that could move keys to other
// Kafka partitions without a snapshot.
func (l layouts) choose(old, next *changefeed.Spec) error {
	if next.OnGrowth == old.OnGrowth || !next.TakesOnGrowth() {
		return nil
	}
	// Without a choice the growth waits. With one it may be committed at any moment.
	if old.OnGrowth != "" && l.opts.Growing != nil && l.opts.Growing(old.Namespace) {
		return failure(Invalid, "changefeed %s: --on-growth can't change while namespace %s grows: "+
			"abort the growth first", old.ID, old.Namespace)
	}
	used := l.inUse(old)
	if next.OnGrowth == changefeed.KeepPartitions {
		next.Layout = used
		return nil
	}
	if partitions, _ := l.opts.Partitions(old.Namespace); used[old.Namespace] < partitions {
		return failure(Invalid, "changefeed %s: its topic has kept its partitions in a growth, so the choice is "+
			"final: for more Kafka partitions, create another changefeed with a new topic", old.ID)
	}
	next.Layout = nil
	return nil
}

// validateLayout returns an *Error unless each of so many partitions has its keys in one Kafka partition.
func validateLayout(spec *changefeed.Spec, partitions uint32) error {
	for name, kept := range spec.Layout {
		if kept == 0 || partitions%kept != 0 {
			return failure(Invalid, "changefeed %s: the topic of %.80s keeps %d partitions, and the namespace has %d: "+
				"want a multiple", spec.ID, name, kept, partitions)
		}
	}
	return nil
}
