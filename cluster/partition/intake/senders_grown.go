package intake

import (
	"cmp"
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// formerHistory stands for the history of a sender's parent. No log has it, so the new partition needs a full sync,
// and a late request of the parent is refused.
const formerHistory event.History = 1

// inherits reports whether a history is that of a child of the sender's former partition, and so lacks none of its
// writes. A child has its parent's time of birth. A partition that was rebuilt with more partitions is younger.
func (l Life) inherits(at *store.Sender) bool {
	return at.History == formerHistory && l.follows(at) && l.Born <= cmp.Or(at.Gap.Before, at.Time)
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
func (r *Receiver) followGrowth(ctx context.Context, id store.SenderID, cut store.Partitioning) error {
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
		r.replaceSenders(r.core.Open(), former, cut)
		return Written, nil
	}))
}

func (r *Receiver) replaceSenders(b *Batch, former []*knownSender, cut store.Partitioning) {
	replaced := map[store.SenderID]bool{}
	for _, parent := range former {
		id, at := parent.id, parent.at
		at.Partitions, at.History, at.Sync, at.Regions = cut.Partitions, formerHistory, nil, nil
		for id.Partition = range parent.at.Partitioning().Sharing(parent.id.Partition, cut).All() {
			if replaced[id] = r.shares(id, &at); replaced[id] {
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
}
