package contents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/convert"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Files has the stored databases of a namespace, by number.
type Files map[int]*Stored

// Close removes the indexes.
func (f Files) Close() {
	for _, s := range f {
		_ = s.Close() // they are in a temporary directory
	}
}

// OpenFiles opens the content of a backup (a folder, a manifest or a file), of the archive of a
// file:// changefeed, or of both: then the archive's changes are added to the backup. For a database
// without a backup, the archive must have all changes from the first on.
func OpenFiles(ctx context.Context, backup, changes, namespace string) (_ Files, err error) {
	var backups map[int]*backupdir.Backup
	if backup != "" {
		if backups, err = openBackups(backup, namespace); err != nil {
			return nil, err
		}
	}
	all := Files{}
	for number := range database.Count {
		name, b := database.Name(namespace, number), backups[number]
		if b == nil && changes != "" {
			b, err = nothing(changes, name)
		}
		if err == nil && b == nil && number == 0 {
			err = failure.New(failure.NotFound, "name the directory of a file:// changefeed, and check --namespace",
				"%s has no archive of namespace %s", changes, namespace)
		}
		if err == nil && b != nil {
			var s *Stored
			if s, err = openStored(ctx, b, changes, name); err == nil {
				all[number] = s
			}
		}
		if err != nil {
			all.Close()
			return nil, err
		}
	}
	return all, nil
}

// openBackups returns the backups of a namespace's databases, by number.
func openBackups(path, namespace string) (map[int]*backupdir.Backup, error) {
	home, err := backupdir.Open(path)
	if err != nil {
		return nil, err
	}
	databases, err := home.Databases()
	if err != nil {
		return nil, err
	}
	all := map[int]*backupdir.Backup{}
	for _, d := range databases {
		if d.Number > 0 && d.Manifest.Namespace == namespace { // only this database is meant
			return map[int]*backupdir.Backup{0: d.Backup}, nil
		}
		all[d.Number] = d.Backup
	}
	return all, nil
}

// openStored opens one database.
func openStored(ctx context.Context, b *backupdir.Backup, changes, namespace string) (s *Stored, err error) {
	dir, err := os.MkdirTemp("", "zankv-diff-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b, err = together(ctx, b, filepath.Join(dir, "together"))
	if err == nil && changes != "" {
		err = b.CompareChecksums() // the backup that is made of it gets new ones
	}
	var made pitr.Result
	if err == nil && changes != "" {
		made, err = pitr.Make(ctx, pitr.Options{Base: b, Archive: &backupfmt.Archive{URI: changes}, Dir: filepath.Join(dir, "made")})
		if err = cmp.Or(err, errors.Join(made.Damage...)); err == nil {
			b, err = backupdir.Open(made.Manifest)
		}
	}
	if err != nil {
		return nil, err
	}
	if s, err = OpenBackup(ctx, b, namespace, ""); err == nil && made.LibrariesUnknown != "" {
		s.libraries.Unknown = made.LibrariesUnknown
	}
	return s, err
}

// together returns a backup in which the elements of each key follow each other. Files of the original
// tool may have them in several places.
func together(ctx context.Context, b *backupdir.Backup, dir string) (*backupdir.Backup, error) {
	scattered, err := convert.IsOriginal(b)
	if err != nil || !scattered {
		return b, err
	}
	return convert.FromOriginal(ctx, b, dir, func(string) {})
}

// nothing returns the backup of an empty namespace, to which an archive can be added. It is nil if
// the archive has nothing of the namespace.
func nothing(changes, namespace string) (*backupdir.Backup, error) {
	folder, err := archive.Folder(changes, archive.Names{Namespace: namespace})
	if err != nil {
		return nil, failure.New(failure.Invalid, "", "%w", err)
	}
	all, err := archive.Partitions(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, failure.New(failure.NotFound, "", "%w", err)
	}
	m := &backupfmt.Manifest{Namespace: namespace, Hash: "crc16", Date: time.Now().UTC().Format(time.DateOnly)}
	for _, t := range backupfmt.Types {
		m.Types = append(m.Types, t.String())
	}
	for _, p := range all {
		if p.Namespace != namespace {
			continue
		}
		if m.Cluster, err = archivedCluster(changes, p); err != nil {
			return nil, err
		}
		m.Partitions = max(m.Partitions, int(p.Number)+1)
	}
	for number := range uint32(m.Partitions) { // also those whose directory is lost
		m.Cuts = append(m.Cuts, backupfmt.Cut{Partition: number})
	}
	if m.Partitions == 0 {
		return nil, nil
	}
	return &backupdir.Backup{Dir: folder, Manifest: m}, nil
}

// archivedCluster returns the cluster id in an archive's first line.
func archivedCluster(changes string, p archive.Partition) (string, error) {
	in, err := archive.Open(changes, p.Namespace, p.Number, archive.ReadOptions{})
	if err != nil {
		return "", err
	}
	lines := in.Lines()
	defer lines.Close()
	text, where, err := lines.Next()
	if err != nil {
		return "", err
	}
	var parser event.Parser
	var l event.Line
	if err := parser.Parse(text, &l); err != nil {
		return "", fmt.Errorf("%s: %w", where, err)
	}
	return l.Stamp.Cluster, nil
}

// IsFile reports whether the name of a side is that of a file or folder, and not of nodes.
func IsFile(name string) bool {
	_, err := os.Stat(name)
	return err == nil || strings.ContainsRune(name, filepath.Separator)
}
