package app

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cdc/base/private"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/restore"
	"github.com/zankv/zankv/cli/internal/failure"
)

// temporaries are the folders in which a run makes backups of other ones.
type temporaries struct {
	folders []string
	unlock  []func()
}

// add creates a folder and locks it, because a second run would rewrite the files that this one is reading.
func (t *temporaries) add(dir string) error {
	if err := private.MkdirAll(dir); err != nil {
		return err
	}
	unlock, err := backupdir.Lock(dir)
	if err != nil && failure.Of(err).Code == failure.Conflict {
		return failure.New(failure.Conflict, "wait for its end, or stop it", "another restore is using %s", dir)
	}
	if err == nil {
		t.folders, t.unlock = append(t.folders, dir), append(t.unlock, unlock)
	}
	return err
}

// remove removes the folders. Those of a run that broke off stay if one has a journal.
func (t *temporaries) remove(succeeded bool) (err error) {
	hasJournal := func(dir string) bool {
		return restore.Interrupted(dir) || restore.Interrupted(filepath.Join(dir, backupdir.DatabasesFolder))
	}
	keep := !succeeded && slices.ContainsFunc(t.folders, hasJournal)
	for i, dir := range t.folders {
		if !keep {
			err = errors.Join(err, durable.Remove(dir))
		}
		t.unlock[i]()
	}
	return err
}

// hidden returns a name for a temporary folder in dir, which nobody else uses. It is the same for
// the same content. If dir can't be written to, the folder is elsewhere.
func hidden(dir, kind, content string) string {
	if work, err := backupdir.Work(dir); err == nil {
		dir = work
	}
	if unix.Access(dir, unix.W_OK) != nil {
		if whole, err := filepath.Abs(dir); err == nil {
			content = whole + " " + content
		}
		dir = os.TempDir()
	}
	sum := sha256.Sum256([]byte(content))
	return filepath.Join(dir, "."+kind+"-"+hex.EncodeToString(sum[:8]))
}
