package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// replicatedSpans remembers which commands of other clusters have changed several keys of the partition at once. A
// standby knows nothing else of the clients that it gets after a switch.
type replicatedSpans struct{ store.Spans }

// Spanning returns the commands of other clusters that a growth to so many partitions would break here.
func (g Growth) Spanning(partitions uint32) []string { return g.r.replicated.BrokenBy(partitions) }

func (s *replicatedSpans) noteEvent(all []event.Mutation, cut store.Partitioning) {
	for len(all) > 1 && cut.Partitions > 0 {
		n := 1
		for n < len(all) && sameReplicatedCall(&all[0], &all[n]) {
			n++
		}
		if n > 1 {
			s.noteGroup(all[:n], cut)
		}
		all = all[n:]
	}
}

func sameReplicatedCall(a, b *event.Mutation) bool {
	return a.Origin != nil && b.Origin != nil && a.Group == b.Group && *a.Origin == *b.Origin
}

// noteGroup takes the mutations of one command or transaction.
func (s *replicatedSpans) noteGroup(group []event.Mutation, cut store.Partitioning) {
	first, last := &group[0], &group[len(group)-1]
	spec := command.Lookup([]byte(last.Command))
	if spec == nil || spec.Scope == command.ScopeNamespace || last.Op == event.OpExpire || last.Expired {
		return // no client has named these keys, as in a full sync
	}
	oneKey := spec.FirstKey == spec.LastKey && spec.NumKeys == 0 && spec.MoreKeys == nil
	if oneKey || first.Command != last.Command {
		spec = command.Exec
	}
	if s.AlwaysBroken(spec.Name) {
		return
	}
	span := store.Span{Hash: cut.Hash}
	for i := range group {
		span.Add(group[i].Key)
	}
	s.Note(spec.Name, span, cut.Partitions)
}
