package failback

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
)

// takenBack has the full syncs from A that B has taken back. The keys that were put back have versions of B, which win
// over A's, but all other keys would get A's later values. So B stays consistent only if it keeps every key.
type takenBack struct {
	*run
	syncs client.FullSyncs
}

func readTakenBack(ctx context.Context, r *run) (*takenBack, error) {
	t := &takenBack{run: r}
	for _, name := range r.namespaces {
		all, err := r.b.FullSyncs(ctx, name)
		if err != nil {
			return nil, err
		}
		t.syncs = append(t.syncs, all.Where(func(s client.FullSync) bool { return s.Halted && s.Cluster == r.a.ID })...)
	}
	return t, nil
}

// question returns the one that replaces all questions about keys, or none. changes counts the keys that the link would
// change in B.
func (t *takenBack) question(changes int) questions {
	if len(t.syncs) == 0 || changes == 0 {
		return nil
	}
	return questions{{"--export-only",
		fmt.Sprintf("add --export-only: %s then keeps all its keys, and the later writes of %s are saved in files",
			t.b.ID, t.a.ID),
		fmt.Sprintf("%s has taken back a full sync from %s in %s, so the link would deliver only a part of the "+
			"unsent writes", t.b.ID, t.a.ID, t.syncs[0].Name())}}
}

// resume lets B take A's changes again. Call it when they can't change any key.
func (t *takenBack) resume(ctx context.Context) error {
	return t.b.DecideFullSyncs(ctx, t.syncs, replaypb.DecideRequest_RESUME)
}
