package app

import (
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// source is a database to back up.
type source struct {
	dump.Database
	archive *pitr.Archive // nil without --archive
}

// sources are the namespace in --namespace, and then its further databases.
type sources []source

// prepare opens the archives of a namespace's databases, and then asks the leaders how far they
// are. The caller closes the result, also after an error.
func prepare(c *cli.Context, nodes []string, top *replaypb.TopologyResponse, say func(string)) (sources, error) {
	if err := checkDisplaces(c, nodes, top); err != nil {
		return nil, err
	}
	cluster := client.Dial(nodes)
	defer cluster.Close()
	var all sources
	for _, d := range clusterclient.Databases(top, c.String("namespace")) {
		s := source{Database: dump.Database{Number: d.Number, Namespace: d.Name, Topology: top}}
		o := pitr.ArchiveOptions{
			Nodes: nodes, Cluster: top.Cluster, Namespace: d.Name, URI: c.String("archive"), Say: say,
			AllDatabases: d.Number == 0,
		}
		var err error
		if len(all) > 0 {
			o.Home = all[0].archive
			s.Topology, err = cluster.Topology(c.Context, d.Name)
		}
		if err == nil && c.IsSet("archive") {
			s.archive, err = pitr.OpenArchive(c.Context, o)
		}
		if err != nil {
			return all, err
		}
		s.Archive = s.archive.Noted()
		all = append(all, s)
	}
	for i := 0; i < len(all) && !c.Bool("stale"); i++ {
		var err error
		if all[i].AtLeast, err = dump.Applied(c.Context, nodes, all[i].Namespace); err != nil {
			return all, adviseStale(c, err)
		}
	}
	return all, nil
}

// adviseStale adds the remedy to the error of a question to the leaders.
func adviseStale(c *cli.Context, err error) error {
	f := failure.Of(err)
	if !c.Bool("stale") {
		f.Action = "--stale backs up what the remaining replicas have, without asking the leaders"
	}
	return f
}

func (all sources) close() {
	for _, s := range all {
		s.archive.Close()
	}
}

// further returns the databases besides the first. It is never nil.
func (all sources) further() []dump.Database {
	further := []dump.Database{}
	for _, s := range all[1:] {
		further = append(further, s.Database)
	}
	return further
}

// continues returns an error unless the archives continue the backups of all databases.
func (all sources) continues(ctx context.Context, made []backupdir.Database) error {
	for _, b := range made {
		for _, s := range all {
			if s.Namespace != b.Manifest.Namespace {
				continue
			}
			if err := s.archive.Continues(ctx, b.Manifest); err != nil && b.Number > 0 {
				return fmt.Errorf("database %d: %w", b.Number, err)
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// needBackup reports whether no earlier backup leads to the end of some archive.
func (all sources) needBackup() bool {
	return slices.ContainsFunc(all, func(s source) bool { return s.archive.NeedsBackup() })
}

// endGaps ends the archives' gaps, because every moment from this backup on can be restored.
func (all sources) endGaps(ctx context.Context, say func(string)) {
	for _, s := range all {
		if err := s.archive.EndGaps(ctx); err != nil {
			say("warning: the archive's changefeed didn't restart, so it may still report an earlier gap, " +
				"and a restore may need its older records of libraries: " + term.Plain(err.Error()))
		}
	}
}
