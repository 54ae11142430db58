package backupdir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/s3"
	"github.com/zankv/zankv/cli/internal/failure"
)

// Upload brings backups into a bucket. They are first made in Dir, a local folder, and leave it when
// the bucket has them. So a run that was killed continues, before and after that. The manifest goes
// last.
type Upload struct {
	Dir  string
	to   string
	lock *bucketLock
}

// OpenUpload locks a location in a bucket, given by its URI. If the bucket, the credentials or a
// permission is wrong, that shows here. The caller closes the Upload.
func OpenUpload(ctx context.Context, uri string) (*Upload, error) {
	l, err := lockBucket(ctx, uri)
	if err != nil {
		return nil, err
	}
	u := &Upload{Dir: filepath.Join(l.work, "backups"), to: uri, lock: l}
	if err := durable.MkdirAll(u.Dir); err != nil {
		u.Close()
		return nil, err
	}
	return u, nil
}

// RemoveParts removes what interrupted uploads of backups have left in the bucket. Nothing lists such
// parts, but they cost as much as complete objects.
func (u *Upload) RemoveParts(ctx context.Context) (uploads int, err error) {
	dated := func(name string) bool {
		_, rest, _ := strings.Cut(name, ":")
		date, _, _ := strings.Cut(rest, ":")
		return dayOf(date) != ""
	}
	below, err := bucket(s3.Join(u.to, DatabasesFolder))
	if err != nil {
		return 0, err
	}
	if uploads, err = u.lock.bucket.RemoveParts(ctx, dated); err != nil {
		return uploads, err
	}
	further, err := below.RemoveParts(ctx, dated)
	return uploads + further, err
}

func dayOf(date string) string {
	day, _ := backupfmt.SplitDate(date)
	return day
}

// Close ends the lock.
func (u *Upload) Close() { u.lock.unlock() }

// Vacant returns an error if the bucket has a complete backup with files of the same names as those
// of a planned one, or of a later day.
func (u *Upload) Vacant(m *backupfmt.Manifest) error {
	all, err := List(u.to)
	if err != nil {
		return err
	}
	for i := range all {
		if o := all[i].Manifest; o != nil && dayOf(o.Date) > dayOf(m.Date) {
			return failure.New(failure.Refused, "set the clock, or use another prefix", "this machine's clock says %s, but %s already has %s", m.Date, u.to, all[i].Name)
		}
	}
	return u.vacant(m, all)
}

// vacant returns an error if a backup has the same day and namespace as m, and a type and a table in
// common with it.
func (u *Upload) vacant(m *backupfmt.Manifest, all []Listed) error {
	for i := range all {
		o := all[i].Manifest
		if o == nil || o.Date != m.Date || o.Namespace != m.Namespace || o.Table != nil && m.Table != nil && *o.Table != *m.Table {
			continue
		}
		if slices.ContainsFunc(m.Types, func(t string) bool { return slices.Contains(o.Types, t) }) {
			return failure.New(failure.Exists, "--again takes a further one", "there is a backup of %s already: %s", m.Date, s3.Join(u.to, all[i].Name))
		}
	}
	return nil
}

// Complete uploads a complete backup and removes it from Dir. It returns the URI of the manifest.
func (u *Upload) Complete(ctx context.Context, name string) (manifest string, err error) {
	m, err := readManifest(u.Dir, name)
	if err != nil {
		return "", err
	}
	there, err := List(u.to)
	if err == nil {
		err = errors.Join(u.lock.check(ctx), u.vacant(m, there))
	}
	if err != nil {
		return "", err
	}
	if err := u.databases(ctx, m); err != nil {
		return "", err
	}
	if err := uploadFiles(ctx, u.lock.bucket, u.Dir, m); err != nil {
		return "", err
	}
	data, err := os.ReadFile(filepath.Join(u.Dir, name))
	if err != nil {
		return "", err
	}
	if err := u.lock.check(ctx); err != nil {
		return "", err
	}
	manifest = s3.Join(u.to, name)
	if err := u.lock.bucket.Create(ctx, name, data); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return "", failure.New(failure.Exists, "--again takes a further one", "there is a backup of %s already: %s", m.Date, manifest)
		}
		return "", err
	}
	return manifest, Remove(u.Dir, &Listed{Name: name, Manifest: m})
}

// uploadFiles uploads the files that a manifest names.
func uploadFiles(ctx context.Context, to *s3.Bucket, dir string, m *backupfmt.Manifest) error {
	for i := range m.Files {
		f := &m.Files[i]
		for _, part := range [][2]string{{f.Name, f.SHA256}, {f.Facts.Name, f.Facts.SHA256}} {
			if err := to.Upload(ctx, part[0], filepath.Join(dir, part[0]), part[1]); err != nil {
				return fmt.Errorf("upload %s: %w", part[0], err)
			}
		}
	}
	return nil
}

// databases uploads the backups of the further databases. They count only once the manifest of
// database 0 names them, so they replace what an interrupted upload has left.
func (u *Upload) databases(ctx context.Context, m *backupfmt.Manifest) error {
	home := &Backup{Dir: u.Dir, Manifest: m}
	for _, d := range m.Databases {
		one, err := home.OpenDatabase(d)
		if err != nil {
			return err
		}
		to, err := bucket(s3.Join(u.to, DatabasesFolder))
		if err != nil {
			return err
		}
		if err := uploadFiles(ctx, to, one.Dir, one.Manifest); err != nil {
			return err
		}
		data, err := os.ReadFile(filepath.Join(one.Dir, d.Manifest))
		if err != nil {
			return err
		}
		if err := to.Put(ctx, d.Manifest, bytes.NewReader(data), int64(len(data))); err != nil {
			return fmt.Errorf("upload %s: %w", d.Manifest, err)
		}
	}
	return nil
}
