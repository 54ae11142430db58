package growth

import (
	"errors"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
)

// startsEvery is the time between two looks at the first states. No view announces a checkpoint or an opened replica.
const startsEvery = 2 * time.Second

// starts deletes the first states of new partitions when no changefeed needs them.
type starts struct{ o *Options }

func (s starts) tend(view *meta.View) (again time.Duration) {
	for ns, r := range s.o.Table.All {
		if view.Saved || !r.Growth().KeepsStart() || s.o.Feeds.Growth().NeedsStart(&ns.Meta, r.Partition()) {
			continue
		}
		if err := r.Growth().MaybeDeleteStart(); err != nil && !errors.Is(err, partition.ErrClosed) {
			s.o.Logger.Error("the first state of a partition can't be deleted", "partition", r.Name(), "err", err)
		}
	}
	for _, ns := range view.Namespaces {
		if ns.LastGrowth() != nil {
			return startsEvery
		}
	}
	return 0
}
