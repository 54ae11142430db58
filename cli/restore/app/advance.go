package app

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
)

// advance replaces each database's backup by that of a moment, with the keys in --only.
func (j *job) advance(to pitr.Moment) error {
	c := j.c
	if err := j.addLater(to); err != nil {
		return err
	}
	if to.Positions != nil && len(j.parts) > 1 {
		return failure.Misuse(errors.New("--to: each database has its own positions: name a time, or one --database"))
	}
	if err := j.reaches(to); err != nil {
		return err
	}
	files := 0
	for _, p := range j.parts {
		content := fmt.Sprintf("%q %q %q %v", c.String("archive"), c.String("only"), c.String("data"), to)
		if p.Number > 0 {
			content += fmt.Sprint(" ", p.Number)
		}
		b, err := j.atMoment(p, to, j.folder(j.home.Dir, "moment", content))
		if err != nil {
			return j.unreachable(p, err)
		}
		p.Backup, files = b, files+len(b.Files)
	}
	if files == 0 && c.IsSet("only") {
		return failure.New(failure.NotFound, "want TABLE, TABLE:PATTERN, or :PATTERN for keys without a table",
			"--only %s: there was no such key", c.String("only"))
	}
	return nil
}

// reaches returns an error unless all databases can be brought to the moment, as far as the ends of
// their archives show. If it is too late, the error names a time that is possible in all of them.
func (j *job) reaches(to pitr.Moment) (tooLate error) {
	latest := to.Time
	for _, p := range j.parts {
		archive, err := source(j.c, p.Backup)
		if err != nil || archive == nil || p.Manifest == nil {
			return err
		}
		err = to.Reaches(p.Manifest, archive)
		switch late, ok := errors.AsType[*pitr.TooLate](err); {
		case ok && late.Latest.Before(latest):
			latest, tooLate = late.Latest, p.named(err)
		case !ok && err != nil:
			return j.unreachable(p, err)
		}
	}
	return tooLate
}

// unreachable returns the error for a database that can't be brought to the moment.
func (j *job) unreachable(p *part, err error) error {
	if p.later && j.c.Context.Err() == nil {
		f := failure.Of(err)
		err = failure.New(f.Code, "take a later backup",
			"it was first used after the backup, so its archive must have all its changes: %w", err)
	}
	return j.without(p.Number, p.named(err))
}

// addLater adds the databases that were first used after the backup. They begin empty.
func (j *job) addLater(to pitr.Moment) error {
	m := j.home.Manifest
	archive, err := source(j.c, j.home)
	if err != nil || archive == nil || m == nil {
		return err
	}
	if j.namespace == "" {
		j.namespace = m.Namespace
		if err := j.lookUp(); err != nil {
			return err
		}
	}
	later, err := pitr.Later(j.home, archive, to, func(number int) bool {
		return j.top.Cluster == m.Cluster && j.exists(m.Namespace, number)
	})
	if err != nil {
		return err
	}
	for _, number := range later {
		switch {
		case !j.wants(number):
		case m.Databases == nil:
			j.say(fmt.Sprintf("warning: database %d isn't restored: the backup was made without databases", number))
		default:
			empty := &backupdir.Backup{Dir: j.home.Dir, Manifest: pitr.Empty(m, number)}
			j.parts = append(j.parts, &part{Database: backupdir.Database{Number: number, Backup: empty}, later: true})
		}
	}
	slices.SortFunc(j.parts, func(a, b *part) int { return a.Number - b.Number })
	return nil
}
