package syncer

import (
	"context"
	"errors"
	"slices"

	"github.com/zankv/zankv/cluster/peer/equal"
)

// normalInit lets the target continue from the source's present positions, in every namespace
// whose content is equal in both clusters. The others get what they lack in the usual way, by a
// full sync if necessary. A namespace that some process replicates at the moment is left alone.
func (s *Syncer) normalInit(ctx context.Context, back *opposite) error {
	all, err := s.namespaces(ctx)
	if err != nil {
		return err
	}
	unequal := map[string]int{} // counts the databases of each namespace that aren't known to be equal
	for _, db := range all {
		unequal[db.Home]++
		namespace := db.Name
		if f := s.registry.View().Feeds[ChangefeedID(namespace, s.targetID)]; f != nil && len(f.Owners) > 0 {
			s.log.Warn("normal init: left out, because changes are being sent already", "namespace", namespace)
			continue
		}
		if err := s.openDatabase(ctx, namespace); err != nil {
			s.log.Warn("normal init: left out, because the target can't take it", "namespace", namespace, "err", err)
			continue
		}
		done, err := equal.Adopt(ctx, s.leaders, back.target, namespace, equal.AdoptOptions{})
		switch {
		case errors.Is(err, equal.ErrDiffer):
			s.log.Warn("normal init: the clusters differ, so the target gets what it lacks, by a full sync if necessary", "namespace", namespace, "differing_slots", done.Differing)
		case err != nil:
			return err
		default:
			s.log.Info("normal init: the clusters are equal, and the target continues from the source's present positions", "namespace", namespace)
			unequal[db.Home]--
		}
	}
	// The operator has reversed the direction, and equal clusters leave the old link nothing to send.
	for _, db := range slices.Backward(all) { // in the order of opposite.maybeEnd
		link, err := back.idleLink(ctx, db)
		if link != nil && unequal[db.Home] == 0 {
			err = back.end(ctx, db)
		}
		if err != nil {
			back.warn(db.Name, err)
		}
	}
	return nil
}
