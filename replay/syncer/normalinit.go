package syncer

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cluster/peer/equal"
	"github.com/zankv/zankv/cluster/peer/profile"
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
			if err := s.endOpposite(ctx, source, target, db); err != nil {
				return err
			}
		}
	}
	return nil
}

// endOpposite ends the link from the target to the source, if the target is closed and no process runs that link. The
// operator has reversed the direction then, and both clusters would keep expired keys for the old one. It has nothing
// left to send, because the clusters are equal. If its syncer returns, that defines it again.
func (s *Syncer) endOpposite(ctx context.Context, source, target *equal.Cluster, db client.Database) error {
	feeds, err := admin.Dial(s.o.Target, s.o.toTarget()...)
	if err != nil {
		return err
	}
	defer feeds.Close()
	id := ChangefeedID(db.Name, s.sourceID)
	switch link, err := feeds.Get(ctx, id); {
	case is(err, admin.NotFound):
		return nil
	case err != nil || len(link.Owners) > 0 || link.Spec.Paused:
		return err
	}
	nodes := client.New(client.Options{Nodes: s.o.Target, GRPC: s.o.toTarget()})
	defer nodes.Close()
	if p, err := (profile.Namespace{Cluster: nodes, Name: db.Home}).Profile(ctx); err != nil || p.Open {
		return err
	}
	if err := equal.Unlink(ctx, target, source, db.Name); err != nil {
		return err
	}
	if err := feeds.Remove(ctx, id); err != nil { // it needs the operator's role
		s.log.Warn("normal init: the stopped link in the other direction still retains the target's log", "err", err,
			"action", fmt.Sprintf("zankv-cdc changefeed remove --nodes %s -c %s", strings.Join(s.o.Target, ","), id))
		return nil
	}
	s.log.Info("normal init: the stopped link in the other direction was removed", "changefeed", id)
	return nil
}
