package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// restoresWithin bounds the question for unfinished restores.
const restoresWithin = 15 * time.Second

// unfinished describes a restore or a full sync that has written only some of its keys.
type unfinished struct{ what, remedy string }

// findUnfinished returns the oldest unfinished restore, or else a full sync that passes a test, or nil.
func findUnfinished(c *cli.Context, nodes []string, top *replaypb.TopologyResponse, tears func(client.FullSync) bool,
) (*unfinished, error) {
	cluster := client.Dial(nodes)
	defer cluster.Close()
	home := clusterclient.DatabaseOf(top, c.String("namespace")).Home
	if restore, err := unfinishedRestore(c.Context, cluster, home); restore != nil || err != nil {
		return restore, err
	}
	read := cluster.FullSyncs
	if c.Bool("stale") {
		read = cluster.StaleFullSyncs
	}
	syncs, err := read(c.Context, c.String("namespace"))
	if err != nil {
		return nil, adviseStale(c, err)
	}
	if syncs = syncs.Where(tears); len(syncs) == 0 {
		return nil, nil
	}
	s := syncs[0]
	began := fmt.Sprintf("a full sync from %s into %s began at %s", s.Cluster, s.Name(), term.Time(s.Began))
	if s.Ended != 0 {
		return &unfinished{began + " and ended during the backup", "take another one with --again"}, nil
	}
	return &unfinished{began + " and hasn't finished", fmt.Sprintf("wait for the sync. If %s is lost, zankv-repair "+
		"fullsync --nodes %s --namespace %s shows how to take back or accept its keys", s.Cluster, cluster, home)}, nil
}

func unfinishedRestore(ctx context.Context, cluster *client.Cluster, home string) (*unfinished, error) {
	ctx, cancel := context.WithTimeout(ctx, restoresWithin)
	defer cancel()
	all, _, err := cluster.Restores(home).List(ctx)
	if errors.Is(err, client.ErrNoRecords) {
		return nil, nil
	}
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return &unfinished{
		fmt.Sprintf("a restore into %s began at %s and hasn't finished", home, all.Began().Format(time.RFC3339)),
		"wait for the restore, or repeat its command; restore --abandon accepts the keys as they are",
	}, nil
}

// checkDisplaces returns an error if the backup of a half-filled namespace would become the directory's latest,
// in place of a good one.
func checkDisplaces(c *cli.Context, nodes []string, top *replaypb.TopologyResponse) error {
	u, err := findUnfinished(c, nodes, top, client.FullSync.Torn)
	if u == nil {
		return err
	}
	others, err := backupdir.List(c.String("data-dir"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, l := range others {
		if l.Manifest == nil || l.Manifest.Namespace == c.String("namespace") {
			return failure.New(failure.Refused, u.remedy+". To save them first, use an empty directory",
				"%s, so no backup was taken: it would displace those in %s", u.what, c.String("data-dir"))
		}
	}
	return nil
}

// checkWhole returns an error if a backup that was just taken may lack the keys of a restore or a full sync.
func checkWhole(c *cli.Context, nodes []string, top *replaypb.TopologyResponse, made []backupdir.Database) error {
	u, err := findUnfinished(c, nodes, top, func(s client.FullSync) bool {
		return slices.ContainsFunc(made, func(b backupdir.Database) bool { return readDuring(b.Manifest, s) })
	})
	if u == nil {
		return err
	}
	return failure.New(failure.Error, u.remedy, "the backup was taken, but may lack keys: %s", u.what)
}

// readDuring reports whether a backup has read a partition during a full sync. That may have ended since.
func readDuring(m *backupfmt.Manifest, s client.FullSync) bool {
	return s.Changed && m.Namespace == s.Database.Name && slices.ContainsFunc(m.Cuts, func(c backupfmt.Cut) bool {
		return c.Partition == s.Partition && c.Position.Index > s.After.GetIndex() && (s.Ended == 0 || c.Clock < s.Ended)
	})
}
