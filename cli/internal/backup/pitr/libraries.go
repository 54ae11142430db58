package pitr

import (
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/failure"
)

// libraries gives the new manifest the libraries of functions and the indexes of the moment. A backup
// of some tables, types or keys has none.
func (r *run) libraries(ctx context.Context, next *backupfmt.Manifest) error {
	if r.Only.some() || !followsLibraries(r.Base.Manifest, r.Archive) {
		return nil
	}
	at, err := librariesAt(ctx, r.Base.Manifest, r.Archive, &r.To)
	next.Libraries, next.Indexes = at.Codes, at.Indexes
	r.result.LibrariesUnknown, r.result.LibrariesUsed = at.Unknown, at.Used
	if r.result.Reached.Libraries, _ = r.To.ofLibraries(); r.To.Latest() {
		r.result.Reached.Libraries = at.KnownUntil
	}
	return err
}

// followsLibraries reports whether a restore of a backup needs the libraries in an archive, which may be nil.
func followsLibraries(base *backupfmt.Manifest, at *backupfmt.Archive) bool {
	return at != nil && HasLibraries(base) && slices.ContainsFunc(base.Cuts, isFirst)
}

// ofLibraries returns the moment as archive.Reader.LibrariesAt takes it.
func (m *Moment) ofLibraries() (time int64, position event.Position) {
	switch {
	case m.Libraries != 0:
		return m.Libraries, position
	case !m.Time.IsZero():
		return m.Time.UnixNano(), position
	}
	return 0, m.Positions[0]
}

func isFirst(c backupfmt.Cut) bool { return c.Partition == 0 }

// librariesAt brings the libraries of a backup that followsLibraries to a moment. Used is as
// Result.LibrariesUsed.
func librariesAt(ctx context.Context, base *backupfmt.Manifest, at *backupfmt.Archive, to *Moment,
) (archive.Libraries, error) {
	in, err := Read(at, base.Cluster, base.Namespace, 0)
	if err != nil {
		return archive.Libraries{}, err
	}
	time, position := to.ofLibraries()
	codes, first := slices.Concat(base.Libraries, base.Indexes), base.Cuts[slices.IndexFunc(base.Cuts, isFirst)]
	all, err := in.LibrariesAt(ctx, codes, first.Clock, time, position)
	all.Used = all.Used || len(codes) > 0 && base.Databases != nil
	return all, err
}

// reachLibraries lowers the time that a backup has reached to the last one whose libraries are known, if
// restore fails for later ones. If restore only warns, it returns that warning.
func reachLibraries(ctx context.Context, m *backupfmt.Manifest, reached map[*backupfmt.Manifest]time.Time,
) (warning string, err error) {
	if !followsLibraries(m, m.Archive) {
		return "", nil
	}
	all, err := librariesAt(ctx, m, m.Archive, &Moment{})
	switch {
	case err != nil:
	case all.Unknown == "":
		return "", nil
	case !all.Used:
		return UnknownLibraries + all.Unknown, nil
	default:
		err = failure.New(failure.Error, "take a new backup, with --again", "%s: %s%s", m.Namespace, UnknownLibraries, all.Unknown)
	}
	if known := time.Unix(0, all.KnownUntil); known.Before(reached[m]) {
		reached[m] = known
	}
	return "", err
}

// UnknownLibraries begins the message for Result.LibrariesUnknown.
const UnknownLibraries = "changes of function libraries since the backup may be missing, " +
	"and so may those of indexes, because "

// HasLibraries reports whether a backup has all libraries of functions that its namespace had.
func HasLibraries(m *backupfmt.Manifest) bool {
	return m != nil && (len(m.Libraries)+len(m.Indexes) > 0 || m.Table == nil && len(m.Types) == len(backupfmt.Types))
}
