package syncer

import (
	"context"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/replay"
)

// A database gets its changefeed as soon as the source has it. The changefeed's writers create it in
// the target. So a target that can't have the database shows as the trouble of a changefeed, which
// every tool reports.
//
// The first writes of a database come before its changefeed. They need neither the log nor tombstones:
// the target has no checkpoint yet, so the changefeed begins with a full sync.

// homeByName returns the namespace that a name would be a database of, or the name itself.
func homeByName(name string) string {
	for number := 1; number < database.Count; number++ {
		if home := database.Home(name, number); home != name {
			return home
		}
	}
	return name
}

// openDatabase makes sure that the target has a database of the source. It does nothing for other
// namespaces. The error is a *changefeed.Error.
func (s *Syncer) openDatabase(ctx context.Context, name string) error {
	if homeByName(name) == name {
		return nil
	}
	source, err := s.from.Topology(ctx, "")
	if err != nil {
		return err
	}
	target, err := s.target.Topology(ctx, "")
	if err != nil {
		return err
	}
	if slices.Contains(target.GetNamespaces(), name) {
		return s.sameKind(source, target, name)
	}
	db := client.DatabaseOf(source, name)
	if db.Number == 0 {
		return nil
	}
	return s.target.OpenDatabase(ctx, db.Home, db.Number)
}

// sameKind returns an error if a name is a database in one cluster and an unrelated namespace in the
// other one. An operator who names it wants it replicated anyway. Earlier releases don't tell.
func (s *Syncer) sameKind(source, target *replaypb.TopologyResponse, name string) error {
	from, to := client.DatabaseOf(source, name), client.DatabaseOf(target, name)
	told := source.GetNamesDatabases() && target.GetNamesDatabases()
	if from == to || !told || slices.Contains(s.o.Namespaces, name) {
		return nil
	}
	db, has, lacks := from, s.sourceID, s.targetID
	if db.Number == 0 {
		db, has, lacks = to, lacks, has
	}
	return &changefeed.Error{
		Stage: changefeed.StageSink, Code: changefeed.CodeTargetConfig,
		What: fmt.Sprintf("%s is database %d of %s in cluster %s, but a namespace that is no database in cluster %s",
			name, db.Number, db.Home, has, lacks),
		Action: fmt.Sprintf("move the keys of %s in cluster %s to a namespace of another name, and delete it "+
			"with --grace 0; or add it to --namespace of every syncer to replicate it anyway", name, lacks),
	}
}

// homeConfig returns the sink options of the changefeed that a database's namespace has, or nil.
func (s *Syncer) homeConfig(db client.Database) *replay.Config {
	home := s.registry.View().Feeds[ChangefeedID(db.Home, s.targetID)]
	if db.Number == 0 || home == nil {
		return nil
	}
	c, err := replay.ParseURI(home.Spec.SinkURI)
	if err != nil {
		return nil
	}
	return c
}
