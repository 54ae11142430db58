package backupdir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/s3"
)

// holdStart begins the names of holds. An id follows.
const holdStart = ".hold-"

// Hold is a file beside a backup that an unfinished restore needs. prune knows no cluster, so it can't ask the target.
type Hold struct {
	// Started is as in the backup's manifest.
	Started time.Time `json:"started"`
	// Cluster and Namespace are the restore's target.
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace"`
	// Path is set by Held.
	Path string `json:"-"`
}

// PutHold writes or replaces a hold. id has only letters and digits.
func PutHold(ctx context.Context, dir, id string, h Hold) error {
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return Make(ctx, s3.Join(dir, holdStart+id), func(local string) error { return Write(local, data) })
}

// RemoveHold removes a hold, if it exists.
func RemoveHold(dir, id string) error {
	if b := (Backup{Dir: dir}); !b.has(holdStart + id) { // the folder may be read-only
		return nil
	}
	return removeFile(dir, holdStart+id)
}

// Held returns a hold for each backup in a folder that has one, by the name of its manifest. The hold of a
// database keeps the whole backup.
func Held(dir string, all []Listed) (map[string]Hold, error) {
	holds, err := holdsIn(dir)
	if err != nil {
		return nil, err
	}
	further, err := holdsIn(s3.Join(dir, DatabasesFolder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	held := map[string]Hold{}
	for _, h := range append(holds, further...) {
		names := func(d backupfmt.Database) bool { return d.Started.Equal(h.Started) }
		for _, l := range all {
			if m := l.Manifest; m != nil && (m.Started.Equal(h.Started) || slices.ContainsFunc(m.Databases, names)) {
				held[l.Name] = h
			}
		}
	}
	return held, nil
}

func holdsIn(dir string) (all []Hold, err error) {
	names, err := list(dir)
	for _, name := range names {
		if id, ok := strings.CutPrefix(name, holdStart); !ok || strings.Contains(id, ".") { // or half written
			continue
		}
		h := Hold{Path: s3.Join(dir, name)}
		f, err := openSource(dir, name)
		if err == nil {
			err = errors.Join(json.NewDecoder(f).Decode(&h), f.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("%s names a backup that an unfinished restore needs: %w", h.Path, err)
		}
		all = append(all, h)
	}
	return all, err
}
