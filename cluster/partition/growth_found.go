package partition

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/store"
)

// Founding makes a replica without a store begin with a copy that its parent has finished.
type Founding struct {
	store.Founding
	// Copy is the folder of that copy. If it is "" or missing, the replica joins its group.
	Copy string
	// Unbroken says that the parent ran in this process until now, so the partition wasn't down.
	Unbroken bool
}

// adoptCopy moves the copy to the place of a missing store.
func (a *applier) adoptCopy() error {
	to := filepath.Join(a.opts.Dir, storeDir)
	if _, err := os.Stat(to); a.opts.Founding == nil || a.opts.Founding.Copy == "" || !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := os.Rename(a.opts.Founding.Copy, to); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return durable.SyncDir(a.opts.Dir)
}
