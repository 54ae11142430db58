package dump

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/client"
)

// chooseEdition sets the edition in the names of the backup's files. A namespace has one backup a day.
// But after a failover or a rebuild, the day's backup is of another cluster or history, and the archive
// of this one needs a backup to begin with. That is the day's next edition. Again asks for one.
func (o *Options) chooseEdition(ctx context.Context, cluster string) error {
	if o.home != nil || o.edition != 0 {
		return nil
	}
	all, err := backupdir.List(o.Dir)
	if err != nil {
		return err
	}
	var last *backupfmt.Manifest
	o.edition = 1
	for _, l := range all {
		if m := l.Manifest; m != nil && m.Namespace == o.Namespace {
			if day, n := backupfmt.SplitDate(m.Date); day == o.Now().Format(time.DateOnly) && n >= o.edition {
				last, o.edition = m, n
			}
		}
	}
	if last == nil {
		return nil
	}
	other := o.Again || last.Cluster != cluster
	if !other && o.AtLeast != nil { // otherwise there may be no leaders to ask
		other, err = o.rebuiltSince(ctx, last)
	}
	if other {
		o.edition++
	}
	return err
}

// rebuiltSince reports whether a partition has another history than in a backup.
func (o *Options) rebuiltSince(ctx context.Context, m *backupfmt.Manifest) (bool, error) {
	cluster := client.Dial(o.Nodes)
	defer cluster.Close()
	places, err := cluster.Places(ctx, o.Namespace)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(m.Cuts, func(c backupfmt.Cut) bool {
		return int(c.Partition) >= len(places) || c.History != 0 && uint64(c.History) != places[c.Partition].History
	}), nil
}
