package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

func verifyCommand() *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "check backups and their archives, and show which points in time can be restored",
		UsageText: "backup verify PATH",
		Description: `PATH is a directory or a manifest. The command reads all files and verifies their checksums.
For each backup, it prints when the partitions were read, and then the points in time that restore --to can recover
with the archives. The exit code is 1 if something is damaged or an archive has a gap.`,
		Action: verify,
	}
}

func verify(c *cli.Context) error {
	if c.NArg() != 1 {
		return failure.Misuse(errors.New("verify: name one directory or manifest"))
	}
	dir, all, err := listed(c.Args().First())
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return failure.New(failure.NotFound, "", "%s has no complete backup", c.Args().First())
	}
	t := term.NewTable("BACKUP", ">KEYS", ">SIZE", "FROM", "TO", "STATE")
	var whole []pitr.Set
	var unread error // of an archive
	for i := range all {
		state := "intact"
		set, err := intact(c, dir, &all[i])
		if err != nil {
			if c.Context.Err() != nil {
				return err
			}
			state = err.Error()
		} else {
			later, err := laterDatabases(dir, set[0])
			whole, unread = append(whole, slices.Concat(set, later)), cmp.Or(unread, err)
		}
		row(t, all[i].Name, all[i].Manifest, state)
		for j := 1; j < len(set); j++ {
			row(t, backupdir.DatabasesFolder+"/"+set[0].Databases[j-1].Manifest, set[j], state)
		}
	}
	if _, err := t.WriteTo(c.App.Writer); err != nil {
		return err
	}
	moments, problem := pitr.Restorable(c.Context, whole)
	problem = cmp.Or(problem, unread)
	for _, m := range moments {
		from, to := m.From.UTC().Format(time.RFC3339), m.To.UTC().Format(time.RFC3339)
		line := fmt.Sprintf("restore --to can recover any point in time from %s to %s, with %s", from, to, m.Archive)
		if m.To.Before(m.From) {
			line = fmt.Sprintf("restore --to will recover any point in time from %s on; %s has only reached %s",
				from, m.Archive, to)
		}
		if _, err := fmt.Fprintln(c.App.Writer, line); err != nil {
			return err
		}
	}
	if damaged := len(all) - len(whole); damaged > 0 {
		problem = errors.Join(failure.New(failure.Error, "", "%d of %s damaged", damaged, term.Count(len(all), "backup")), problem)
	}
	return problem
}

// laterDatabases returns an empty backup for each database that was first used after a backup.
// restore --to needs their archives, too.
func laterDatabases(dir string, m *backupfmt.Manifest) (later pitr.Set, err error) {
	if m.Archive == nil || m.Databases == nil {
		return nil, nil
	}
	home := &backupdir.Backup{Dir: dir, Manifest: m}
	numbers, err := pitr.Later(home, m.Archive, pitr.Moment{}, func(int) bool { return false })
	for _, number := range numbers {
		later = append(later, pitr.Empty(m, number))
	}
	return later, err
}

// row adds a backup to the table. m is nil if the manifest is damaged.
func row(t *term.Table, name string, m *backupfmt.Manifest, state string) {
	keys, size, from, to := term.None, term.None, term.None, term.None
	if m != nil {
		keys, size = fmt.Sprint(m.Keys()), bytesize.Text(m.Bytes())
		for _, cut := range m.Cuts {
			at := cut.Time.UTC().Format("2006-01-02T15:04:05Z")
			if from == term.None || at < from {
				from = at
			}
			if to == term.None || at > to {
				to = at
			}
		}
	}
	t.Row(name, keys, size, from, to, state)
}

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
