package app

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

// advance replaces each database's backup by that of a moment, with the keys in --only.
func (j *job) advance(to pitr.Moment) error {
	if _, err := source(j.c, j.home); err != nil {
		return err
	}
	if j.home.Manifest == nil {
		return failure.New(failure.Invalid, "", "%s has no manifest, so its positions are unknown", j.home.Dir)
	}
	if err := j.lookUp(j.home.Manifest.Namespace); err != nil {
		return err
	}
	if err := j.attempt.identify(j.home); err != nil {
		return err
	}
	if err := j.addLater(to); err != nil {
		return err
	}
	if to.Positions != nil && len(j.parts) > 1 {
		return failure.Misuse(errors.New("--to: each database has its own positions: name a time, or one --database"))
	}
	if j.attempt.resumed == nil {
		if err := j.reaches(to); err != nil {
			return err
		}
	}
	unmatched := slices.Clone(j.only)
	for _, p := range j.parts {
		if j.attempt.resumed != nil {
			to = j.attempt.plan.Moments[p.Number]
		}
		result, err := j.atMoment(p, to)
		if err == nil {
			p.Backup, err = backupdir.Open(result.Manifest)
		}
		if err != nil {
			return j.unreachable(p, err)
		}
		unmatched = slices.DeleteFunc(unmatched, func(s pitr.Selector) bool { return result.Selected[s] })
	}
	if len(unmatched) > 0 {
		return failure.New(failure.NotFound, "want TABLE, TABLE:PATTERN, or :PATTERN for keys without a table",
			"--only %s: there was no such key", unmatched[0])
	}
	return nil
}

// reaches returns an error unless all databases can be brought to the moment, as far as the ends of
// their archives show. If it is too late, the error names a time that is possible in all of them.
func (j *job) reaches(to pitr.Moment) (tooLate error) {
	latest := to.Time
	for _, p := range j.parts {
		archive, err := source(j.c, p.Backup)
		if err != nil || archive == nil {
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
	if err != nil || archive == nil {
		return err
	}
	later := slices.DeleteFunc(slices.Collect(maps.Keys(j.attempt.plan.Moments)), func(number int) bool {
		return slices.ContainsFunc(j.parts, func(p *part) bool { return p.Number == number })
	})
	if j.attempt.resumed == nil {
		exists := func(number int) bool { return j.top.Cluster == m.Cluster && j.exists(m.Namespace, number) }
		if later, err = pitr.Later(j.home, archive, to, exists); err != nil {
			return err
		}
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

// source returns the archive that has the changes since a backup, or nil if the backup's own state
// is wanted.
func source(c *cli.Context, base *backupdir.Backup) (*backupfmt.Archive, error) {
	switch {
	case c.IsSet("archive"):
		return &backupfmt.Archive{URI: c.String("archive")}, nil
	case !hasMoment(c):
		return nil, nil
	case base.Manifest == nil || base.Manifest.Archive == nil:
		return nil, failure.Misuse(errors.New(
			"--archive is missing: the backup doesn't name the archive that continues it"))
	}
	return base.Manifest.Archive, nil
}

// atMoment makes the backup of a moment with the keys in --only. The first run notes what it has reached.
func (j *job) atMoment(p *part, to pitr.Moment) (result pitr.Result, err error) {
	a, say := j.attempt, func(line string) { j.say(p.prefix() + line) }
	o := pitr.Options{Base: p.Backup, To: to, Dir: a.momentFolder(a.id, p.Number), Only: j.only}
	if o.Archive, err = source(j.c, p.Backup); err != nil {
		return result, err
	}
	if err := j.temporary.add(o.Dir); err != nil {
		return result, err
	}
	if _, err := restore.Check(j.c.Context, p.Backup, say, j.progress); err != nil {
		return result, err
	}
	if result, err = pitr.Make(j.c.Context, o); err != nil || o.Archive == nil {
		return result, err
	}
	if say(told(&result)); result.Last.After(j.lastChange) {
		j.lastChange = result.Last
	}
	if !result.Flushed.IsZero() {
		say("warning: the changes include a FLUSHDB or a deletion by prefix. To stop before the last one, use " +
			"--before " + result.Flushed.Format(time.RFC3339Nano))
	}
	a.plan.Moments[p.Number] = result.Reached
	for _, lack := range lacksOf(&result, say) {
		if lack = p.prefix() + lack; !slices.Contains(a.plan.Lacks, lack) {
			a.plan.Lacks = append(a.plan.Lacks, lack)
		}
	}
	return result, nil
}

// lacksOf describes what an archive couldn't give.
func lacksOf(r *pitr.Result, say func(string)) (all []string) {
	for _, damage := range r.Damage {
		all = append(all, "the restore may lack the latest changes: "+damage.Error())
	}
	if r.Torn != nil {
		all = append(all, fmt.Sprintf("the restored data may be inconsistent: %s, and the archive doesn't show its "+
			"end; %s", r.Torn, r.Torn.Advice()))
	}
	switch why := r.LibrariesUnknown; {
	case why == "":
	case r.LibrariesUsed:
		all = append(all, pitr.UnknownLibraries+why)
	default: // what earlier releases have stored must stay restorable with exit code 0
		say("warning: " + pitr.UnknownLibraries + why)
	}
	return all
}

// told says how far the changes go.
func told(r *pitr.Result) string {
	line := "there was no change since the backup"
	if r.Changes > 0 {
		line = fmt.Sprintf("added %s since the backup, the last one from %s",
			term.Count(uint64(r.Changes), "change"), r.Last.Format(time.RFC3339Nano))
	}
	if r.Streams > 0 {
		line += fmt.Sprintf("; %s at that moment aren't in it, because the backup was made without streams",
			term.Count(uint64(r.Streams), "stream"))
	}
	return line
}
