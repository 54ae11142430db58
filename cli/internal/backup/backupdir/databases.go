package backupdir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/failure"
)

// DatabasesFolder is the folder beside a manifest that has the backups of the namespace's further
// databases. So they never collide with a backup that names one database, such as default_db1.
const DatabasesFolder = "databases"

// Database is the backup of one database of a namespace.
type Database struct {
	Number int
	*Backup
}

// Databases returns the backup itself as number 0, and then those of the namespace's further
// databases. A missing one is an error. A single ZANKV file has no further databases.
func (b *Backup) Databases() ([]Database, error) {
	all := []Database{{0, b}}
	for _, d := range b.Further() {
		one, err := b.OpenDatabase(d)
		if err != nil {
			return nil, err
		}
		all = append(all, Database{d.Number, one})
	}
	return all, nil
}

// Further returns the manifest's entries for databases besides 0.
func (b *Backup) Further() []backupfmt.Database {
	if b.Manifest == nil || b.single {
		return nil
	}
	return b.Manifest.Databases
}

// OpenDatabase opens the backup that an entry of Further names.
func (b *Backup) OpenDatabase(d backupfmt.Database) (*Backup, error) {
	dir := s3.Join(b.Dir, DatabasesFolder)
	one, err := openManifest(dir, d.Manifest)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, failure.New(failure.Invalid, "copy the directory "+DatabasesFolder+" with the backup",
			"the backup lacks database %d: %s is missing%w", d.Number, s3.Join(dir, d.Manifest), errLacking)
	case err != nil:
		return nil, err
	case !one.Manifest.Started.Equal(d.Started):
		return nil, failure.New(failure.Invalid, "", "the backup lacks database %d: %s belongs to another backup%w",
			d.Number, s3.Join(dir, d.Manifest), errLacking)
	}
	return one, nil
}

// errLacking marks the errors for a database whose backup isn't there.
var errLacking = errors.New("")

// checkDatabases returns an error if a manifest's list of databases is impossible.
func checkDatabases(m *backupfmt.Manifest, path string) error {
	last := 0
	for _, d := range m.Databases {
		if d.Number <= last || d.Number >= database.Count || filepath.Base(d.Manifest) != d.Manifest {
			return failure.New(failure.Invalid, "", "%s is damaged: it names %q as database %d",
				path, d.Manifest, d.Number)
		}
		last = d.Number
	}
	return nil
}

// removeDatabases removes what is left of a backup's further databases.
func removeDatabases(dir string, m *backupfmt.Manifest) error {
	home := &Backup{Dir: dir, Manifest: m}
	for _, d := range m.Databases {
		one, err := home.OpenDatabase(d)
		if errors.Is(err, errLacking) {
			continue
		}
		if err == nil {
			err = Remove(one.Dir, &Listed{Name: d.Manifest, Manifest: one.Manifest})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
