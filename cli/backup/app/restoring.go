package app

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/urfave/cli/v2"

	clusterclient "github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
)

// restoresWithin bounds the question for unfinished restores.
const restoresWithin = 15 * time.Second

const finishRestore = "wait for the restore, or repeat its command; restore --abandon accepts the keys as they are"

// unfinishedRestore describes the oldest unfinished restore into the namespace, or returns "".
func unfinishedRestore(c *cli.Context, nodes []string, top *replaypb.TopologyResponse) (string, error) {
	ctx, cancel := context.WithTimeout(c.Context, restoresWithin)
	defer cancel()
	cluster := client.Dial(nodes)
	defer cluster.Close()
	home := clusterclient.DatabaseOf(top, c.String("namespace")).Home
	all, _, err := cluster.Restores(home).List(ctx)
	if errors.Is(err, client.ErrNoRecords) {
		return "", nil
	}
	if err != nil || len(all) == 0 {
		return "", err
	}
	return fmt.Sprintf("a restore into %s began at %s and hasn't finished", home, all.Began().Format(time.RFC3339)), nil
}

// checkDisplaces returns an error if the backup of a half-restored namespace would become the directory's latest,
// in place of a good one.
func checkDisplaces(c *cli.Context, nodes []string, top *replaypb.TopologyResponse) error {
	restore, err := unfinishedRestore(c, nodes, top)
	if restore == "" {
		return err
	}
	others, err := backupdir.List(c.String("data-dir"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, l := range others {
		if l.Manifest == nil || l.Manifest.Namespace == c.String("namespace") {
			return failure.New(failure.Refused, finishRestore+". To save them first, use an empty directory",
				"%s, so no backup was taken: it would displace those in %s", restore, c.String("data-dir"))
		}
	}
	return nil
}

// checkWhole returns an error if a backup that was just taken may lack the keys of a restore.
func checkWhole(c *cli.Context, nodes []string, top *replaypb.TopologyResponse) error {
	restore, err := unfinishedRestore(c, nodes, top)
	if restore == "" {
		return err
	}
	return failure.New(failure.Error, finishRestore, "the backup was taken, but may lack keys: %s", restore)
}
