package undo

import (
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/store"
)

// listBackups returns the complete backups of the cluster's namespace, newest first; nil without Options.Backup.
// foreign is an addition to errors, if another cluster's backups are there.
func listBackups(o *Options) (all []*backupdir.Backup, foreign string, err error) {
	if o.Backup == "" {
		return nil, "", nil
	}
	folder, err := backupdir.IsFolder(o.Backup)
	if err != nil {
		return nil, "", err
	}
	dir, name := o.Backup, ""
	if !folder {
		dir, name = backupdir.Split(o.Backup)
	}
	listed, err := backupdir.List(dir)
	if err != nil {
		return nil, "", err
	}
	for _, l := range listed {
		switch m := l.Manifest; {
		case !folder && l.Name != name:
		case l.Err != nil:
			o.Say("skipping a backup: " + l.Err.Error())
		case m.Namespace != o.Live.Namespace:
		case m.Cluster != o.Live.Cluster():
			foreign = fmt.Sprintf(". The backups of cluster %s can't serve, because the log of %s doesn't continue "+
				"their archive; restore --only can read old values from them", term.Plain(m.Cluster), o.Live.Cluster())
		case m.Table == nil && len(m.Types) == len(backupfmt.Types) && len(m.Cuts) == m.Partitions:
			all = append(all, backupdir.Of(dir, m))
		}
	}
	if all == nil {
		return nil, "", failure.New(failure.NotFound, "name the directory of the backups, or a manifest (.json)",
			"%s has no backup of all tables and types of namespace %s in cluster %s%s",
			o.Backup, o.Live.Namespace, o.Live.Cluster(), foreign)
	}
	slices.SortFunc(all, func(a, b *backupdir.Backup) int { return b.Manifest.Started.Compare(a.Manifest.Started) })
	return all, foreign, nil
}

// chooseBackup returns a database's newest backup from before the window. It is empty if the database was first
// used later.
func chooseBackup(all []*backupdir.Backup, foreign string, database int, w *window, archive string,
) (b *backupdir.Backup, err error) {
	for _, home := range all {
		i := slices.IndexFunc(home.Further(), func(d backupfmt.Database) bool { return d.Number == database })
		switch {
		case database == 0:
			b = home
		case i < 0:
			b = backupdir.Of(home.Dir, pitr.Empty(home.Manifest, database))
		default:
			if b, err = home.OpenDatabase(home.Further()[i]); err != nil {
				return nil, err
			}
		}
		if !precedes(b.Manifest, w) {
			continue
		}
		if archive != "" {
			b.Manifest.Archive = &backupfmt.Archive{URI: archive}
		}
		return b, nil
	}
	return nil, failure.New(failure.Refused, "name an earlier backup or a later --from, or leave out --backup",
		"no backup is from before --from in this cluster: its oldest one ended at %s%s",
		all[len(all)-1].Manifest.Finished.UTC().Format(time.RFC3339Nano), foreign)
}

// precedes reports whether a backup has no change of the window.
func precedes(m *backupfmt.Manifest, w *window) bool {
	cut := store.Partitioning{Hash: m.Hash, Partitions: uint32(m.Partitions)}
	for _, c := range m.Cuts {
		for heir := range cut.Sharing(c.Partition, w.cut).All() {
			if s, ok := w.spans[heir]; ok && !c.Position.IsZero() && !s.from.follows(c.Position, c.Clock) {
				return false
			}
		}
	}
	return true
}
