package pitr

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/failure"
)

// CheckLatest returns an error if the end of a backup's archive may not be the namespace's latest state,
// because another cluster has gone on after a failover or a rebuild. The other backups in the folder
// and the archives beside this one show that.
func CheckLatest(ctx context.Context, base *backupdir.Backup) error {
	listed, err := backupdir.List(base.Dir)
	if err != nil {
		return err
	}
	m := base.Manifest
	newest := map[source]backupdir.Listed{}
	for _, l := range listed {
		if o := l.Manifest; o != nil && o.Archive != nil && o.Namespace == m.Namespace && o.Whole() {
			if have := newest[sourceOf(o)].Manifest; have == nil || o.Finished.After(have.Finished) {
				newest[sourceOf(o)] = l
			}
		}
	}
	delete(newest, sourceOf(m))
	for _, l := range newest {
		later, err := outlasts(ctx, &backupdir.Backup{Dir: base.Dir, Manifest: l.Manifest}, m)
		if err != nil {
			return failure.New(failure.Refused, "", "the archive of %s may have later writes: %w", l.Name, err)
		}
		if later {
			return failure.New(failure.Refused, "", "cluster %s took writes after the archive of %s ended: they follow %s",
				l.Manifest.Cluster, m.Cluster, s3.Join(base.Dir, l.Name))
		}
	}
	return checkSuccessors(m)
}

// checkSuccessors returns an error if createSomewhere has begun another archive after a backup.
func checkSuccessors(m *backupfmt.Manifest) error {
	uri, options, _ := strings.Cut(m.Archive.URI, "?")
	uri = strings.TrimRight(uri, "/")
	if _, err := time.Parse(folderTime, path.Base(uri)); err == nil {
		uri = uri[:strings.LastIndexByte(uri, '/')]
	}
	config, err := archive.ParseURI(uri + "?" + options)
	if err != nil {
		return nil // reading the archive reports that
	}
	root, err := config.Place(archive.Names{Cluster: m.Cluster, Namespace: m.Namespace, Changefeed: m.Archive.Changefeed})
	if err != nil {
		return err
	}
	folders, err := archive.Folders(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, folder := range folders {
		_, name := backupdir.Split(folder)
		began, err := time.Parse(folderTime, name)
		if err != nil || !began.After(m.Started) {
			continue
		}
		if _, err := Read(&backupfmt.Archive{URI: folder}, m.Cluster, m.Namespace, 0); !missing(err) {
			return failure.New(failure.Refused, "", "another cluster has archived its changes in %s since %s, "+
				"but the directory has no backup of that cluster", shown(folder), began.Format(time.RFC3339))
		}
	}
	return nil
}

func missing(err error) bool { return err != nil && failure.Of(err).Code == failure.NotFound }

// outlasts reports whether the archive of another backup has a client's write from after the end of m's.
func outlasts(ctx context.Context, other *backupdir.Backup, m *backupfmt.Manifest) (bool, error) {
	end, err := lastMoment(m)
	if err != nil {
		return false, nil // reading the archive reports that
	}
	if until, err := lastMoment(other.Manifest); missing(err) || err == nil && !until.After(end) {
		return false, nil
	}
	databases, err := other.Databases()
	if err != nil {
		return false, err
	}
	later, err := Later(other, other.Manifest.Archive, Moment{}, func(int) bool { return false })
	if err != nil {
		return false, err
	}
	set := SetOf(databases)
	for _, number := range later {
		set = append(set, Empty(other.Manifest, number))
	}
	for _, d := range set {
		eras, err := erasOf(d, d.Archive)
		if err != nil {
			return false, err
		}
		for _, e := range eras {
			for i := 0; i < len(e.Cuts) && d.Archive != nil; i++ {
				if found, err := writtenAfter(ctx, e, &e.Cuts[i], end); found || err != nil {
					return found, err
				}
			}
		}
	}
	return false, nil
}

// lastMoment returns the latest time that a partition of a backup's archive has reached.
func lastMoment(m *backupfmt.Manifest) (last time.Time, err error) {
	for _, c := range m.Cuts {
		until, err := endOf(m, m.Archive, c.Partition)
		if err != nil {
			return last, err
		}
		last = slices.MaxFunc([]time.Time{last, until, c.Time}, time.Time.Compare)
	}
	return last, nil
}

// writtenAfter reports whether a partition's archive has a write of its own clients after a time.
func writtenAfter(ctx context.Context, e era, c *backupfmt.Cut, after time.Time) (bool, error) {
	r, err := e.read(e.Archive, c.Partition)
	if r == nil {
		return false, err
	}
	stream, err := After(ctx, r, c)
	if err != nil {
		return false, err
	}
	defer stream.Close()
	own := func(m event.Mutation) bool { return m.Origin == nil && !m.Expires() }
	for {
		item, err := stream.Next(ctx)
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if e := item.Event; e != nil && e.Time > after.UnixNano() && slices.ContainsFunc(e.Mutations, own) {
			return true, nil
		}
	}
}
