package intake

import (
	"cmp"
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Descent says how a growth has replaced the partitions of a sender's namespace.
type Descent struct {
	// Ends are those of the former partitions, and Histories those of the new ones, which begin at Start.
	Ends      []event.End
	Histories []event.History
	Start     event.Position
}

// continues reports whether all changes of a former partition are here. d may be nil.
func (d *Descent) continues(parent *knownSender) bool {
	at := &parent.at
	if d == nil || int(at.Partitions) != len(d.Ends) || at.Sync != nil || at.Reached.Position.IsZero() {
		return false
	}
	end := &d.Ends[parent.id.Partition]
	return at.History == end.History &&
		at.Reached.Compare(store.MutationPosition{Position: end.Last, Done: store.AllDone}) >= 0
}

// inherits reports whether a history is that of a child of the sender's former partition, and so lacks none of its
// writes. A child has its parent's time of birth. A partition that was rebuilt with more partitions is younger.
func (l Life) inherits(at *store.Sender) bool {
	return at.History == store.FormerHistory && l.follows(at) && l.Born <= cmp.Or(at.Gap.Before, at.Time)
}

// senderOfKey returns the sender of a relayed change's origin, or nil. Around a growth of that cluster, the relay may
// know it with other partitions than this one does, and only the key finds the sender.
func (r *Receiver) senderOfKey(origin source, key []byte) *knownSender {
	named := r.sources[origin]
	if named != nil && named.has(key) || r.senderCounts[origin.cluster] == 0 {
		return named
	}
	for of, s := range r.sources {
		if of.cluster == origin.cluster && s.has(key) {
			return s
		}
	}
	return named
}

// followGrowth replaces the senders of a namespace that has multiplied its partitions. Each new partition that can
// have keys of this one inherits its parent's row, and with it the time up to which their changes are here. A row of
// the former count would hold the watermark for ever, and fits refuses that count afterwards.
func (r *Receiver) followGrowth(ctx context.Context, id store.SenderID, cut store.Partitioning, d *Descent) error {
	var former []*knownSender
	look := func() (Ending, error) {
		former = nil
		for _, s := range r.senders {
			if at := &s.at; s.id.Cluster == id.Cluster && s.id.Namespace == id.Namespace && at.Hash == cut.Hash &&
				at.Partitions < cut.Partitions && cut.Partitions%at.Partitions == 0 {
				former = append(former, s)
			}
		}
		return Unchanged, nil
	}
	if err := r.core.Run(ctx, r.task(Reads, senderRowKey(id), look)); err != nil || former == nil {
		return err
	}
	return r.core.Run(ctx, r.task(Barrier, senderRowKey(id), func() (Ending, error) {
		if ending, err := look(); former == nil {
			return ending, err
		}
		r.replaceSenders(r.core.Open(), former, cut, d)
		return Written, nil
	}))
}

func (r *Receiver) replaceSenders(b *Batch, former []*knownSender, cut store.Partitioning, d *Descent) {
	heirs := map[source][]uint32{}
	replaced := map[store.SenderID]bool{}
	for _, parent := range former {
		id, at := parent.id, parent.at
		at.Partitions, at.History, at.Sync, at.Regions = cut.Partitions, store.FormerHistory, nil, nil
		for id.Partition = range parent.at.Partitioning().Sharing(parent.id.Partition, cut).All() {
			if replaced[id] = r.shares(id, &at); replaced[id] {
				if d.continues(parent) {
					at.History = d.Histories[id.Partition]
					at.Reached = store.MutationPosition{Position: d.Start, Done: store.AllDone}
				}
				heirs[sourceOf(parent.id)] = append(heirs[sourceOf(parent.id)], id.Partition)
				child := &knownSender{id: id, at: at}
				r.moveRow(b, move{rowKey: senderRowKey(id), to: child}, store.SenderChange(id, &at))
			}
		}
	}
	for _, parent := range former {
		if id := parent.id; !replaced[id] {
			r.moveRow(b, move{rowKey: senderRowKey(id), to: parent, removed: true}, store.SenderChange(id, nil))
		}
	}
	for rowKey, relay := range r.senders {
		to := *relay
		to.at.Relay.Skips = inheritSkips(relay.at.Relay.Skips, heirs)
		if !slices.Contains(former, relay) && !slices.Equal(to.at.Relay.Skips, relay.at.Relay.Skips) {
			r.moveRow(b, move{rowKey: rowKey, to: &to}, store.SenderChange(to.id, &to.at))
		}
	}
}

// inheritSkips makes a relay's skips wait for the children of the senders that they name. The old number may be that
// of no sender, which would count as forgotten, or of one with other keys.
func inheritSkips(skips []store.Skip, heirs map[source][]uint32) (all []store.Skip) {
	for _, skip := range skips {
		children, replaced := heirs[source{skip.Cluster, skip.Partition}]
		if !replaced {
			children = []uint32{skip.Partition}
		}
		for _, skip.Partition = range children {
			all = addSkip(all, skip)
		}
	}
	return all
}
