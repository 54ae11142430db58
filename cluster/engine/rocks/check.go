package rocks

// #include "shim.h"
import "C"

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/zankv/zankv/cluster/engine"
)

var _ engine.Checker = (*Engine)(nil)

// failure is the function failure for this engine's directory. It remembers the first damage.
func (e *Engine) failure(operation string, err error) error {
	err = failure(operation, e.dir, err)
	if errors.Is(err, engine.ErrCorrupt) {
		e.damage.CompareAndSwap(nil, &broken{err})
	}
	return err
}

// Damage implements engine.Checker.
func (e *Engine) Damage() error {
	if e.enter() == nil {
		_ = e.failure("flush or compact", fromC(C.zankv_health_error(e.health)))
		e.leave()
	}
	if d := e.damage.Load(); d != nil {
		return d.err
	}
	return nil
}

// Verify implements engine.Checker. RocksDB's C interface has no function for that, so it iterates. A
// block's key in the cache is the same in every copy of its file, and a cached block would hide damage on
// the disk. So Verify opens the files a second time, without a cache.
func (e *Engine) Verify(ctx context.Context) error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	if err := e.db.DisableFileDeletions(); err != nil {
		return e.failure("verify", err)
	}
	err := e.readFiles(ctx, reading{deleted: true})
	if enabled := e.db.EnableFileDeletions(); err == nil {
		err = enabled
	}
	return e.failure("verify", err)
}

// checkNew refuses a directory that has table files, but lacks the file CURRENT. RocksDB would create an
// empty database there, and delete them.
func checkNew(dir string) error {
	entries, err := os.ReadDir(dir)
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".sst" }) {
		return fmt.Errorf("%w: there are table files, and the file CURRENT is missing", engine.ErrCorrupt)
	}
	return err
}
