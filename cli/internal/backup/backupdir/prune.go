package backupdir

import (
	"errors"
	"strings"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
)

// Listed is a complete backup in a folder.
type Listed struct {
	Name string // of the manifest
	// Manifest is nil if it can't be read, and Err says why.
	Manifest *backupfmt.Manifest
	Err      error
}

// List returns the complete backups in a folder, sorted by name.
func List(dir string) ([]Listed, error) {
	manifests, err := names(dir, manifestEnd)
	if err != nil {
		return nil, err
	}
	all := make([]Listed, len(manifests))
	for i, name := range manifests {
		all[i].Name = name
		all[i].Manifest, all[i].Err = readManifest(dir, name)
	}
	return all, nil
}

// series names the backups that replace each other: those of the same types, namespace and table.
func (l *Listed) series() string {
	first, rest, _ := strings.Cut(l.Name, ":")
	_, rest, _ = strings.Cut(rest, ":")
	return first + ":" + rest
}

// Old returns the backups in a folder that nobody needs to restore a moment since a time. So the
// latest backup before that time isn't among them: an archive brings it to every moment until the
// next one. Each series counts by itself. Backups with a damaged manifest stay, too.
func Old(dir string, since time.Time) ([]Listed, error) {
	all, err := List(dir)
	if err != nil {
		return nil, err
	}
	bases := map[string]time.Time{}
	for i := range all {
		if m := all[i].Manifest; m != nil && m.Finished.Before(since) && m.Finished.After(bases[all[i].series()]) {
			bases[all[i].series()] = m.Finished
		}
	}
	var old []Listed
	for i := range all {
		if m := all[i].Manifest; m != nil && m.Finished.Before(bases[all[i].series()]) {
			old = append(old, all[i])
		}
	}
	return old, nil
}

// Remove removes a backup with its databases. The manifest goes last, so a removal that breaks off
// can be repeated.
func Remove(dir string, b *Listed) error {
	if err := removeDatabases(dir, b.Manifest); err != nil {
		return err
	}
	remove := func(name string) error { return removeFile(dir, name) }
	for i := range b.Manifest.Files {
		f := &b.Manifest.Files[i]
		if err := errors.Join(remove(f.Name), remove(f.Facts.Name)); err != nil {
			return err
		}
	}
	if err := remove(RDBName(b.Name)); err != nil {
		return err
	}
	if err := Sync(dir); err != nil {
		return err
	}
	return remove(b.Name)
}

// RemoveRDB removes the RDB file beside a manifest, if there is one.
func RemoveRDB(manifest string) error { return removeFile(Split(RDBName(manifest))) }

// RDBName returns the name of the RDB file that a backup may have, given that of its manifest.
func RDBName(manifest string) string {
	if s3.Is(manifest) {
		dir, name := Split(manifest)
		return s3.Join(dir, RDBName(name))
	}
	return strings.TrimSuffix(manifest, manifestEnd) + ".rdb"
}
