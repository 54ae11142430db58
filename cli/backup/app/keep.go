package app

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/duration"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/internal/term"
)

// listed returns the complete backups in a folder, or the one whose manifest the path names.
func listed(path string) (dir string, all []backupdir.Listed, err error) {
	isFolder, err := backupdir.IsFolder(path)
	if err != nil {
		return "", nil, err
	}
	if isFolder {
		all, err = backupdir.List(path)
		return path, all, err
	}
	dir, name := backupdir.Split(path)
	all, err = backupdir.List(dir)
	return dir, slices.DeleteFunc(all, func(l backupdir.Listed) bool { return l.Name != name }), err
}

// databases opens the backups of all databases that a listed one has.
func databases(dir string, l *backupdir.Listed) ([]backupdir.Database, error) {
	if l.Err != nil {
		return nil, l.Err
	}
	b, err := backupdir.Open(s3.Join(dir, l.Name))
	if err != nil {
		return nil, err
	}
	return b.Databases()
}

// intact reads all files of a backup, and returns its manifests if none is damaged.
func intact(c *cli.Context, dir string, l *backupdir.Listed) (pitr.Set, error) {
	all, err := databases(dir, l)
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		for i := range b.Files {
			if _, err := b.Check(&b.Files[i], func(int64) {}); err != nil {
				return nil, err
			}
			if err := c.Context.Err(); err != nil {
				return nil, err
			}
		}
	}
	return pitr.SetOf(all), nil
}

func pruneCommand() *cli.Command {
	return &cli.Command{
		Name:      "prune",
		Usage:     "remove old backups from a directory",
		UsageText: "backup prune DIRECTORY --keep 7d [--dry-run]",
		Description: `Point-in-time recovery stays possible for the period in --keep: the last backup before that
period stays, and so do the archived changes since that backup. Older backups and the older parts of their archives
are removed. Backups of different namespaces, tables and types are pruned separately. Don't share an archive between
backups in several directories. The backup of an unfinished restore stays, with its archive.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "keep", Usage: "keep what point-in-time recovery needs for this `PERIOD`: 7d, 36h"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only print what would be removed"},
		},
		Action: prune,
	}
}

func prune(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("prune: name one directory"))
	}
	keep, err := duration.Parse(c.String("keep"))
	if err != nil || keep <= 0 {
		return failure.Misuse(fmt.Errorf("--keep: want a time as 7d or 36h, not %q", c.String("keep")))
	}
	dir, since, dry := c.Args().First(), time.Now().Add(-keep), c.Bool("dry-run")
	if isFolder, err := backupdir.IsFolder(dir); err != nil {
		return err
	} else if !isFolder {
		return failure.Misuse(fmt.Errorf("prune: %s is no directory", dir))
	}
	old, err := backupdir.Old(dir, since)
	if err != nil {
		return err
	}
	if old, since, err = spareHeld(c, dir, old, since); err != nil {
		return err
	}
	if !dry && len(old) > 0 {
		unlock, err := backupdir.Lock(dir)
		if err != nil {
			return err
		}
		defer unlock()
	}
	did := "removed"
	if dry {
		did = "would remove"
	}
	for i := range old {
		if !dry {
			if err := backupdir.Remove(dir, &old[i]); err != nil {
				return err
			}
		}
		if _, err := fmt.Fprintln(c.App.Writer, did, old[i].Name); err != nil {
			return err
		}
	}
	return trim(c, dir, old, since, did)
}

// spareHeld takes the backups that unfinished restores need out of old. It moves since back, so that their
// archives stay too.
func spareHeld(c *cli.Context, dir string, old []backupdir.Listed, since time.Time,
) ([]backupdir.Listed, time.Time, error) {
	all, err := backupdir.List(dir)
	if err != nil {
		return nil, since, err
	}
	held, err := backupdir.Held(dir, all)
	for _, l := range all {
		h, ok := held[l.Name]
		if !ok {
			continue
		}
		program.Warn(c.App, term.Plain(fmt.Sprintf("%s and its archive stay for an unfinished restore into %s of "+
			"cluster %s. If that restore won't be resumed, remove %s", l.Name, h.Namespace, h.Cluster, h.Path)))
		old = slices.DeleteFunc(old, func(o backupdir.Listed) bool { return o.Name == l.Name })
		if l.Manifest.Finished.Before(since) {
			since = l.Manifest.Finished
		}
	}
	return old, since, err
}

// trim removes what archives have from before the remaining backups.
func trim(c *cli.Context, dir string, old []backupdir.Listed, since time.Time, did string) error {
	all, err := backupdir.List(dir)
	if err != nil {
		return err
	}
	var left []pitr.Set
	for i := range all {
		if slices.ContainsFunc(old, func(o backupdir.Listed) bool { return o.Name == all[i].Name }) {
			continue
		}
		set, err := databases(dir, &all[i])
		if err != nil {
			_, err := fmt.Fprintf(c.App.ErrWriter, "archives stay as they are, because a backup that may need them is damaged: %v\n", err)
			return err
		}
		left = append(left, pitr.SetOf(set))
	}
	lines, err := pitr.Trim(left, since, c.Bool("dry-run"))
	for _, line := range lines {
		if _, err := fmt.Fprintln(c.App.Writer, did, line); err != nil {
			return err
		}
	}
	return err
}
