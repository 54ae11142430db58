package unfinished

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/meta"
)

// patience is how long the nodes or etcd may be away.
const patience = time.Minute

var errTaken = failure.New(failure.Conflict, "if no other run is at work, repeat the command",
	"another run has taken over or ended this restore")

// Ledger has the unfinished restores of a namespace. It is for one goroutine.
type Ledger struct {
	Cluster client.Restores
	// Spare begins the paths of the files that take the records if the cluster doesn't. An id follows.
	Spare string
	// Say gets lines for the operator.
	Say func(line string)

	records []Record
	local   map[string]meta.Restores // the content of each file, by id
}

// Read fetches the records.
func (l *Ledger) Read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	all, _, err := l.Cluster.List(ctx) // a change that rests on a stale record is refused
	if err != nil && !errors.Is(err, client.ErrNoRecords) {
		return err
	}
	if err := l.readSpares(all); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		r := Record{ID: id, Began: time.Unix(0, all[id].Began).UTC(), run: all[id].Run}
		if json.Unmarshal([]byte(all[id].Plan), &r.Plan) != nil || r.Format != planFormat {
			r.Plan = Plan{Shown: "by another release"}
		}
		l.records = append(l.records, r)
	}
	return nil
}

// readSpares adds the records in files to those of the cluster.
func (l *Ledger) readSpares(all meta.Restores) error {
	l.local = map[string]meta.Restores{}
	dir, start := filepath.Split(l.Spare)
	entries, err := os.ReadDir(filepath.Clean(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		id, ok := strings.CutPrefix(e.Name(), start)
		if _, known := all[id]; !ok || known || filepath.Ext(id) != "" {
			continue
		}
		var one meta.Restores
		data, err := durable.ReadSealed(l.Spare + id)
		if err = cmp.Or(err, json.Unmarshal(data, &one)); err != nil {
			return fmt.Errorf("the record of an unfinished restore: %w", err)
		}
		l.local[id], all[id] = one, one[id]
	}
	return nil
}

// Records returns the restores that Read has found.
func (l *Ledger) Records() []Record { return l.records }

// Abandon removes a record. The keys stay as they are.
func (l *Ledger) Abandon(ctx context.Context, r *Record) error {
	return l.change(ctx, meta.RestoreChange{ID: r.ID, After: r.run})
}

// change changes a record where it is. A new one goes to a file if the cluster doesn't take it.
func (l *Ledger) change(ctx context.Context, c meta.RestoreChange) error {
	if l.local[c.ID] != nil {
		return l.changeSpare(c)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := l.Cluster.Change(ctx, c)
	switch {
	case errors.Is(err, meta.ErrStale):
		return errTaken
	case !errors.Is(err, client.ErrNoRecords):
		return err
	case c.After != "":
		return failure.New(failure.Refused, "", "the cluster's record of the restore can't be changed: %w", err)
	}
	l.Say(fmt.Sprintf("warning: the cluster won't know of this restore, because %v. If it is interrupted, "+
		"take no backup, and resume it on this machine", err))
	return l.changeSpare(c)
}

func (l *Ledger) changeSpare(c meta.RestoreChange) (err error) {
	if l.local[c.ID], err = l.local[c.ID].With(c, time.Now()); err != nil {
		return err
	}
	if c.Run == "" {
		return durable.Remove(l.Spare + c.ID)
	}
	data, err := json.Marshal(l.local[c.ID])
	if err != nil {
		return err
	}
	return backupdir.Write(l.Spare+c.ID, durable.Seal(data))
}
