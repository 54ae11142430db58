package dump

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
)

// Database is a further database of the namespace. AtLeast and Archive are as in Options.
type Database struct {
	Number    int
	Namespace string
	Topology  *replaypb.TopologyResponse
	AtLeast   []event.Position
	Archive   *backupfmt.Archive
}

// today returns the date in the names of a backup that begins at a time. All databases have the
// date of database 0, even if midnight comes between them.
func (o *Options) today(now time.Time) string {
	if o.home != nil {
		return o.home.state.Date
	}
	return backupfmt.JoinDate(now.Format(time.DateOnly), o.edition)
}

// of returns the options for a database's backup in a folder.
func (o *Options) of(d *Database, dir string) Options {
	own := *o
	own.Namespace, own.AtLeast, own.Archive, own.Databases = d.Namespace, d.AtLeast, d.Archive, nil
	own.Settings = nil
	own.Dir = filepath.Join(dir, backupdir.DatabasesFolder)
	return own
}

// readDatabases makes a backup of each further database within the work folder, unless an
// interrupted run has completed it. They leave the work folder with the files of database 0.
func readDatabases(ctx context.Context, o *Options, w *work, progress *Progress) error {
	w.state.Databases, w.state.Further = nil, nil
	if o.Databases != nil {
		w.state.Databases = []backupfmt.Database{}
	}
	for i := range o.Databases {
		d := &o.Databases[i]
		own := o.of(d, w.dir)
		own.home = w
		name := newWork(&own, w.state.Date).name
		m, err := readDatabase(ctx, own, d, name, progress)
		if err != nil {
			return fmt.Errorf("database %d: %w", d.Number, err)
		}
		w.state.Databases = append(w.state.Databases,
			backupfmt.Database{Number: d.Number, Manifest: name, Started: m.Started})
		for _, f := range m.Files {
			w.state.Further = append(w.state.Further, f.Name, f.Facts.Name)
		}
		w.state.Further = append(w.state.Further, name)
	}
	return nil
}

func readDatabase(
	ctx context.Context, o Options, d *Database, manifest string, progress *Progress,
) (*backupfmt.Manifest, error) {
	b, err := backupdir.Open(filepath.Join(o.Dir, manifest))
	if errors.Is(err, fs.ErrNotExist) {
		_, m, err := Run(ctx, o, d.Topology, progress)
		return m, err
	}
	if err != nil {
		return nil, err
	}
	o.Say(fmt.Sprintf("database %d is complete since %s", d.Number, b.Manifest.Finished.Format(time.RFC3339)))
	return b.Manifest, nil
}

// moveDatabases moves the backups of the further databases out of the work folder.
func (w *work) moveDatabases() error {
	if len(w.state.Further) == 0 {
		return nil
	}
	to := filepath.Join(w.target, backupdir.DatabasesFolder)
	if err := private.MkdirAll(to); err != nil {
		return err
	}
	return move(filepath.Join(w.dir, backupdir.DatabasesFolder), to, w.state.Further)
}
