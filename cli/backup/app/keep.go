package app

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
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
backups in several directories.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "keep", Usage: "keep what point-in-time recovery needs for this `PERIOD`: 7d, 36h"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only print what would be removed"},
		},
		Action: prune,
	}
}

// age reads a duration that may be in days: 7d.
func age(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if days, ok := strings.CutSuffix(s, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("--keep: want a time as 7d or 36h, not %q", s)
	}
	return d, nil
}

func prune(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("prune: name one directory"))
	}
	keep, err := age(c.String("keep"))
	if err != nil {
		return failure.Misuse(err)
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
