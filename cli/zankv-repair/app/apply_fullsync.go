package app

import (
	"context"
	"fmt"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/plan"
)

// takingBack tells a cluster that a plan takes back its unfinished full syncs. With any other plan it does nothing.
type takingBack struct {
	syncs client.FullSyncs
	// complete means that the plan has all put lines that this needs.
	complete bool
}

// newTakingBack needs a plan that has been read to its end, and the number of its put lines.
func newTakingBack(r *plan.Reader, puts uint64) (b takingBack, err error) {
	t, err := r.TakeBack()
	if t == nil {
		return b, err
	}
	for _, s := range t.Syncs {
		b.syncs = append(b.syncs, client.FullSync{
			SyncRecord: &replaypb.SyncRecord{Cluster: s.Source, Progress: s.Progress},
			Database:   clusterclient.Database{Name: s.Namespace}, Partition: s.Partition,
		})
	}
	b.complete = t.Complete && puts >= t.Puts
	return b, nil
}

// halt comes before the first write. A sync that went on after an interrupted apply would otherwise end its finding,
// and leave the keys that were put back.
func (b takingBack) halt(ctx context.Context, in *contents.Live) error {
	return in.Peer.DecideFullSyncs(ctx, b.syncs, replaypb.DecideRequest_HALT)
}

// end ends the finding. Call it when all put lines are carried out.
func (b takingBack) end(ctx context.Context, in *contents.Live) error {
	accept := fmt.Sprintf("zankv-repair fullsync --nodes %s --namespace %s --accept", in.Peer, in.Namespace)
	if b.syncs != nil && !b.complete {
		return failure.New(failure.Conflict, "repair the other keys, and then run "+accept,
			"the plan has taken back only a part of the full sync, so its finding stays")
	}
	if err := in.Peer.DecideFullSyncs(ctx, b.syncs, replaypb.DecideRequest_ACCEPT); err != nil {
		return failure.New(failure.Unavailable, "run "+accept,
			"the full sync is taken back, but its finding stays: %w", err)
	}
	return nil
}
