package pitr

import (
	"slices"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// Set has the manifests of one backup: that of database 0, and then those that it names.
type Set []*backupfmt.Manifest

// SetOf returns the manifests of a backup's databases.
func SetOf(all []backupdir.Database) (s Set) {
	for _, d := range all {
		s = append(s, d.Manifest)
	}
	return s
}

// Empty returns the backup of a database that didn't exist yet when home was made. A database has
// the partitions of its namespace.
func Empty(home *backupfmt.Manifest, number int) *backupfmt.Manifest {
	m := &backupfmt.Manifest{
		Cluster: home.Cluster, Namespace: database.Name(home.Namespace, number), Hash: home.Hash,
		Partitions: home.Partitions, Table: home.Table, Types: home.Types, Date: home.Date,
		Started: home.Started, Finished: home.Finished,
	}
	for _, c := range home.Cuts {
		m.Cuts = append(m.Cuts, backupfmt.Cut{Partition: c.Partition, Clock: home.Started.UnixNano()})
	}
	if a := home.Archive; a != nil {
		m.Archive = &backupfmt.Archive{URI: a.URI, Changefeed: database.Name(a.Changefeed, number)}
	}
	return m
}

// lacks reports whether a namespace had no database of a number when its backup began.
func lacks(m *backupfmt.Manifest, number int) bool {
	return m.Databases != nil &&
		!slices.ContainsFunc(m.Databases, func(d backupfmt.Database) bool { return d.Number == number })
}

// follows reports whether m is a later backup of the same namespace as home.
func follows(m, home *backupfmt.Manifest) bool {
	return m.Cluster == home.Cluster && m.Namespace == home.Namespace && m.Started.After(home.Started)
}

// withLater adds an Empty backup to each set for the databases that only later sets have.
func withLater(sets []Set) []Set {
	all := make([]Set, len(sets))
	for i, s := range sets {
		all[i] = slices.Clone(s)
		for _, later := range sets {
			for j, d := range later[0].Databases {
				has := func(m *backupfmt.Manifest) bool { return m.Namespace == later[j+1].Namespace }
				if follows(later[0], s[0]) && lacks(s[0], d.Number) && !slices.ContainsFunc(all[i], has) {
					all[i] = append(all[i], Empty(s[0], d.Number))
					all[i][len(all[i])-1].Archive = later[j+1].Archive
				}
			}
		}
	}
	return all
}

// unusedUntil returns when the last backup began that didn't find a database, given by its
// namespace. It is zero if there is none.
func unusedUntil(sets []Set, namespace string) (until time.Time) {
	for _, s := range sets {
		for number := 1; number < database.Count; number++ {
			if database.Name(s[0].Namespace, number) == namespace && lacks(s[0], number) {
				until = s[0].Started
			}
		}
	}
	return until
}

// Later returns the numbers of the databases that a backup lacks, although they may have had keys
// at the moment. The archive, later backups in the folder, and exists tell which databases there are.
// A backup that began after the moment and lacks a database shows that it was still unused.
func Later(
	home *backupdir.Backup, archive *backupfmt.Archive, to Moment, exists func(number int) bool,
) (numbers []int, err error) {
	m := *home.Manifest
	m.Archive = archive
	listed, err := backupdir.List(home.Dir)
	if err != nil {
		return nil, err
	}
	listed = slices.DeleteFunc(listed, func(l backupdir.Listed) bool {
		return l.Err != nil || l.Manifest.Databases == nil || !follows(l.Manifest, &m)
	})
	for number := 1; number < database.Count; number++ {
		found, unused := exists(number), false
		for _, l := range listed {
			found = found || !lacks(l.Manifest, number)
			unused = unused || lacks(l.Manifest, number) && !to.Time.IsZero() && l.Manifest.Started.After(to.Time)
		}
		if unused || m.Databases != nil && !lacks(&m, number) {
			continue
		}
		if !found {
			if found, err = archived(Empty(&m, number)); err != nil {
				return nil, err
			}
		}
		if found {
			numbers = append(numbers, number)
		}
	}
	return numbers, nil
}

// archived reports whether a backup's archive has one of its first two partitions, so that the loss of
// one doesn't hide the database. An archive that ended before the backup doesn't count: its database was deleted.
func archived(m *backupfmt.Manifest) (bool, error) {
	until, err := endOf(m, m.Archive, 0)
	if missing(err) && m.Partitions > 1 {
		until, err = endOf(m, m.Archive, 1)
	}
	if missing(err) {
		return false, nil
	}
	return until.IsZero() || until.After(m.Started), err
}
