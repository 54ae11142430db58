package failback

import (
	"context"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
)

// takenBack has the full syncs that one cluster has taken back from the other. Its nodes stop both links until resume.
//
// Usually that is B. The keys that were put back have versions of B, which win over A's, but all other keys would get
// A's later values. So B stays consistent only if it keeps every key.
//
// It is A if its primary has returned before the failover. The old values are then A's unsent writes, and B has to keep
// its keys against them.
type takenBack struct {
	*run
	inA, inB client.FullSyncs
}

func readTakenBack(ctx context.Context, r *run) (t *takenBack, err error) {
	t = &takenBack{run: r}
	if t.inA, err = r.halted(ctx, r.link.Reverse()); err == nil {
		t.inB, err = r.halted(ctx, r.link)
	}
	return t, err
}

// halted returns the halted syncs of a link.
func (r *run) halted(ctx context.Context, l links.Link) (halted client.FullSyncs, err error) {
	for _, name := range r.namespaces {
		all, err := l.To.FullSyncs(ctx, name)
		if err != nil {
			return nil, err
		}
		halted = append(halted, all.Where(func(s client.FullSync) bool { return s.Halted && s.Cluster == l.From.ID })...)
	}
	return halted, nil
}

// question returns the one that replaces all questions about keys, or none. changes counts the keys that the link would
// change in B.
func (t *takenBack) question(changes int) questions {
	a, b := t.a.ID, t.b.ID
	switch {
	case changes == 0:
	case len(t.inB) > 0:
		return questions{{"--export-only",
			fmt.Sprintf("add --export-only: %s then keeps all its keys, and the later writes of %s are saved in files",
				b, a),
			fmt.Sprintf("%s has taken back a full sync from %s in %s, so the link would deliver only a part of the "+
				"unsent writes", b, a, t.inB[0].Name())}}
	case len(t.inA) > 0:
		return questions{{"--export-only", fmt.Sprintf("add --export-only: %s then keeps all its keys", b),
			fmt.Sprintf("%s has taken back a full sync from %s in %s, so the link would deliver old values", a, b,
				t.inA[0].Name())}}
	}
	return nil
}

// save saves A's content of each key that it wrote after the state to which B has returned. The unsent writes don't
// cover those: B's checkpoints count the copied keys as delivered.
func (t *takenBack) save(ctx context.Context, all []*delivery) error {
	for _, d := range all {
		syncs := t.inB.Where(func(s client.FullSync) bool { return s.Database.Name == d.Name })
		if len(syncs) == 0 {
			continue
		}
		had := syncs[0].Had
		for _, s := range syncs {
			had = min(had, s.Had)
		}
		unequal := func(keys [][]byte) error { return t.saveKeys(ctx, d, keys, had) }
		if _, err := diff.Run(ctx, diff.Options{A: d.A, B: d.B, Content: true, Unequal: unequal}); err != nil {
			return fmt.Errorf("namespace %s: %w", d.Name, err)
		}
	}
	return nil
}

func (t *takenBack) saveKeys(ctx context.Context, d *delivery, keys [][]byte, had int64) error {
	for some := range slices.Chunk(keys, apply.GroupKeys) {
		written, err := d.way.WrittenAfter(ctx, some, had)
		if err != nil {
			return err
		}
		tooLarge, err := d.saveSide(ctx, unsentSuffix, 1-sideB, written, false)
		if err != nil {
			return err
		}
		if len(tooLarge) > 0 && !t.Switch.Force {
			return ask("--force", apply.Oversized+". --force goes on without it", "key %.80q of %s can't be saved",
				tooLarge[0], t.a.ID)
		}
	}
	return nil
}

// resume lets both links run. Call it after save, when A's changes can't change any key of B.
func (t *takenBack) resume(ctx context.Context) error {
	if err := t.a.DecideFullSyncs(ctx, t.inA, replaypb.DecideRequest_RESUME); err != nil {
		return err
	}
	return t.b.DecideFullSyncs(ctx, t.inB, replaypb.DecideRequest_RESUME)
}
