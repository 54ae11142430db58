package restore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/term"
)

// journal notes how far a restore has come, for a later run. It is a file beside the backup, named
// after the backup and the target. A run removes it at its end. A later run compares all keys before
// its place with the target, so a journal that is missing or out of date only costs time.
type journal struct {
	path  string // "" if the folder can't be written to
	say   func(string)
	saved time.Time
	noted
}

// noted is the content of the file.
type noted struct {
	place
	Counts Counts `json:"counts"`
	// Limits are those by which keys were skipped.
	Limits Limits `json:"limits,omitzero"`
	// Claimed is a half-written collection. Only earlier releases note it here: see Record.
	Claimed []byte `json:"claimed,omitzero"`
}

const journalStart = ".restore-"

// Interrupted reports whether a run from a folder broke off and can continue.
func Interrupted(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), journalStart) })
}

// journalPath returns the place of the journal for a backup and a target.
func journalPath(o *Options, cluster string) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q %v", cluster, o.Namespace, o.Table, o.IfAbsent)
	for _, f := range o.Backup.Files {
		fmt.Fprintf(h, " %q", f.Name)
		if f.Entry != nil {
			fmt.Fprintf(h, " %s", f.Entry.SHA256)
		}
	}
	dir, err := backupdir.Work(o.Backup.Dir)
	return filepath.Join(dir, journalStart+hex.EncodeToString(h.Sum(nil)[:8])), err
}

// Forget removes the journal of a run, if there is one.
func Forget(o *Options, cluster string) error {
	path, err := journalPath(o, cluster)
	if err != nil {
		return err
	}
	return durable.Remove(path)
}

// openJournal continues with the journal of an interrupted run, or begins a new one.
func openJournal(ctx context.Context, r *run, cluster string) (*journal, error) {
	path, err := journalPath(r.Options, cluster)
	if err != nil {
		return nil, err
	}
	j := &journal{say: r.Say, path: path, noted: noted{Limits: r.Limits}}
	data, err := durable.ReadSealed(j.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, durable.ErrDamaged) {
		return j, nil
	}
	if err != nil {
		return nil, err
	}
	var old noted
	if err := json.Unmarshal(data, &old); err != nil || old.File > len(r.Backup.Files) {
		return j, nil
	}
	if old.Claimed != nil {
		if err := r.Record.SetClaimed(ctx, r.Namespace, old.Claimed, true); err != nil {
			return nil, err
		}
	}
	if r.Anew {
		return j, nil
	}
	if old.Counts.Skipped > 0 && old.Limits != r.Limits {
		r.Say("an earlier run skipped keys under other limits: starting over")
		return j, nil
	}
	if r.targetIsEmpty() {
		r.Say("an earlier run was interrupted, but its keys are gone: starting over")
		return j, nil
	}
	r.Say(fmt.Sprintf("resuming the run that was interrupted after %s; --anew starts over",
		term.Count(uint64(old.Counts.Restored+old.Counts.Existing+old.Counts.Expired), "key")))
	j.place, j.Counts = old.place, old.Counts
	return j, nil
}

// reach notes that all keys before a place are restored. The file may lag behind for windowTime,
// because a backup of many tables has many small files. A later run then restores some keys again.
func (j *journal) reach(at place, counts Counts) error {
	j.place = at
	j.Counts.Add(counts)
	if time.Since(j.saved) < windowTime {
		return nil
	}
	return j.save()
}

// leave saves what was reached by a run that breaks off.
func (j *journal) leave() error {
	if j.place == (place{}) {
		return nil
	}
	return j.save()
}

func (j *journal) save() error {
	if j.path == "" {
		return nil
	}
	data, err := json.Marshal(&j.noted)
	if err != nil {
		return err
	}
	if err = backupdir.Write(j.path, durable.Seal(data)); err != nil {
		j.say(fmt.Sprintf("if this run is interrupted, the next one starts over: %v", err))
		j.path = ""
	}
	j.saved = time.Now()
	return nil
}

func (j *journal) remove() error {
	if j.path == "" {
		return nil
	}
	return durable.Remove(j.path)
}
