package syncer

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cluster/peer/equal"
)

// normalInit lets the target continue from the source's present positions, in every namespace
// whose content is equal in both clusters. The others get what they lack in the usual way, by a
// full sync if necessary. A namespace that some process replicates at the moment is left alone.
func (s *Syncer) normalInit(ctx context.Context) (err error) {
	all, err := s.namespaces(ctx)
	if err != nil {
		return err
	}
	source, err := equal.DialWith(s.o.SourceDial, s.o.Source, s.o.Dial...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := equal.DialWith(s.o.TargetDial, s.o.Target, s.o.toTarget()...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	for _, db := range all {
		namespace := db.Name
		if f := s.registry.View().Feeds[ChangefeedID(namespace, s.targetID)]; f != nil && len(f.Owners) > 0 {
			s.log.Warn("normal init: left out, because changes are being sent already", "namespace", namespace)
			continue
		}
		if err := s.openDatabase(ctx, namespace); err != nil {
			s.log.Warn("normal init: left out, because the target can't take it", "namespace", namespace, "err", err)
			continue
		}
		done, err := equal.Adopt(ctx, source, target, namespace, equal.AdoptOptions{})
		switch {
		case errors.Is(err, equal.ErrDiffer):
			s.log.Warn("normal init: the clusters differ, so the target gets what it lacks, by a full sync if necessary", "namespace", namespace, "differing_slots", done.Differing)
		case err != nil:
			return err
		default:
			s.log.Info("normal init: the clusters are equal, and the target continues from the source's present positions", "namespace", namespace)
		}
	}
	return nil
}
